import { at, get, list, post, remove } from "../../lib/api";
import { csv, download } from "../../lib/csv";
import { bytes, plural, time } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { go, route } from "../../lib/router";
import { useMe } from "../../lib/session";
import type { Labels, Namespace, Spoke } from "../../lib/types";
import { Confirm, Opens } from "../../ui/dialog";
import { Select } from "../../ui/form";
import { Badge, Card, Empty, Load, Name, PageHeader, type Tone } from "../../ui/layout";
import { Table } from "../../ui/table";
import { SetLabels, SetRule } from "./change";
import { labelNames, type Residency, type ResidencyNode, type ResidencySite, type Rule } from "./types";

const states: Record<string, [text: string, Tone] | undefined> = {
  allowed: ["Allowed", "info"],
  holding: ["May hold data", "info"],
  barred: ["Barred", "plain"],
  purging: ["Purge not confirmed", "warn"],
  unpublished: ["Keeps unpublished writes", "bad"],
  purged: ["Purge confirmed", "good"],
  "written-off": ["Written off", "warn"],
};

export function ResidencyPage() {
  const all = useQuery([], () => Promise.all([list<Namespace>("/namespaces"), list<Spoke>("/spokes")]));
  const names = all.data?.[0].map((n) => n.name) ?? [];
  const { params } = route.use();
  const namespace = names.find((name) => name === params.namespace) ?? names[0];
  return (
    <>
      <PageHeader title="Residency" lead="Say where a namespace may be cached, and see where it has been.">
        {namespace && <Select key={namespace} label="Namespace" options={names} initial={namespace} onChange={(name) => go("residency", { namespace: name })} />}
      </PageHeader>
      <Load query={all}>
        {([, spokes]) => (
          <>
            {namespace ? <OfNamespace namespace={namespace} /> : <Empty title="There is no namespace yet" />}
            <SpokeLabels spokes={spokes.filter((s) => !s.revoked)} />
          </>
        )}
      </Load>
    </>
  );
}

function OfNamespace({ namespace }: { namespace: string }) {
  const record = useQuery([namespace], () => get<Residency>(at`/namespaces/${namespace}/residency`), 2000);
  return <Load query={record}>{(r) => <><RuleCard {...r} /><Sites {...r} /></>}</Load>;
}

function clauses({ allow, deny, hub_only }: Rule): string[] {
  const listed = (verb: string, selector: Rule["allow"]) => labelNames.flatMap((name) => (selector?.[name]?.length ? [`The ${name} ${verb} ${selector[name].join(" or ")}.`] : []));
  return [...(hub_only ? ["Only the hub may hold it."] : []), ...listed("must be", allow), ...listed("must not be", deny)];
}

function RuleCard({ namespace, rule, rule_set }: Residency) {
  const lift = () => remove(at`/namespaces/${namespace}/residency`).then(() => "Removed the rule.");
  const actions = useMe().can("admin", namespace) && (
    <>
      {rule && <Confirm verb="Remove" about={`the rule of ${namespace}`} run={lift}>Every spoke that is granted the namespace may then cache it, wherever it is.</Confirm>}
      <Opens primary dialog={<SetRule namespace={namespace} rule={rule} />}>Set the rule</Opens>
    </>
  );
  const note = rule ? <><strong><Name>{clauses(rule).join(" ")}</Name></strong> {rule_set && `Set ${time(rule_set)}.`}</> : "There is none: every spoke that is granted the namespace may cache it.";
  return <Card title="Rule" note={note} actions={actions} />;
}

const labelsText = (labels?: Labels) => labelNames.flatMap((name) => labels?.[name] ?? []).join(" · ");

function nodeText(n: ResidencyNode): string {
  const writes = n.unpublished_files && `${plural(n.unpublished_files, "file")}, ${bytes(n.unpublished_bytes ?? 0)}`;
  return `${n.node}: ` + [states[n.state]?.[0].toLowerCase() ?? n.state, writes, n.encrypted && "encrypted", n.problem].filter(Boolean).join(", ");
}

