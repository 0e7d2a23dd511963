import { useState } from "preact/hooks";
import { parseRange, rangesText, unlessEmpty } from "../../lib/access";
import { at, get, put, remove } from "../../lib/api";
import { edits } from "../../lib/edits";
import { bytes } from "../../lib/format";
import { useMe } from "../../lib/session";
import type { Grant, Namespace, Spoke } from "../../lib/types";
import { ProtocolFields, protocolsIn } from "../../ui/access";
import { Confirm, FormDialog, Opens } from "../../ui/dialog";
import { Check, Field, Select, SizeField, type Values } from "../../ui/form";
import { Badge, Card } from "../../ui/layout";
import { Table } from "../../ui/table";

interface Row {
  spoke: Spoke;
  grant: Grant;
}

function limits(g: Grant): string {
  const all = [g.uids && `users ${rangesText(g.uids)}`, g.gids && `groups ${rangesText(g.gids)}`, g.bytes && `may add ${bytes(g.bytes)}`];
  return all.filter(Boolean).join("; ") || "none";
}

export function Grants({ spokes }: { spokes: Spoke[] }) {
  const administers = useMe().can("admin");
  const rows = spokes.filter((s) => !s.revoked).flatMap((spoke) => spoke.grants.map((grant) => ({ spoke, grant })));
  if (rows.length === 0) return null;
  const actions = ({ spoke, grant }: Row) => {
    const about = `${grant.namespace} at ${spoke.name}`;
    return (
      <>
        <Opens about={about} dialog={<ChangeGrant spoke={spoke} grant={grant} />}>
          Change
        </Opens>
        <Confirm
          verb="Withdraw"
          about={about}
          run={() => remove(at`/spokes/${spoke.name}/grants/${grant.namespace}`).then(() => `Withdrew ${about}.`)}
        >
          The spoke's clients lose the namespace at once, and writes that it has not published do not reach the hub.
        </Confirm>
      </>
    );
  };
  return (
    <Card title="Grants" note="A grant says what a spoke may do in one namespace. The hub enforces it.">
      <Table
        rows={rows}
        rowKey={(r) => `${r.spoke.name}/${r.grant.namespace}`}
        columns={[
          { title: "Spoke", cell: (r) => <strong>{r.spoke.name}</strong> },
          {
            title: "Namespace",
            cell: (r) => (
              <>
                {r.grant.namespace} {r.spoke.barred?.includes(r.grant.namespace) && <Badge tone="warn">Barred</Badge>}
              </>
            ),
          },
          { title: "Access", cell: (r) => (r.grant.read_only ? "read-only" : "read and write") },
          { title: "Protocols", cell: (r) => r.grant.protocols?.join(", ") ?? "all" },
          { title: "Limits", cell: (r) => limits(r.grant) },
          administers && { title: "Actions", kind: "actions", cell: actions },
        ]}
      />
    </Card>
  );
}

function GrantFields({ grant }: { grant?: Grant }) {
  return (
    <>
      <Check label="Read-only" name="read_only" initial={grant?.read_only} />
      <Check label="Large reads go straight to the bucket" name="direct_reads" initial={grant?.direct_reads} />
      <Check label="Large writes go straight to the bucket" name="direct_writes" initial={grant?.direct_writes} />
      <ProtocolFields initial={grant?.protocols} />
      <div class="columns">
        <Field
          label="User IDs"
          name="uids"
          defaultValue={rangesText(grant?.uids)}
          hint="That may write, such as 1000-1999. Empty means all."
        />
        <Field label="Group IDs" name="gids" defaultValue={rangesText(grant?.gids)} hint="Such as 100, 1000-1999. Empty means all." />
      </div>
      <SizeField bytes={grant?.bytes} hint="How much the spoke may add." />
    </>
  );
}

const fieldsOf = (v: Values): Partial<Grant> => ({
  read_only: v.checked("read_only"),
  direct_reads: v.checked("direct_reads"),
  direct_writes: v.checked("direct_writes"),
  protocols: protocolsIn(v),
  uids: unlessEmpty(v.words("uids").map(parseRange)),
  gids: unlessEmpty(v.words("gids").map(parseRange)),
  bytes: v.size() || undefined,
});

const putGrant = (spoke: string, namespace: string, grant: Partial<Grant>) => put(at`/spokes/${spoke}/grants/${namespace}`, grant);

export function AddGrant({ spoke, namespaces }: { spoke: Spoke; namespaces: Namespace[] }) {
  const grant = async (v: Values) => {
    await putGrant(spoke.name, v.text("namespace"), fieldsOf(v));
    return `Granted ${v.text("namespace")} to ${spoke.name}.`;
  };
  return (
    <FormDialog title={`Grant a namespace to ${spoke.name}`} submit="Grant" onSubmit={grant}>
      <Select
        label="Namespace"
        name="namespace"
        options={namespaces.map((n) => n.name)}
        hint="Whoever controls the spoke's machines can read all of it."
      />
      <GrantFields />
    </FormDialog>
  );
}

function ChangeGrant({ spoke, grant }: Row) {
  const [shown] = useState(grant);
  const save = async (v: Values) => {
    const present = (await get<Spoke>(at`/spokes/${spoke.name}`)).grants?.find((g) => g.namespace === grant.namespace);
    if (!present) throw new Error("The grant has been withdrawn meanwhile.");
    await putGrant(spoke.name, grant.namespace, { ...present, ...edits(shown, fieldsOf(v)) });
    return `Changed the grant of ${grant.namespace} to ${spoke.name}.`;
  };
  return (
    <FormDialog title={`Change the grant of ${grant.namespace} to ${spoke.name}`} submit="Save" onSubmit={save}>
      <GrantFields grant={grant} />
    </FormDialog>
  );
}
