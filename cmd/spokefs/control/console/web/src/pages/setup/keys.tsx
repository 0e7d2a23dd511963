import { useState } from "preact/hooks";
import { unlessEmpty } from "../../lib/access";
import { at, list, post, remove } from "../../lib/api";
import { s3Environment } from "../../lib/commands";
import { time } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Key, User } from "../../lib/types";
import { Copy } from "../../ui/copy";
import { Confirm, Dialog, FormDialog, Opens } from "../../ui/dialog";
import { Check, Field, Select, type Values } from "../../ui/form";
import { Badge, Card, Empty, Load, Name } from "../../ui/layout";
import { Table } from "../../ui/table";
import type { Inventory } from "./inventory";
import { isActive } from "./user-forms";

export function Keys({ portals, namespaces }: Inventory) {
  const administers = useMe().canInTenant("admin");
  const create = administers && (
    <Opens primary dialog={<Create portals={portals} namespaces={namespaces} />}>
      Create an S3 key
    </Opens>
  );
  const keys = useQuery([], () => Promise.all([list<Key>("/keys"), administers ? list<User>("/users") : []]));
  return (
    <Card title="S3 keys" note="Each portal is a bucket at the spokes that serve S3." actions={create}>
      <Load query={keys}>{([all, users]) => <KeyTable keys={all} users={users} />}</Load>
    </Card>
  );
}

function limitOf(key: Key, users: User[]) {
  const owner = users.find((u) => u.name === key.owner);
  if (owner && (!isActive(owner) || owner.uid === undefined)) return <Badge tone="warn">Owner has no access</Badge>;
  return (key.read_only || owner?.read_only) && <Badge>Read-only</Badge>;
}

export function KeyTable({ keys, users }: { keys: Key[]; users: User[] }) {
  const actions = ({ access_key_id: id }: Key) => (
    <Confirm verb="Remove" about={`key ${id}`} run={() => remove(at`/keys/${id}`).then(() => "Removed the key.")}>
      Programs that use it lose their access at every site.
    </Confirm>
  );
  return (
    <Table
      rows={keys}
      rowKey={(k) => k.access_key_id}
      empty={<Empty title="There is no S3 key" />}
      columns={[
        {
          title: "Access key ID",
          cell: (k) => (
            <>
              <code>
                <Name>{k.access_key_id}</Name>
              </code>{" "}
              {limitOf(k, users)}
            </>
          ),
        },
        { title: "Name", cell: (k) => k.name && <Name>{k.name}</Name> },
        { title: "Owner", cell: (k) => (k.owner ? <Name>{k.owner}</Name> : <span class="muted">none, user ID {k.uid}</span>) },
        { title: "Buckets", cell: (k) => <Name>{(k.buckets?.join(", ") ?? "all") + (k.prefix ? `, below ${k.prefix}` : "")}</Name> },
        { title: "Expires", kind: "time", cell: (k) => (k.expires ? time(k.expires) : "never") },
        { title: "Last used", kind: "time", cell: (k) => (k.last_used ? time(k.last_used) : "not recorded") },
        useMe().canInTenant("admin") && { title: "Actions", kind: "actions", cell: actions },
      ]}
    />
  );
}

function Create({ portals, namespaces }: Pick<Inventory, "portals" | "namespaces">) {
  const users = useQuery([], () => list<User>("/users"));
  const owners = (users.data ?? []).filter((u) => u.uid !== undefined && isActive(u));
  const [chosen, setChosen] = useState("");
  const owner = owners.find((u) => u.name === chosen);
  const tenantOf = (bucket: string) => namespaces.find((n) => n.name === portals.find((p) => p.name === bucket)?.namespace)?.tenant;
  const create = async (v: Values) => {
    const [days, bucket] = [v.number("days"), v.text("bucket")];
    if (owner && bucket && owner.tenant !== tenantOf(bucket))
      throw new Error(`The user ${owner.name} and the bucket ${bucket} are not in the same tenant.`);
    const key = await post<Key>("/keys", {
      name: v.text("name"),
      owner: owner?.name,
      tenant: owner ? owner.tenant : tenantOf(bucket),
      buckets: unlessEmpty(v.words("bucket")),
      read_only: v.checked("read_only"),
      uid: v.number("uid"),
      gid: v.number("gid"),
      expires: days && new Date(Date.now() + days * 86_400_000).toISOString(),
    });
    return (
      <Dialog title="Your new S3 key">
        <p>Copy the secret now. It is not shown again.</p>
        <Copy label="Credentials, for a shell" text={s3Environment(key)} />
      </Dialog>
    );
  };
  return (
    <FormDialog title="Create an S3 key" submit="Create" onSubmit={create}>
      <Field label="Name" name="name" maxLength={128} hint="Optional. Says what the key is for." />
      <Select label="Bucket" name="bucket" options={[...portals.map((p) => p.name), ["", "All buckets"]]} />
      <Select
        label="Owner"
        options={[["", "None"], ...owners.map((u) => u.name)]}
        onChange={setChosen}
        hint="An active user who has a user ID. The key has that user's IDs and limits, and stops working with the user."
      />
      {!owner && (
        <div class="columns">
          <Field
            label="User ID"
            name="uid"
            type="number"
            min="0"
            max="4294967294"
            required
            defaultValue="65530"
            hint="The key has this user's rights to files."
          />
          <Field label="Group ID" name="gid" type="number" min="0" max="4294967294" required defaultValue="65530" />
        </div>
      )}
      <Field label="Expires after so many days" name="days" type="number" min="1" max="36500" hint="Empty means never." />
      <Check label="Read-only" name="read_only" />
    </FormDialog>
  );
}