function Sites({ namespace, sites, recorded_since }: Residency) {
  const me = useMe();
  const all = sites ?? [];
  const rows = all.map((s) => [namespace, s.spoke, ...labelNames.map((name) => s.labels[name]), s.state, s.first, s.barred, s.purged, (s.nodes ?? []).map(nodeText).join("; ")]);
  const exportCSV = () => download(`spokefs-residency-${namespace}.csv`, csv([["namespace", "spoke", ...labelNames, "state", "first", "barred", "purged", "nodes"], ...rows]));
  const when = (t?: string) => (t ? time(t).slice(0, 16) : "–");
  const nodes = (s: ResidencySite) => (s.nodes ?? []).toSorted((a, b) => Number(a.state === "purged") - Number(b.state === "purged"));
  return (
    <Card title="Sites" note={recorded_since ? `Recorded since ${time(recorded_since)}.` : "The hub keeps no records yet."} actions={<button onClick={exportCSV}>Export CSV</button>}>
      <Table rows={all} rowKey={(s) => s.spoke} empty={<Empty title="No spoke is granted this namespace, or has had it" />} columns={[
        { title: "Spoke", cell: (s) => <><strong>{s.spoke}</strong><small><Name>{labelsText(s.labels)}</Name></small></> },
        { title: "State", cell: (s) => <><Badge tone={states[s.state]?.[1]}>{states[s.state]?.[0] ?? s.state}</Badge><small><Name>{s.reason}</Name></small></> },
        { title: "Nodes", cell: (s) => <Nodes nodes={nodes(s)} incomplete={s.before_records} />,
          value: (s) => nodes(s).map((n) => n.node).join(" ") },
        { title: "First had it", kind: "time", cell: (s) => when(s.first) },
        { title: "Purged", kind: "time", cell: (s) => when(s.purged) },
        me.can("admin", namespace) && { title: "Actions", kind: "actions", cell: (s) => <PurgeActions namespace={namespace} site={s} /> },
      ]} />
    </Card>
  );
}

function Nodes({ nodes, incomplete }: { nodes: ResidencyNode[]; incomplete?: boolean }) {
  return (
    <>
      {nodes.slice(0, 5).map((n) => <small key={n.node}><Name>{nodeText(n)}</Name></small>)}
      {nodes.length > 5 && <small>and {plural(nodes.length - 5, "more node")}</small>}
      {incomplete && <small>Others may have had it before the records began.</small>}
    </>
  );
}

function PurgeActions({ namespace, site: { spoke, state, discard } }: { namespace: string; site: ResidencySite }) {
  const call = (resource: string, done: string) => () => post(at`/namespaces/${namespace}/residency/${resource}`, { spoke }).then(() => done);
  return (
    <>
      {state === "unpublished" && !discard && (
        <Confirm verb="Discard" about={`the unpublished writes at ${spoke}`} run={call("discards", "The site deletes its unpublished writes.")}>
          They exist nowhere else, and are lost for good.
        </Confirm>
      )}
      {state === "purging" && (
        <Confirm verb="Write off" about={`the purge at ${spoke}`} run={call("write-offs", "The purge is written off.")}>
          The hub stops waiting for the nodes that have not confirmed. Their disks may still hold the data, and the record says so.
        </Confirm>
      )}
    </>
  );
}

function SpokeLabels({ spokes }: { spokes: Spoke[] }) {
  const label = (title: string, name: keyof Labels) => ({ title, cell: (s: Spoke) => <Name>{s.labels?.[name] ?? "–"}</Name> });
  return (
    <Card title="Labels" note="Rules go by these. Only an admin of the hub sets them.">
      <Table rows={spokes} rowKey={(s) => s.name} empty={<Empty title="There is no spoke yet" />} columns={[
        { title: "Spoke", cell: (s) => <strong>{s.name}</strong> },
        label("Region", "region"),
        label("Country", "country"),
        label("Provider", "provider"),
        useMe().can("admin") && { title: "Actions", kind: "actions", cell: (s) => <Opens about={`of ${s.name}`} dialog={<SetLabels spoke={s} />}>Set the labels</Opens> },
      ]} />
    </Card>
  );
}
