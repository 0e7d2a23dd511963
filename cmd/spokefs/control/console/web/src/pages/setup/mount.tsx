import { useState } from "preact/hooks";
import { allowsProtocol } from "../../lib/access";
import { get } from "../../lib/api";
import { fuseMount, persistentVolume } from "../../lib/commands";
import { joinPath } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { href } from "../../lib/router";
import { useMe } from "../../lib/session";
import { listNodes, type SpokeNode } from "../../lib/sites";
import type { Portal, Status } from "../../lib/types";
import { Copy } from "../../ui/copy";
import { Dialog } from "../../ui/dialog";
import { Field, Select } from "../../ui/form";
import { Load, Name, Notice } from "../../ui/layout";
import { OverNetwork } from "./connect";

/** Shows the lines with which a client gets at a portal, for the protocols that the chosen site serves. */
export function Mount({ portal }: { portal: Portal }) {
  const nodes = useQuery([], () => listNodes(portal.namespace), 3000);
  const grants = useMe().can("admin");
  const [chosen, setChosen] = useState("");
  const remedy = grants
    ? <a href={href("setup/spokes")}>Add a spoke, or grant it to one.</a>
    : "Ask an admin of the hub to grant it to one.";
  return (
    <Dialog title={`Mount ${portal.name}`}>
      <Load query={nodes}>
        {(all) => {
          const node = all.find((n) => n.label === chosen) ?? all[0];
          if (!node) return <Notice tone="warn"><span>No spoke serves the namespace {portal.namespace} yet. {remedy}</span></Notice>;
          return (
            <>
              <Select label="Site" options={all.map((n) => n.label)} onChange={setChosen} />
              <AtSite key={node.label} portal={portal} node={node} />
            </>
          );
        }}
      </Load>
    </Dialog>
  );
}

function AtSite({ portal, node }: { portal: Portal; node: SpokeNode }) {
  const status = useQuery([], () => get<Status>(`${node.path}/status`, node.query), (s) => (s?.portals?.includes(portal.name) ? 30_000 : 500));
  const waiting = <Notice><span><span class="spinner" />Waiting until {node.label} serves this portal…</span></Notice>;
  return <Load query={status}>{(s) => (s.portals?.includes(portal.name) ? <Lines portal={portal} node={node} status={s} /> : waiting)}</Load>;
}

function Lines({ portal, node, status: { endpoints, machine } }: { portal: Portal; node: SpokeNode; status: Status }) {
  const mounts = endpoints.filter((e) => e.protocol === "fuse");
  const isTaken = (dir: string) => mounts.some((e) => e.address === joinPath(dir));
  const [dir, setDir] = useState(() => {
    for (let free = `/mnt/${portal.name}`, n = 2; ; free = `/mnt/${portal.name}-${n++}`) if (!isTaken(free)) return free;
  });
  const own = mounts.filter((e) => e.note === `portal ${portal.name}`).map((e) => e.address);
  const grant = node.spoke.grants.find((g) => g.namespace === portal.namespace);
  const allows = (protocol: string) => allowsProtocol(protocol, portal, grant);
  const served = { ...portal, read_only: portal.read_only || grant?.read_only };
  return (
    <>
      {own.length > 0 && <Notice tone="good"><span>The spoke's machine has it mounted already, at <Name>{own.join(", ")}</Name>.</span></Notice>}
      <Field label="Mount point" value={dir} onInput={(event) => setDir(event.currentTarget.value)} />
      <OverNetwork portal={served} dir={dir} machine={machine} endpoints={endpoints.filter((e) => e.protocol === "portmap" || allows(e.protocol))} />
      {allows("fuse") && (
        <>
          {isTaken(dir)
            ? <Notice tone="warn">The spoke has a mount there. For another FUSE mount, choose another mount point.</Notice>
            : <Copy label="FUSE, on the spoke's machine" text={fuseMount(portal, dir)} />}
          <details>
            <summary>Kubernetes</summary>
            <Copy label="PersistentVolume, for a cluster with the CSI driver" text={persistentVolume(served)} />
          </details>
        </>
      )}
    </>
  );
}
