import { at, checkUnused, list, put, remove } from "../../lib/api";
import { relativeTo, time } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Portal, Snapshot } from "../../lib/types";
import { Confirm, FormDialog, Opens } from "../../ui/dialog";
import { Field, type Values } from "../../ui/form";
import { Badge, Card, Empty, Load, Name } from "../../ui/layout";
import { Table } from "../../ui/table";
import { CreateSnapshotPortal } from "../setup/portals";
import { browseHref, pathInNamespace, type Place } from "./place";

/** Returns where to begin in a snapshot: at the browsed place if the snapshot covers it, and otherwise as high as a portal reaches. */
function entrance({ name, path }: Snapshot, portals: Portal[], browsed?: Place): Place | undefined {
  const tops = portals.map((portal) => ({ portal, path: relativeTo(portal.path, path) ?? "/" }));
  const found = [...(browsed ? [browsed] : []), ...tops].find((p) => !p.portal.snapshot && relativeTo(path, pathInNamespace(p)));
  return found && { ...found, snapshot: name };
}

export function Snapshots({ namespace, portals, place }: { namespace: string; portals: Portal[]; place?: Place }) {
  const me = useMe();
  const all = useQuery([namespace], () => list<Snapshot>(at`/namespaces/${namespace}/snapshots`), 3000);
  const operates = me.can("operator", namespace);
  const shownBy = (s: Snapshot) => portals.filter((p) => p.snapshot === s.name).map((p) => p.name);
  const actions = (s: Snapshot) => {
    const start = entrance(s, portals, place);
    const drop = () => remove(at`/namespaces/${namespace}/snapshots/${s.name}`).then(() => `Removed the snapshot ${s.name}.`);
    return (
      <>
        {start && <a class="button" aria-label={`Browse ${s.name}`} href={browseHref(start)}>Browse</a>}
        {me.can("admin", namespace) &&
          <Opens about={`from ${s.name}`} dialog={<CreateSnapshotPortal namespace={namespace} snapshot={s} />}>Make a portal</Opens>}
        <Confirm verb="Remove" about={`snapshot ${s.name}`} run={drop}>
          Versions that only this snapshot has are lost for good.
          {shownBy(s).length > 0 && ` These portals stop working: ${shownBy(s).join(", ")}.`}
        </Confirm>
      </>
    );
  };
  const take = operates && <Opens primary dialog={<Take namespace={namespace} path={place ? pathInNamespace(place) : "/"} />}>Take a snapshot</Opens>;
  return (
    <Card title="Snapshots" note="A snapshot copies no data. Browse one to restore from it. Clients find it in the hidden directory .snapshot." actions={take}>
      <Load query={all}>
        {(snapshots) => (
          <Table rows={snapshots.toReversed()} rowKey={(s) => s.name} empty={<Empty title="There is no snapshot" />} columns={[
            { title: "Name", cell: (s) => <><Name>{s.name}</Name> {s.auto && <Badge>Scheduled</Badge>}</> },
            { title: "Directory", cell: (s) => <Name>{s.path}</Name> },
            portals.some((p) => p.snapshot) && { title: "Portals", cell: (s) => shownBy(s).join(", ") },
            { title: "Taken", kind: "time", cell: (s) => time(s.taken) },
            operates && { title: "Actions", kind: "actions", cell: actions },
          ]} />
        )}
      </Load>
    </Card>
  );
}

function Take({ namespace, path }: { namespace: string; path: string }) {
  const take = async (v: Values) => {
    const resource = at`/namespaces/${namespace}/snapshots/${v.text("name")}`;
    await checkUnused(resource, "A snapshot of that name");
    await put(resource, { path: v.exact("path") });
    return `Took the snapshot ${v.text("name")}.`;
  };
  return (
    <FormDialog title="Take a snapshot" submit="Take the snapshot" onSubmit={take}>
      <Field label="Name" name="name" required />
      <Field label="Directory" name="path" required defaultValue={path} hint="In the namespace. The hub first waits until all spokes have published their writes." />
    </FormDialog>
  );
}
