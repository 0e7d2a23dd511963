import { useState } from "preact/hooks";
import { get } from "../../lib/api";
import { type Address, fuseMount, isLoopback, nfsMount, parseAddress, persistentVolume, s3List } from "../../lib/commands";
import { useQuery } from "../../lib/query";
import { href } from "../../lib/router";
import { listNodes, type SpokeNode } from "../../lib/sites";
import type { Endpoint, Portal, Status } from "../../lib/types";
import { Copy } from "../../ui/copy";
import { Dialog } from "../../ui/dialog";
import { Field, Select } from "../../ui/form";
import { Load, Notice } from "../../ui/layout";

/** Shows the lines with which a client gets at a portal, for the protocols that the chosen site serves. */
export function Mount({ portal }: { portal: Portal }) {
  const nodes = useQuery([], () => listNodes(portal.namespace), 3000);
  const [chosen, setChosen] = useState("");
  const [dir, setDir] = useState(`/mnt/${portal.name}`);
  return (
    <Dialog title={`Mount ${portal.name}`}>
      <Load query={nodes}>
        {(all) => {
          const node = all.find((n) => n.label === chosen) ?? all[0];
          if (!node) return <Notice tone="warn"><span>No spoke serves the namespace {portal.namespace} yet. <a href={href("setup/spokes")}>Add a spoke, or grant it to one.</a></span></Notice>;
          return (
            <>
              <div class="columns">
                <Select label="Site" options={all.map((n) => n.label)} onChange={setChosen} />
                <Field label="Mount point" value={dir} onInput={(event) => setDir(event.currentTarget.value)} />
              </div>
              <AtSite key={node.label} portal={portal} node={node} dir={dir} />
            </>
          );
        }}
      </Load>
    </Dialog>
  );
}

function AtSite({ portal, node, dir }: { portal: Portal; node: SpokeNode; dir: string }) {
  const status = useQuery([], () => get<Status>(`${node.path}/status`, node.query), (s) => (s?.portals?.includes(portal.name) ? 30_000 : 500));
  const grant = node.spoke.grants.find((g) => g.namespace === portal.namespace);
  const allows = (protocol: string) => [portal.protocols, grant?.protocols].every((list) => list?.includes(protocol) ?? true);
  const served = { ...portal, read_only: portal.read_only || grant?.read_only };
  return (
    <Load query={status}>
      {({ endpoints, portals }) => !portals?.includes(portal.name) ? <Notice><span><span class="spinner" />Waiting until {node.label} serves this portal…</span></Notice> : (
        <>
          <OverNetwork portal={served} dir={dir} endpoints={(endpoints ?? []).filter((e) => e.protocol === "portmap" || allows(e.protocol))} />
          {allows("fuse") && <Copy label="FUSE, on the spoke's machine" text={fuseMount(portal, dir)} />}
          {allows("fuse") && (
            <details>
              <summary>Kubernetes</summary>
              <Copy label="PersistentVolume, for a cluster with the CSI driver" text={persistentVolume(served)} />
            </details>
          )}
        </>
      )}
    </Load>
  );
}

function OverNetwork({ portal, dir, endpoints }: { portal: Portal; dir: string; endpoints: Endpoint[] }) {
  const find = (protocol: string) => endpoints.find((e) => e.protocol === protocol)?.address ?? "";
  const [nfs, s3] = [parseAddress(find("nfs")), parseAddress(find("s3"))];
  const [typed, setTyped] = useState("");
  if (!nfs && !s3) return null;
  const hostOf = (listener?: Address) => typed || listener?.host || "127.0.0.1";
  const portmapper = parseAddress(find("portmap"))?.port === "111";
  return (
    <>
      <Field label="Address of the spoke" placeholder={hostOf(nfs ?? s3)} value={typed} onInput={(event) => setTyped(event.currentTarget.value.trim())}
        hint="As the client reaches it. 127.0.0.1 works on the spoke's own machine." />
      {nfs && !portal.clients && !isLoopback(hostOf(nfs)) && <Notice tone="warn">This portal admits no NFS client but the spoke's own machine. Change its NFS clients first.</Notice>}
      {nfs && <Copy label="NFS, as root" text={nfsMount(portal, { host: hostOf(nfs), port: nfs.port }, portmapper, dir)} />}
      {s3 && <Copy label="S3, with an S3 key" text={s3List(portal, `${find("s3").startsWith("https:") ? "https" : "http"}://${hostOf(s3)}:${s3.port}`)} />}
    </>
  );
}
