import { useState } from "preact/hooks";
import { asNetwork } from "../../lib/access";
import { at, checkUnused, exists, get, list, messageOf, put, remove, update } from "../../lib/api";
import { edits } from "../../lib/edits";
import { joinPath, relativeTo } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Portal, Snapshot } from "../../lib/types";
import { ProtocolFields, protocolsIn } from "../../ui/access";
import { Confirm, FormDialog, Opens } from "../../ui/dialog";
import { Check, Field, NameField, Select, type Values } from "../../ui/form";
import { Badge, Card, Empty, Load, Name } from "../../ui/layout";
import { Table } from "../../ui/table";
import { type Place, widestFirst } from "../data/place";
import { type Inventory, openToAll } from "./inventory";
import { Mount } from "./mount";

export function Portals({ namespaces, portals }: Inventory) {
  const me = useMe();
  const own = namespaces.map((n) => n.name).filter((name) => me.can("admin", name));
  const create = own.length > 0 && <Opens primary dialog={<Create namespaces={own} portals={portals} />}>Create a portal</Opens>;
  const actions = (p: Portal) => (
    <>
      <Opens about={p.name} dialog={<Mount portal={p} />}>Mount</Opens>
      {own.includes(p.namespace) && (
        <>
          <Opens about={p.name} dialog={<Change portal={p} />}>Change</Opens>
          <Confirm verb="Remove" about={`portal ${p.name}`} run={() => remove(at`/portals/${p.name}`).then(() => `Removed the portal ${p.name}.`)}>
            Its mounts stop working at every site. The files stay in the namespace.
          </Confirm>
        </>
      )}
    </>
  );
  return (
    <Card title="Portals" note="A portal is a directory of a namespace that clients mount." actions={create}>
      <Table rows={portals} rowKey={(p) => p.name} empty={<Empty title="There is no portal yet" />} columns={[
        { title: "Name", cell: (p) => <><strong>{p.name}</strong> {p.read_only && <Badge>Read-only</Badge>} {p.audit && <Badge tone="info">Audited</Badge>}</> },
        { title: "Directory",
          cell: (p) => <><Name>{`${p.namespace}:${p.path}`}</Name>
            {p.snapshot && <small>in the snapshot <Name>{p.snapshot}</Name></small>}</> },
        portals.some((p) => p.umask) && { title: "Umask", cell: (p) => p.umask },
        { title: "Protocols", cell: (p) => p.protocols?.join(", ") ?? "all" },
        { title: "NFS clients", cell: (p) => p.clients?.join(", ") ?? "the spoke itself" },
        { title: "Actions", kind: "actions", cell: actions },
      ]} />
    </Card>
  );
}

function Options({ portal, ofSnapshot }: { portal?: Portal; ofSnapshot?: boolean }) {
  return (
    <>
      <ProtocolFields initial={portal?.protocols} />
      <Field label="NFS clients" name="clients" defaultValue={portal?.clients?.join(", ")}
        hint="Addresses or networks, such as 10.1.0.0/16. If empty, only a spoke's own machine may mount it over NFS." />
      {!ofSnapshot && (
        <>
          <Field label="Umask" name="umask" pattern="0{0,2}[0-7]{1,2}" defaultValue={portal?.umask}
            hint="From 000 to 077. With 002 or 007, a file's group can edit it. Empty leaves it to the clients." />
          <Check label="Read-only" name="read_only" initial={portal?.read_only} />
          <Check label="Delegate files to NFS 4 caches (not for databases)" name="delegations" initial={portal?.delegations} />
        </>
      )}
      <Check label="Let root on NFS clients act as root" name="no_root_squash" initial={portal?.no_root_squash} />
      <Check label="Record who uses which path" name="audit" initial={portal?.audit} />
    </>
  );
}

const optionsOf = (v: Values) => ({
  clients: v.words("clients").map(asNetwork),
  protocols: protocolsIn(v),
  umask: v.text("umask"),
  read_only: v.checked("read_only"),
  no_root_squash: v.checked("no_root_squash"),
  delegations: v.checked("delegations"),
  audit: v.checked("audit"),
});

