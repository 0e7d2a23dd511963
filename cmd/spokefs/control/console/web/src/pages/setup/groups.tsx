import { useState } from "preact/hooks";
import { roleText } from "../../lib/access";
import { at, checkUnused, list, put, remove, update } from "../../lib/api";
import { edits } from "../../lib/edits";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Group, Namespace, User } from "../../lib/types";
import { RoleFields, rolesIn, wholeOf } from "../../ui/access";
import { Confirm, FormDialog, Opens } from "../../ui/dialog";
import { Field, type Values } from "../../ui/form";
import { Card, Empty, Load, Name } from "../../ui/layout";
import { Table } from "../../ui/table";
import { type Inventory, scopesOf } from "./inventory";
import { TenantSelect } from "./tenants";

export function Groups({ namespaces }: Inventory) {
  const me = useMe();
  const accounts = useQuery([], () => Promise.all([list<Group>("/groups"), list<User>("/users")]));
  const actions = (g: Group) => (
    <>
      <Opens about={`group ${g.name}`} dialog={<ChangeGroup group={g} namespaces={namespaces} />}>
        Change
      </Opens>
      <Confirm
        verb="Remove"
        about={`group ${g.name}`}
        run={() => remove(at`/groups/${g.name}`).then(() => `Removed the group ${g.name}.`)}
      >
        Its members lose its roles at once.
      </Confirm>
    </>
  );
  return (
    <Card
      title="Groups"
      note="A group gives its roles to its members."
      actions={
        <Opens primary dialog={<AddGroup namespaces={namespaces} />}>
          Add a group
        </Opens>
      }
    >
      <Load query={accounts}>
        {([groups, users]) => (
          <Table
            rows={groups}
            rowKey={(g) => g.name}
            empty={<Empty title="There is no group" />}
            columns={[
              {
                title: "Name",
                cell: (g) => (
                  <strong>
                    <Name>{g.name}</Name>
                  </strong>
                ),
              },
              me.can("admin") && groups.some((g) => g.tenant) && { title: "Tenant", cell: (g) => g.tenant },
              { title: "Roles", cell: (g) => g.roles?.map((b) => roleText(b, g.tenant)).join(", ") ?? "none" },
              {
                title: "Members",
                cell: (g) => (
                  <Name>
                    {users
                      .filter((u) => u.groups?.includes(g.name))
                      .map((u) => u.name)
                      .join(", ")}
                  </Name>
                ),
              },
              groups.some((g) => g.oidc) && { title: "OIDC group", cell: (g) => <Name>{g.oidc}</Name> },
              { title: "Actions", kind: "actions", cell: actions },
            ]}
          />
        )}
      </Load>
    </Card>
  );
}

function GroupFields({ group, namespaces }: { group: Group; namespaces: Namespace[] }) {
  return (
    <>
      <RoleFields initial={group.name ? (group.roles ?? []) : undefined}
        namespaces={scopesOf(namespaces, group.tenant)} whole={wholeOf(group.tenant)} />
      {useMe().can("admin") && (
        <Field
          label="OIDC group"
          name="oidc"
          defaultValue={group.oidc}
          hint="Members of this group at the identity provider belong to it, and need no user."
        />
      )}
    </>
  );
}

const fieldsOf = (v: Values): Partial<Group> => ({ roles: rolesIn(v), ...(v.has("oidc") && { oidc: v.text("oidc") }) });

function AddGroup({ namespaces }: { namespaces: Namespace[] }) {
  const [tenant, setTenant] = useState(useMe().identity.tenant ?? "");
  const add = async (v: Values) => {
    const name = v.text("name");
    await checkUnused(at`/groups/${name}`, `The group ${name}`);
    await put(at`/groups/${name}`, { tenant, ...fieldsOf(v) });
    return `Added the group ${name}. Add members under Users.`;
  };
  return (
    <FormDialog title="Add a group" submit="Add" onSubmit={add}>
      <Field label="Name" name="name" required pattern="[a-z0-9_][a-z0-9_.@+\-]{0,62}" hint="Lower-case letters, digits and _ . @ + -" />
      <TenantSelect onChange={setTenant} />
      <GroupFields group={{ name: "", tenant }} namespaces={namespaces} />
    </FormDialog>
  );
}

function ChangeGroup({ group, namespaces }: { group: Group; namespaces: Namespace[] }) {
  const [shown] = useState(group);
  const save = (v: Values) =>
    update<Group>(at`/groups/${group.name}`, edits(shown, fieldsOf(v))).then(() => `Changed the group ${group.name}.`);
  return (
    <FormDialog title={`Change the group ${group.name}`} submit="Save" onSubmit={save}>
      <GroupFields group={group} namespaces={namespaces} />
    </FormDialog>
  );
}
