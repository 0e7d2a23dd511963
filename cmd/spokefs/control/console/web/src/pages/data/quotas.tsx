import { at, list, put, remove } from "../../lib/api";
import { edits } from "../../lib/edits";
import { bytes, count, joinPath } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Quota, QuotaLimits } from "../../lib/types";
import { Confirm, FormDialog, Opens } from "../../ui/dialog";
import { Field, SizeField, type Values } from "../../ui/form";
import { Badge, Card, Empty, Load, Meter, Name } from "../../ui/layout";
import { Table } from "../../ui/table";
import { pathInNamespace, type Place } from "./place";

function Usage({ label, used = 0, limit, format }: { label: string; used?: number; limit?: number; format: (n: number) => string }) {
  if (!limit) return <>{format(used)} <span class="muted">with no limit</span></>;
  const tone = used >= limit ? "bad" : used >= 0.9 * limit ? "warn" : "info";
  return <><Meter label={label} part={used} whole={limit} tone={tone} /><small>{format(used)} of {format(limit)}</small></>;
}

export function Quotas({ namespace, place }: { namespace: string; place?: Place }) {
  const operates = useMe().can("operator", namespace);
  const all = useQuery([namespace], () => list<Quota>(at`/namespaces/${namespace}/quotas`), 10_000);
  const actions = (q: Quota) => (
    <>
      <Opens about={`the quota of ${q.path}`} dialog={<Change quota={q} />}>Change</Opens>
      <Confirm verb="Remove" about={`the quota of ${q.path}`} run={() => remove(at`/namespaces/${namespace}/quota`, { path: q.path }).then(() => "Removed the quota.")}>
        The directory can then grow without this limit.
      </Confirm>
    </>
  );
  const add = operates && <Opens primary dialog={<Add namespace={namespace} path={place ? pathInNamespace(place) : "/"} />}>Set a quota</Opens>;
  return (
    <Card title="Quotas" note="A quota limits a directory and everything below it." actions={add}>
      <Load query={all}>
        {(quotas) => (
          <Table rows={quotas} rowKey={(q) => q.path} empty={<Empty title="There is no quota" />} columns={[
            { title: "Directory", cell: (q) => <><Name>{q.path}</Name> {q.counting && <Badge tone="info">Counting</Badge>}</> },
            { title: "Size", cell: (q) => <Usage label="Size" used={q.used} limit={q.bytes} format={bytes} />, value: (q) => q.used ?? 0 },
            { title: "Entries", cell: (q) => <Usage label="Entries" used={q.used_inodes} limit={q.inodes} format={count} />,
              value: (q) => q.used_inodes ?? 0 },
            operates && { title: "Actions", kind: "actions", cell: actions },
          ]} />
        )}
      </Load>
    </Card>
  );
}

const limitsOf = (q: Quota) => ({ bytes: q.bytes ?? 0, inodes: q.inodes ?? 0 });
const limitsIn = (v: Values) => ({ bytes: v.size(), inodes: v.number("entries") ?? 0 });
const quotaAt = async (namespace: string, path: string) =>
  (await list<Quota>(at`/namespaces/${namespace}/quotas`)).find((q) => q.path === path);

async function save(namespace: string, path: string, limits: QuotaLimits) {
  if (!limits.bytes && !limits.inodes) throw new Error("Give a size, a number of entries, or both. To lift both, remove the quota.");
  await put(at`/namespaces/${namespace}/quota`, limits, { path });
  return "The quota is set.";
}

const LimitFields = ({ quota }: { quota?: Quota }) => (
  <>
    <SizeField bytes={quota?.bytes} />
    <Field label="Entries" name="entries" type="number" min="0" max="1000000000000" defaultValue={String(quota?.inodes ?? "")}
      hint="Files and directories. Empty means no limit." />
  </>
);

function Add({ namespace, path }: { namespace: string; path: string }) {
  const add = async (v: Values) => {
    const dir = joinPath(v.exact("path"));
    if (await quotaAt(namespace, dir)) throw new Error(`${dir} has a quota already. Change that one in the list.`);
    return save(namespace, dir, limitsIn(v));
  };
  return (
    <FormDialog title="Set a quota" submit="Save" onSubmit={add}>
      <Field label="Directory" name="path" required defaultValue={path} hint="In the namespace." />
      <LimitFields />
    </FormDialog>
  );
}

function Change({ quota }: { quota: Quota }) {
  const change = async (v: Values) => {
    const present = await quotaAt(quota.namespace, quota.path);
    if (!present) throw new Error("The quota has been removed meanwhile, or its directory was renamed.");
    return save(quota.namespace, quota.path, { ...limitsOf(present), ...edits(limitsOf(quota), limitsIn(v)) });
  };
  return <FormDialog title={`Change the quota of ${quota.path}`} submit="Save" onSubmit={change}><LimitFields quota={quota} /></FormDialog>;
}
