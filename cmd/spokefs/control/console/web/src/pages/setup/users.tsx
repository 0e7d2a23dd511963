import { roleText } from "../../lib/access";
import { list } from "../../lib/api";
import { useQuery } from "../../lib/query";
import { href, route } from "../../lib/router";
import { useMe } from "../../lib/session";
import type { Group, User } from "../../lib/types";
import { Opens } from "../../ui/dialog";
import { Card, Empty, Load, Name } from "../../ui/layout";
import { Table } from "../../ui/table";
import type { Inventory } from "./inventory";
import { Person } from "./person";
import { AddUser, stateOf, UserActions, UserBadges } from "./user-forms";

function access(u: User): string {
  const roles = (u.roles ?? []).map((b) => roleText(b, u.tenant));
  return [...roles, ...(u.groups ?? []).map((group) => `member of ${group}`)].join(", ") || "none";
}

export function Users(inventory: Inventory) {
  const me = useMe();
  const accounts = useQuery([], () => Promise.all([list<User>("/users"), list<Group>("/groups")]));
  const chosen = route.use().params.user;
  return (
    <Load query={accounts}>
      {([users, groups]) => {
        const choices = { ...inventory, groups };
        const user = users.find((u) => u.name === chosen);
        if (user) return <Person user={user} choices={choices} />;
        if (chosen)
          return (
            <Empty title="There is no such user">
              <a href={href("setup/users")}>Show the others</a>
            </Empty>
          );
        const name = (u: User) => (
          <>
            <a href={href("setup/users", { user: u.name })}>
              <strong>
                <Name>{u.name}</Name>
              </strong>
            </a>{" "}
            <UserBadges user={u} />
          </>
        );
        return (
          <Card
            title="Users"
            note="Users sign in here, and with a user ID also to SMB, SFTP, FTP and HTTP. Choose one to see what they can reach."
            actions={
              <Opens primary dialog={<AddUser choices={choices} />}>
                Add a user
              </Opens>
            }
          >
            <Table
              rows={users}
              rowKey={(u) => u.name}
              empty={<Empty title="There is no user" />}
              columns={[
                { title: "Name", cell: name, value: (u) => [u.name, ...stateOf(u)].join(" ") },
                me.can("admin") && users.some((u) => u.tenant) && { title: "Tenant", cell: (u) => u.tenant },
                { title: "Roles", cell: access },
                { title: "Password", cell: (u) => (u.has_password ? "set" : <span class="muted">none</span>) },
                { title: "User ID", kind: "number", cell: (u) => u.uid ?? "–", value: (u) => u.uid },
                { title: "Actions", kind: "actions", cell: (u) => <UserActions user={u} choices={choices} /> },
              ]}
            />
          </Card>
        );
      }}
    </Load>
  );
}
