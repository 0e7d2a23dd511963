import { useState } from "preact/hooks";
import { at, checkUnused, list, put, remove } from "../../lib/api";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Namespace, User } from "../../lib/types";
import { Confirm, FormDialog, Opens } from "../../ui/dialog";
import { Field, Select, type Values } from "../../ui/form";
import { Badge, Card, Empty, Load, Name } from "../../ui/layout";
import { Table } from "../../ui/table";
import type { Inventory } from "./inventory";
import { TenantSelect } from "./tenants";

const minPassword = 12;

function access(u: User): string {
  const roles = (u.roles ?? []).map((b) => `${b.role} of ${b.namespace ?? (u.tenant ? "the tenant" : "the hub")}`);
  return [...roles, ...(u.groups ?? []).map((group) => `member of ${group}`)].join(", ") || "none";
}

export function Users({ namespaces }: Inventory) {
  const me = useMe();
  const users = useQuery([], () => list<User>("/users"));
  const actions = (u: User) => (
    <>
      <Opens about={`of ${u.name}`} dialog={<SetPassword user={u.name} />}>Set the password</Opens>
      {u.name !== me.identity.user && (
        <Confirm verb="Remove" about={`user ${u.name}`} run={() => remove(at`/users/${u.name}`).then(() => `Removed the user ${u.name}.`)}>
          The user's sessions end, and the user's tokens and SSH keys are removed. Files stay.
        </Confirm>
      )}
    </>
  );
  return (
    <Card title="Users" note="Users sign in to this console and the API, and with a user ID also to SMB, SFTP, FTP and HTTP." actions={<Opens primary dialog={<AddUser namespaces={namespaces} />}>Add a user</Opens>}>
      <Load query={users}>
        {(all) => (
          <Table rows={all} rowKey={(u) => u.name} empty={<Empty title="There is no user" />} columns={[
            { title: "Name", cell: (u) => <><strong><Name>{u.name}</Name></strong> {u.disabled && <Badge tone="warn">Disabled</Badge>}</> },
            me.can("admin") && all.some((u) => u.tenant) && { title: "Tenant", cell: (u) => u.tenant },
            { title: "Roles", cell: access },
            { title: "Password", cell: (u) => (u.has_password ? "set" : <span class="muted">none</span>) },
            { title: "User ID", kind: "number", cell: (u) => u.uid ?? "–" },
            { title: "Actions", kind: "actions", cell: actions },
          ]} />
        )}
      </Load>
    </Card>
  );
}

const PasswordField = () => (
  <Field label="Password" name="password" type="password" autocomplete="new-password" required minLength={minPassword} hint={`At least ${minPassword} characters.`} />
);

function AddUser({ namespaces }: { namespaces: Namespace[] }) {
  const [tenant, setTenant] = useState(useMe().identity.tenant ?? "");
  const scopes = namespaces.filter((n) => !tenant || n.tenant === tenant).map((n) => n.name);
  const add = async (v: Values) => {
    const [name, role, uid] = [v.text("name"), v.text("role"), v.number("uid")];
    await checkUnused(at`/users/${name}`, `The user ${name}`);
    await put(at`/users/${name}`, { tenant, roles: role ? [{ role, namespace: v.text("namespace") }] : [], uid, gids: uid === undefined ? [] : [v.number("gid") ?? uid] });
    await put(at`/users/${name}/password`, { password: v.exact("password") }).catch((error: Error) => {
      throw new Error(`The user ${name} was added, but has no password yet: ${error.message}`);
    });
    return `Added the user ${name}.`;
  };
  const roles: [string, string][] = [
    ["viewer", "Viewer: sees status and settings"],
    ["operator", "Operator: also warms, snapshots and sets quotas"],
    ["admin", "Admin: also controls access"],
    ["", "None: only uses files"],
  ];
  return (
    <FormDialog title="Add a user" submit="Add" onSubmit={add}>
      <Field label="Name" name="name" required pattern="[a-z0-9_][a-z0-9_.@+\-]{0,62}" hint="Lower-case letters, digits and _ . @ + -" />
      <PasswordField />
      <TenantSelect onChange={setTenant} />
      <Select label="Role" name="role" options={roles} />
      <Select label="Applies to" name="namespace" options={[["", tenant ? "The whole tenant" : "The whole hub"], ...scopes]} />
      <div class="columns">
        <Field label="User ID" name="uid" type="number" min="0" max="4294967294" hint="Optional, for access to files." />
        <Field label="Group ID" name="gid" type="number" min="0" max="4294967294" hint="Default: the user ID." />
      </div>
    </FormDialog>
  );
}

function SetPassword({ user }: { user: string }) {
  const save = (v: Values) => put(at`/users/${user}/password`, { password: v.exact("password") }).then(() => `Set the password of ${user}.`);
  return (
    <FormDialog title={`Set the password of ${user}`} submit="Save" onSubmit={save}>
      <PasswordField />
      <p class="muted">This ends all sessions of the user.</p>
    </FormDialog>
  );
}