/** Returns where to create a new portal's directory, if it is missing and another portal can reach it. */
async function missingDirectory({ namespace, path }: Pick<Portal, "namespace" | "path">, others: Portal[]): Promise<Place | undefined> {
  const portal = widestFirst(others).find((p) => p.namespace === namespace && !p.read_only && relativeTo(p.path, path));
  if (!portal) return undefined;
  const place = { portal, path: relativeTo(portal.path, path)! };
  return (await exists(at`/portals/${portal.name}/entries`, { path: place.path, limit: 1 })) ? undefined : place;
}

async function makeDirectory({ portal, path }: Place, team?: number) {
  await put(at`/portals/${portal.name}/directory`, undefined, { path });
  await put(at`/portals/${portal.name}/access`, team === undefined ? openToAll : { uid: 0, gid: team, mode: "2770" }, { path });
}

function Create({ namespaces, portals }: { namespaces: string[]; portals: Portal[] }) {
  const create = async (v: Values) => {
    const portal = { name: v.text("name"), namespace: v.text("namespace"), path: joinPath(v.exact("path")), ...optionsOf(v) };
    await checkUnused(at`/portals/${portal.name}`, `The portal ${portal.name}`);
    const team = v.number("team");
    const missing = await missingDirectory(portal, portals);
    if (team !== undefined) {
      if (!missing) throw new Error("A team's group needs a new directory. For one that exists, set the group with Access under Data.");
      portal.umask ||= "007";
    }
    // The portal comes first, because removing it again cannot lose files.
    const created = await put<Portal>(at`/portals/${portal.name}`, portal);
    const usable = missing ? makeDirectory(missing, team) : get(at`/portals/${portal.name}/entries`, { limit: 1 });
    await usable.catch(async (error) => {
      await remove(at`/portals/${portal.name}`);
      throw new Error(`The directory ${portal.path} cannot be used. ${messageOf(error)}`);
    });
    return <Mount portal={created} />;
  };
  return (
    <FormDialog title="Create a portal" submit="Create" onSubmit={create}>
      <NameField />
      <Select label="Namespace" name="namespace" options={namespaces} />
      <Field label="Directory" name="path" required defaultValue="/" hint="A missing one is created, and every user may create files in it." />
      <Field label="Team's group ID" name="team" type="number" min="0" max="4294967294"
        hint="Optional, for a new directory. Only this group can then use it, and its members can edit each other's files." />
      <Options />
    </FormDialog>
  );
}

export function CreateSnapshotPortal({ namespace, snapshot }: { namespace: string; snapshot: Snapshot }) {
  const create = async (v: Values) => {
    const portal = { name: v.text("name"), namespace, path: joinPath(v.exact("path")), snapshot: snapshot.name, ...optionsOf(v) };
    await checkUnused(at`/portals/${portal.name}`, `The portal ${portal.name}`);
    return <Mount portal={await put<Portal>(at`/portals/${portal.name}`, portal)} />;
  };
  return (
    <FormDialog title={`Make a portal from the snapshot ${snapshot.name}`} submit="Create" onSubmit={create}>
      <p class="muted">It is read-only and never changes.
        It stops working when the snapshot is removed{snapshot.auto && ", which the schedule will do"}.</p>
      <NameField />
      <Field label="Directory" name="path" required defaultValue={snapshot.path}
        hint="In the namespace, at or below the snapshot's directory." />
      <Options ofSnapshot />
    </FormDialog>
  );
}

function Change({ portal }: { portal: Portal }) {
  const snapshots = useQuery([], () => list<Snapshot>(at`/namespaces/${portal.namespace}/snapshots`));
  const [shown] = useState(portal);
  const save = async (v: Values) => {
    const fields = { ...optionsOf(v), ...(v.has("snapshot") && { snapshot: v.exact("snapshot") }) };
    await update<Portal>(at`/portals/${portal.name}`, edits(shown, fields));
    return `Changed the portal ${portal.name}.`;
  };
  const choose = (all: Snapshot[]) => {
    const names = new Set([...all.filter((s) => relativeTo(s.path, portal.path)).map((s) => s.name),
      ...(portal.snapshot ? [portal.snapshot] : [])]);
    return names.size > 0 && (
      <Select label="Snapshot" name="snapshot" options={[["", "None: the live files"], ...names]} initial={portal.snapshot ?? ""}
        hint="With a snapshot, the portal is read-only. After a change, clients must mount it again." />
    );
  };
  return (
    <FormDialog title={`Change the portal ${portal.name}`} submit="Save" onSubmit={save}>
      <Options portal={portal} />
      <Load query={snapshots}>{choose}</Load>
    </FormDialog>
  );
}
