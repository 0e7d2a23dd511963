// The dialogs that end in the command with which a node joins a spoke.
import { allowsProtocol } from "../../lib/access";
import { at, checkUnused, get, post } from "../../lib/api";
import { type JoinOptions, listenAddress, spokeJoin } from "../../lib/commands";
import { useQuery } from "../../lib/query";
import type { Grant, Namespace, Portal, Spoke } from "../../lib/types";
import { Copy } from "../../ui/copy";
import { Dialog, FormDialog } from "../../ui/dialog";
import { Check, Field, NameField, Select, type Values } from "../../ui/form";
import { Load, Notice } from "../../ui/layout";

/** Returns the portals that a spoke's nodes can mount. */
const mountableAt = (spoke: Spoke, portals: Portal[]) =>
  portals.filter((p) => !spoke.barred?.includes(p.namespace) &&
    spoke.grants.some((g) => g.namespace === p.namespace && allowsProtocol("fuse", p, g)));

function NodeOptions({ portals }: { portals: Portal[] }) {
  return (
    <>
      <div class="columns">
        <Select label="Portal to mount" name="export" options={[...portals.map((p) => p.name), ["", "None"]]} />
        <Field label="Mount point" name="dir" pattern="/.*" placeholder="/mnt/PORTAL" />
      </div>
      <div class="columns">
        <Field label="Serve NFS at" name="nfs" hint="Optional. A port such as 2049, or HOST:PORT." />
        <Field label="Serve S3 at" name="s3" hint="Optional, such as 9000." />
      </div>
    </>
  );
}

/** Creates a token, and returns the dialog with its command. */
async function invite(spoke: string, connected: number, v: Values, grants?: Grant[]) {
  const portal = v.text("export");
  const mount = portal && `${portal}=${v.exact("dir") || `/mnt/${portal}`}`;
  const options: JoinOptions = { mount, nfs: listenAddress(v.text("nfs")), s3: listenAddress(v.text("s3")) };
  const { token } = await post<{ token: string }>(at`/spokes/${spoke}/join-tokens`, { grants });
  return <JoinCommand spoke={spoke} connected={connected} command={spokeJoin(token, options)} />;
}

interface Choices { namespaces: Namespace[]; portals: Portal[] }

const NamespaceFields = ({ namespaces, initial }: { namespaces: Namespace[]; initial: (name: string) => boolean }) => (
  <fieldset>
    <legend>Namespaces</legend>
    {namespaces.map((n) => <Check key={n.name} label={n.name} name="namespaces" value={n.name} initial={initial(n.name)} />)}
  </fieldset>
);

function grantsIn(v: Values, portals: Portal[]): Grant[] {
  const granted = v.all("namespaces");
  const mounted = portals.find((p) => p.name === v.text("export"));
  if (granted.length === 0) throw new Error("Choose at least one namespace.");
  if (mounted && !granted.includes(mounted.namespace)) throw new Error(`To mount ${mounted.name}, the spoke needs the namespace ${mounted.namespace}.`);
  return granted.map((namespace) => ({ namespace, read_only: v.checked("read_only") }));
}

export function AddSpoke({ namespaces, portals }: Choices) {
  const add = async (v: Values) => {
    const grants = grantsIn(v, portals);
    await checkUnused(at`/spokes/${v.text("name")}`, `The spoke ${v.text("name")}`);
    return invite(v.text("name"), 0, v, grants);
  };
  return (
    <FormDialog title="Add a spoke" submit="Create the join command" onSubmit={add}>
      <NameField />
      <NamespaceFields namespaces={namespaces} initial={() => namespaces.length === 1} />
      <Check label="Read-only" name="read_only" />
      <NodeOptions portals={portals.filter((p) => allowsProtocol("fuse", p))} />
    </FormDialog>
  );
}

export function Readmit({ spoke, namespaces, portals }: Choices & { spoke: Spoke }) {
  const readmit = async (v: Values) => invite(spoke.name, 0, v, grantsIn(v, portals));
  return (
    <FormDialog title={`Readmit the spoke ${spoke.name}`} submit="Readmit" onSubmit={readmit}>
      <p>
        This admits all of its old nodes at once, except those that were revoked by name or have had a disk key. Its grants keep their
        limits. You also get the command for a new node.
      </p>
      <NamespaceFields namespaces={namespaces} initial={(name) => spoke.grants.some((g) => g.namespace === name)} />
      <NodeOptions portals={mountableAt(spoke, portals)} />
    </FormDialog>
  );
}

export function AddNode({ spoke, portals }: { spoke: Spoke; portals: Portal[] }) {
  return (
    <FormDialog title={`Add a node to ${spoke.name}`} submit="Create the join command" onSubmit={(v) => invite(spoke.name, spoke.nodes.length, v)}>
      <NodeOptions portals={mountableAt(spoke, portals)} />
    </FormDialog>
  );
}

function JoinCommand({ spoke, connected, command }: { spoke: string; connected: number; command: string }) {
  const now = useQuery([], () => get<Spoke>(at`/spokes/${spoke}`), 1000);
  return (
    <Dialog title={`Join a node to ${spoke}`}>
      <p>Run this on the new machine, with spokefs installed. It works once, for an hour, and is not shown again.</p>
      <Copy label="Join command" text={command} />
      <div role="status">
        <Load query={now}>
          {({ nodes }) => (nodes.length > connected ? <Notice tone="good">The node has joined.</Notice> : <Notice><span><span class="spinner" />Waiting for the node…</span></Notice>)}
        </Load>
      </div>
    </Dialog>
  );
}
