import { at, get, list, put, remove } from "../../lib/api";
import { plural, visible } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Fabric, Residency, Spoke, SpokeNode } from "../../lib/types";
import { Confirm, FormDialog, Opens } from "../../ui/dialog";
import { type Option, Select, type Values } from "../../ui/form";
import { Badge, Card, Empty, Load } from "../../ui/layout";
import { Table } from "../../ui/table";
import { AddGrant, Grants } from "./grants";
import type { Inventory } from "./inventory";
import { AddNode, AddSpoke, Readmit } from "./join";

function State({ spoke }: { spoke: Spoke }) {
  if (spoke.revoked) return <Badge tone="bad">Revoked</Badge>;
  return spoke.nodes.length > 0 ? <Badge tone="good">{plural(spoke.nodes.length, "node")} connected</Badge> : <Badge tone="warn">No node connected</Badge>;
}

export const Spokes = (inventory: Inventory) => <><SpokeList {...inventory} /><Grants spokes={inventory.spokes} /></>;

function SpokeList({ namespaces, portals, spokes }: Inventory) {
  const administers = useMe().can("admin");
  const add = administers && namespaces.length > 0 && <Opens primary dialog={<AddSpoke namespaces={namespaces} portals={portals} />}>Add a spoke</Opens>;
  const actions = (s: Spoke) => {
    const missing = namespaces.filter((n) => !s.grants.some((g) => g.namespace === n.name));
    if (s.revoked) {
      return (
        <>
          <Opens about={s.name} dialog={<Readmit spoke={s} namespaces={namespaces} portals={portals} />}>Readmit</Opens>
          <Confirm verb="Remove" about={`spoke ${s.name}`} run={() => remove(at`/spokes/${s.name}`).then(() => `Removed the spoke ${s.name}.`)}>
            The hub forgets its grants and labels. What its nodes have cached stays on their disks, and a new spoke of that name admits them again.
          </Confirm>
        </>
      );
    }
    return (
      <>
        <Opens about={`to ${s.name}`} dialog={<AddNode spoke={s} portals={portals} />}>Add a node</Opens>
        {missing.length > 0 && <Opens about={`to ${s.name}`} dialog={<AddGrant spoke={s} namespaces={missing} />}>Grant a namespace</Opens>}
        <Opens about={`of ${s.name}`} dialog={<RevokeNode spoke={s} />}>Revoke a node</Opens>
        <Confirm verb="Revoke" about={`spoke ${s.name}`} run={() => put(at`/spokes/${s.name}/revocation`).then(() => `Revoked the spoke ${s.name}.`)}>
          Its sessions end at once, its clients lose their files, and writes that it has not published do not reach the hub unless you readmit it.
        </Confirm>
      </>
    );
  };
  return (
    <Card title="Spokes" note="A spoke is a site that caches the namespaces that it is granted, and serves their portals." actions={add}>
      <Table rows={spokes} rowKey={(s) => s.name} empty={<Empty title="There is no spoke yet">{namespaces.length === 0 && "Create a namespace first."}</Empty>} columns={[
        { title: "Name", cell: (s) => <strong>{s.name}</strong> },
        { title: "State", cell: (s) => <State spoke={s} />, value: (s) => (s.revoked ? "revoked" : `${s.nodes.length} connected`) },
        { title: "Namespaces", cell: (s) => s.grants.map((g) => g.namespace + (s.barred?.includes(g.namespace) ? " (barred)" : g.read_only ? " (read-only)" : "")).join(", ") },
        administers && { title: "Actions", kind: "actions", cell: actions },
      ]} />
    </Card>
  );
}

interface KnownNode { node: string; connected: boolean; machine?: string }

/** Lists a spoke's nodes that are not revoked, those that are away first. The hub knows those from sessions and residency records. */
async function knownNodes(spoke: Spoke): Promise<KnownNode[]> {
  const [fabric, records, residencies] = await Promise.all([
    get<Fabric>("/fabric/quick"),
    list<SpokeNode>("/spoke-nodes"),
    Promise.all(spoke.grants.map((g) => get<Residency>(at`/namespaces/${g.namespace}/residency`))),
  ]);
  const recent = new Map(fabric.spoke_nodes.filter((n) => n.name.startsWith(`${spoke.name}/`)).map((n) => [n.name.split("/")[1]!, n]));
  const isConnected = (node: string) => spoke.nodes.includes(node) && recent.get(node)?.state !== "down";
  const own = records.filter((n) => n.spoke === spoke.name);
  const holders = residencies.flatMap((r) => r.sites.find((s) => s.spoke === spoke.name)?.nodes ?? []);
  return [...new Set([...recent.keys(), ...[...own, ...holders].map((n) => n.node)])]
    .filter((node) => !own.some((n) => n.node === node && n.revoked))
    .map((node) => ({ node, connected: isConnected(node), machine: recent.get(node)?.machine }))
    .sort((a, b) => Number(a.connected) - Number(b.connected));
}

function RevokeNode({ spoke }: { spoke: Spoke }) {
  const nodes = useQuery([], () => knownNodes(spoke));
  const revoke = async (v: Values) => {
    await put(at`/spokes/${spoke.name}/nodes/${v.text("node")}/revocation`);
    return `Revoked the node ${spoke.name}/${v.text("node")}.`;
  };
  const option = ({ node, connected, machine }: KnownNode): Option =>
    [node, `${node}${machine ? ` on ${visible(machine)}` : ""} (${connected ? "connected" : "away"})`];
  return (
    <FormDialog title={`Revoke a node of ${spoke.name}?`} submit="Revoke" danger onSubmit={revoke}>
      <p>The hub refuses the node for good, and writes that it has not published are lost. The spoke's other nodes go on.</p>
      <Load query={nodes}>{(all) => <Select label="Node" name="node" required options={[["", "Choose…"], ...all.map(option)]} />}</Load>
    </FormDialog>
  );
}
