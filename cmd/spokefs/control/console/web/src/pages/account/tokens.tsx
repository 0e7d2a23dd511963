import { roleText, unlessEmpty } from "../../lib/access";
import { at, list, post, remove } from "../../lib/api";
import { time } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Namespace, Token } from "../../lib/types";
import { RoleFields, rolesIn, wholeOf } from "../../ui/access";
import { Copy } from "../../ui/copy";
import { Confirm, Dialog, FormDialog, Opens } from "../../ui/dialog";
import { Field, type Values } from "../../ui/form";
import { Badge, Card, Empty, Load, Name } from "../../ui/layout";
import { Table } from "../../ui/table";

interface Owner {
  user: string;
  tenant?: string;
}

export function Tokens({ user, tenant, creates = true }: Owner & { creates?: boolean }) {
  const { identity } = useMe();
  const tokens = useQuery([user], () => list<Token>(at`/users/${user}/tokens`));
  const isCurrent = (t: Token) => user === identity.user && t.name === identity.token;
  const actions = (t: Token) =>
    !isCurrent(t) && (
      <Confirm
        verb="Remove"
        about={`token ${t.name}`}
        run={() => remove(at`/users/${user}/tokens/${t.name}`).then(() => `Removed the token ${t.name}.`)}
      >
        Whoever uses it is signed out at once.
      </Confirm>
    );
  const create = creates && <Opens dialog={<Create user={user} tenant={tenant} />}>Create a token</Opens>;
  return (
    <Card
      title="API tokens and sessions"
      note="A token signs in to the API. With all of the user's roles, it also replaces the password for SFTP, FTP and HTTP."
      actions={create}
    >
      <Load query={tokens}>
        {(all) => (
          <Table
            rows={all}
            rowKey={(t) => t.name}
            empty={<Empty title="There is no token" />}
            columns={[
              {
                title: "Name",
                cell: (t) => (
                  <>
                    <Name>{t.name}</Name>{" "}
                    {t.session && <Badge tone={isCurrent(t) ? "info" : "plain"}>{isCurrent(t) ? "This session" : "Session"}</Badge>}
                  </>
                ),
              },
              {
                title: "Limited to",
                cell: (t) => t.roles?.map((b) => roleText(b, tenant)).join(", ") ?? <span class="muted">the user's roles</span>,
              },
              { title: "Created", kind: "time", cell: (t) => time(t.created) },
              { title: "Expires", kind: "time", cell: (t) => time(t.expires) },
              { title: "Actions", kind: "actions", cell: actions },
            ]}
          />
        )}
      </Load>
    </Card>
  );
}

function Create({ user, tenant }: Owner) {
  const me = useMe();
  const namespaces = useQuery([], async () => (me.canSomewhere("viewer") ? list<Namespace>("/namespaces") : []));
  const scopes = (namespaces.data ?? []).filter((n) => !tenant || n.tenant === tenant).map((n) => n.name);
  const create = async (v: Values) => {
    const token = await post<Token>(at`/users/${user}/tokens`, {
      name: v.text("name"),
      ttl_ns: v.number("days")! * 86_400e9,
      roles: unlessEmpty(rolesIn(v)),
    });
    return (
      <Dialog title={`The token ${token.name}`}>
        <p>Copy it now. It is not shown again.</p>
        <Copy label="Token" text={token.secret ?? ""} />
      </Dialog>
    );
  };
  return (
    <FormDialog title={`Create a token for ${user}`} submit="Create" onSubmit={create}>
      <Field
        label="Name"
        name="name"
        required
        pattern="[a-z0-9_][a-z0-9_.@+\-]{0,62}"
        hint="Says what it is for. Lower-case letters, digits and _ . @ + -"
      />
      <Field label="Expires after so many days" name="days" type="number" min="1" max="366" required defaultValue="90" />
      <RoleFields
        initial={[]}
        namespaces={scopes}
        whole={wholeOf(tenant)}
        hint="Without roles, the token has those of its user. With roles, it allows only what both allow."
      />
    </FormDialog>
  );
}
