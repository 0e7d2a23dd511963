import { portalsOf, rolesOf, roleText } from "../../lib/access";
import { list } from "../../lib/api";
import { time } from "../../lib/format";
import { useQuery } from "../../lib/query";
import type { Key, User } from "../../lib/types";
import { Card, Empty, Load, Name, Notice } from "../../ui/layout";
import { Table } from "../../ui/table";
import { FileCredentials } from "../account/files";
import { Tokens } from "../account/tokens";
import { KeyTable } from "./keys";
import { type Choices, isActive, UserActions, UserBadges } from "./user-forms";

/** Shows all that one user can reach, and with which credentials. */
export function Person({ user, choices }: { user: User; choices: Choices }) {
  const keys = useQuery([], () => list<Key>("/keys"));
  const roles = rolesOf(user, choices.groups).map((b) => roleText(b, user.tenant) + (b.group ? ` (through ${b.group})` : ""));
  const signsIn = [user.has_password && "a password", user.has_smb_password && "an SMB password", user.oidc && `OIDC as ${user.oidc}`];
  const facts = [
    ["Tenant", user.tenant],
    ["Roles", roles.join(", ") || "none"],
    ["Groups", user.groups?.join(", ")],
    ["IDs", user.uid === undefined ? "none" : `user ${user.uid}, groups ${user.gids?.join(", ") ?? 65534}`],
    ["Home", user.home],
    ["Signs in with", signsIn.filter(Boolean).join(", ")],
    ["Expires", user.expires && time(user.expires)],
  ].filter(([, value]) => value);
  return (
    <>
      <Card title={user.name} note={<UserBadges user={user} />} actions={<UserActions user={user} choices={choices} />}>
        {!isActive(user) && <Notice tone="warn">Nothing on this page works while the user is disabled or expired.</Notice>}
        <dl class="facts">
          {facts.map(([title, value]) => (
            <div key={title}>
              <dt>{title}</dt>
              <dd>
                <Name>{value}</Name>
              </dd>
            </div>
          ))}
        </dl>
      </Card>
      <Card
        title="Portals"
        note="At the spokes that serve them. NFS and FUSE know only IDs, and the role admin also reads and writes files as root."
      >
        <Table
          rows={portalsOf(user, choices.portals, choices.namespaces)}
          rowKey={(p) => p.name}
          empty={<Empty title="No portal admits this user">{user.uid === undefined && "Access to files needs a user ID."}</Empty>}
          columns={[
            { title: "Name", cell: (p) => <strong>{p.name}</strong> },
            { title: "Directory", cell: (p) => <Name>{`${p.namespace}:${p.path}`}</Name> },
            { title: "Access", cell: (p) => (p.read_only ? "read-only" : "read and write") },
            { title: "Protocols", cell: (p) => p.protocols?.join(", ") },
          ]}
        />
      </Card>
      <Card title="S3 keys">
        <Load query={keys}>{(all) => <KeyTable keys={all.filter((k) => k.owner === user.name)} users={[user]} />}</Load>
      </Card>
      <Tokens user={user.name} tenant={user.tenant} />
      <FileCredentials user={user.name} hasSMBPassword={user.has_smb_password} />
    </>
  );
}
