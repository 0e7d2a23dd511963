import { useRef } from "preact/hooks";
import { get } from "../../lib/api";
import { ago, bytes, count, duration, plural, rate, sum, time } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { href } from "../../lib/router";
import { useMe } from "../../lib/session";
import type { Fabric, FabricNode } from "../../lib/types";
import { binarySteps, Chart } from "../../ui/chart";
import { Badge, Card, Empty, Load, Name, PageHeader, Stat, Stats } from "../../ui/layout";
import { Table } from "../../ui/table";
import { Diagram } from "./diagram";
import { healthOf, problemsOf, type Rate, ratesBetween, sitesOf, totalRate } from "./model";
import { Problems } from "./problems";

/** An answer of the hub, and the rates since the page was opened. */
interface View { fabric: Fabric; rates: Map<string, Rate>; history: (Rate & { at: number })[] }

const maxSamples = 300;

export function FabricPage() {
  const me = useMe();
  const last = useRef<View | null>(null);
  const load = async () => {
    const fabric = await get<Fabric>("/fabric/quick");
    const rates = ratesBetween(last.current?.fabric.spoke_nodes ?? [], fabric.spoke_nodes);
    const samples = rates.size > 0 ? [{ at: Date.now() / 1000, ...totalRate([...rates.values()]) }] : [];
    return (last.current = { fabric, rates, history: [...(last.current?.history ?? []), ...samples].slice(-maxSamples) });
  };
  // The hub asks every node for each answer, so a large fabric is polled less often.
  const view = useQuery([], load, (v) => 2000 + 20 * (v?.fabric.spoke_nodes.length ?? 0));
  return (
    <>
      <PageHeader title="Fabric" lead="The hub, its spokes and the links between them, live.">
        {me.canSomewhere("admin") && <a class="button primary" href={href("setup/exports")}>Mount a portal</a>}
      </PageHeader>
      <Load query={view}>
        {(v) => (
          <>
            <Summary {...v} />
            {v.fabric.findings.length > 0 && <Problems problems={problemsOf(v.fabric.findings)} />}
            <Card title="Topology"><Diagram fabric={v.fabric} rates={v.rates} /></Card>
            {me.can("viewer") && <Throughput {...v} />}
            <Nodes {...v} />
            {v.fabric.space && <BucketSpace rows={v.fabric.space} />}
          </>
        )}
      </Load>
    </>
  );
}

function Verdict({ fabric }: { fabric: Fabric }) {
  const problems = problemsOf(fabric.findings);
  const critical = problems.filter((p) => p.severity === "critical").length;
  if (problems.length > 0) return <Stat label="Problems" tone={critical ? "bad" : "warn"} note={`${count(critical)} critical`}>{problems.length}</Stat>;
  // A node that has just stopped answering is a problem only once its lease has expired.
  const silent = [...fabric.hub_nodes, ...fabric.spoke_nodes].filter((n) => n.state !== "up" && n.state !== "joining").length;
  if (silent > 0) return <Stat label="Problems" tone="warn" note={`no answer from ${plural(silent, "node")}`}>Unknown</Stat>;
  return <Stat label="Problems" tone="good" note="nothing needs attention">None</Stat>;
}

function Summary({ fabric, rates }: View) {
  const up = (nodes: FabricNode[]) => `${count(nodes.filter((n) => n.state === "up").length)} of ${count(nodes.length)}`;
  const flow = totalRate([...rates.values()]);
  const unsynced = sum(fabric.spoke_nodes, (n) => n.unsynced_bytes);
  return (
    <Stats>
      <Verdict fabric={fabric} />
      <Stat label="Hub nodes up" note={fabric.hub_nodes[0]?.version}>{up(fabric.hub_nodes)}</Stat>
      <Stat label="Spoke nodes up" note={unsynced > 0 ? `${bytes(unsynced)} not yet at the hub` : plural(sitesOf(fabric.spoke_nodes).length, "site")}>{up(fabric.spoke_nodes)}</Stat>
      <Stat label="Hub to spokes" note={rates.size > 0 && `${rate(flow.up)} back`}>{rates.size > 0 ? rate(flow.down) : "–"}</Stat>
    </Stats>
  );
}

function Throughput({ history }: View) {
  const series = [{ label: "Hub to spokes", values: history.map((s) => s.down) }, { label: "Spokes to hub", values: history.map((s) => s.up) }];
  return (
    <Card title="WAN throughput" note="All links together, since you opened this page.">
      {history.length < 2
        ? <Empty title="Measuring…">The chart starts once a spoke has reported a few times.</Empty>
        : <Chart label="WAN throughput over time" x={history.map((s) => s.at)} series={series} format={rate} top={64 << 10} steps={binarySteps} />}
    </Card>
  );
}

function Nodes({ fabric, rates }: View) {
  const rows = [...fabric.hub_nodes.map((node) => ({ node, role: "Hub" })), ...fabric.spoke_nodes.map((node) => ({ node, role: "Spoke" }))];
  const optional = (value: number | undefined, format: (n: number) => string) => (value === undefined ? "–" : format(value));
  const state = (node: FabricNode) => {
    const health = healthOf([node], fabric.findings);
    return <><Badge tone={health.tone}>{health.text}</Badge>{node.error && <small><Name>{node.error}</Name></small>}</>;
  };
  return (
    <Card title="Nodes">
      <Table rows={rows} rowKey={(r) => r.role + r.node.name} columns={[
        { title: "Node", cell: (r) => <Name>{r.node.name}</Name> },
        { title: "Machine", cell: (r) => <Name>{r.node.machine}</Name> },
        { title: "Role", cell: (r) => r.role },
        { title: "State", cell: (r) => state(r.node), value: (r) => healthOf([r.node], fabric.findings).text },
        { title: "Round trip", kind: "number", cell: (r) => optional(r.node.round_trip_ns || undefined, duration),
          value: (r) => r.node.round_trip_ns },
        { title: "Down", kind: "number", cell: (r) => optional(rates.get(r.node.name)?.down, rate),
          value: (r) => rates.get(r.node.name)?.down },
        { title: "Up", kind: "number", cell: (r) => optional(rates.get(r.node.name)?.up, rate), value: (r) => rates.get(r.node.name)?.up },
        { title: "Uptime", kind: "number", cell: (r) => optional(r.node.up_ns, duration), value: (r) => r.node.up_ns },
        { title: "Version", cell: (r) => <Name>{r.node.version}</Name> },
      ]} />
    </Card>
  );
}

type Space = NonNullable<Fabric["space"]>[number];

function BucketSpace({ rows }: { rows: Space[] }) {
  const share = (title: string, value: (s: Space) => number) => ({ title, kind: "number" as const, cell: (s: Space) => bytes(value(s)), value });
  return (
    <Card title="Space in the bucket" note="Garbage, and what only backups hold, should be freed by the date. Fragments stay until their packs are half empty.">
      <Table rows={rows} rowKey={(s) => s.namespace} columns={[
        { title: "Namespace", cell: (s) => <Name>{s.namespace}</Name> },
        share("Live", (s) => s.live_bytes),
        share("Snapshots", (s) => s.snapshot_bytes),
        share("Fragments", (s) => s.fragment_bytes),
        share("Backups", (s) => s.backup_bytes),
        share("Garbage", (s) => s.garbage_bytes),
        { title: "Freed by", kind: "time", cell: (s) => (s.freed_by ? time(s.freed_by) : "–"), value: (s) => s.freed_by },
        { title: "Measured", kind: "time", cell: (s) => ago(s.measured), value: (s) => s.measured },
      ]} />
    </Card>
  );
}
