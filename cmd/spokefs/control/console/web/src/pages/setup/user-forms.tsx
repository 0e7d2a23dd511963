import { useState } from "preact/hooks";
import { homePath, lostRoles, noPortal, parseID, rolesOf, roleText, unlessEmpty } from "../../lib/access";
import { at, checkUnused, get, put, remove, update } from "../../lib/api";
import { edits } from "../../lib/edits";
import { time } from "../../lib/format";
import { useMe } from "../../lib/session";
import type { Group, Status, User } from "../../lib/types";
import { NewPasswordField, RoleFields, rolesIn, wholeOf } from "../../ui/access";
import { act, Confirm, FormDialog, Opens } from "../../ui/dialog";
import { Check, Field, type Values } from "../../ui/form";
import { Badge } from "../../ui/layout";
import { type Inventory, scopesOf } from "./inventory";
import { TenantSelect } from "./tenants";

/** What a user can be given. */
export interface Choices extends Inventory {
  groups: Group[];
}

interface Props {
  user: User;
  choices: Choices;
}

const hasExpired = (u: User) => u.expires !== undefined && Date.parse(u.expires) <= Date.now();

export const isActive = (u: User) => !u.disabled && !hasExpired(u);

export const stateOf = (u: User) =>
  [u.disabled && "Disabled", hasExpired(u) && "Expired", u.read_only && "Read-only"].filter((s) => typeof s === "string");

export const UserBadges = ({ user }: { user: User }) => (
  <>
    {stateOf(user).map((s) => (
      <Badge key={s} tone={s === "Read-only" ? "plain" : "warn"}>
        {s}
      </Badge>
    ))}
  </>
);

export function UserActions({ user, choices }: Props) {
  const { name } = user;
  const other = name !== useMe().identity.user;
  const setDisabled = (disabled: boolean) =>
    update<User>(at`/users/${name}`, { disabled }).then(() => `${disabled ? "Disabled" : "Enabled"} the user ${name}.`);
  return (
    <>
      <Opens about={`user ${name}`} dialog={<ChangeUser user={user} choices={choices} />}>
        Change
      </Opens>
      <Opens about={`of ${name}`} dialog={<SetPassword user={name} />}>
        Set the password
      </Opens>
      {other && user.disabled && (
        <button aria-label={`Enable user ${name}`} onClick={() => act(() => setDisabled(false))}>
          Enable
        </button>
      )}
      {other && !user.disabled && (
        <Confirm verb="Disable" about={`user ${name}`} run={() => setDisabled(true)}>
          The user's sessions, tokens, SSH keys and S3 keys stop working until you enable the user again. NFS and FUSE know only IDs, and
          are not affected.
        </Confirm>
      )}
      {other && (
        <Confirm verb="Remove" about={`user ${name}`} run={() => remove(at`/users/${name}`).then(() => `Removed the user ${name}.`)}>
          The user's sessions end, and the user's tokens, SSH keys and S3 keys are removed. Files stay.
        </Confirm>
      )}
    </>
  );
}

/** The value of a field for a local time. Browsers leave out seconds that are zero. */
const localTime = (rfc3339?: string) => (rfc3339 ? time(rfc3339).slice(0, 16).replace(" ", "T") : "");

function UserFields({ user, choices }: Props) {
  const own = choices.groups.filter((g) => (g.tenant ?? "") === (user.tenant ?? "")).map((g) => g.name);
  const groups = [...new Set([...own, ...(user.groups ?? [])])];
  return (
    <>
      <RoleFields initial={user.name ? (user.roles ?? []) : undefined}
        namespaces={scopesOf(choices.namespaces, user.tenant)} whole={wholeOf(user.tenant)} />
      {groups.length > 0 && (
        <fieldset>
          <legend>Groups</legend>
          {groups.map((name) => (
            <Check key={name} label={name} name="groups" value={name} initial={user.groups?.includes(name)} />
          ))}
        </fieldset>
      )}
      <div class="columns">
        <Field
          label="User ID"
          name="uid"
          type="number"
          min="0"
          max="4294967294"
          defaultValue={String(user.uid ?? "")}
          hint="Optional, for access to files."
        />
        <Field
          label="Group IDs"
          name="gids"
          defaultValue={user.gids?.join(", ")}
          hint={`The primary one first. Default: ${user.name ? "65534" : "the user ID"}.`}
        />
      </div>
      <Field
        label="Only these portals"
        name="portals"
        defaultValue={user.portals?.join(", ")}
        hint="For access to files. Empty means those of the roles, or all for a user without roles."
      />
      <Field
        label="Home directory"
        name="home"
        defaultValue={user.home}
        hint="Optional, as PORTAL:/DIR. If it is missing, it is created for the user alone."
      />
      <Check label="Read-only over SMB, SFTP, FTP, HTTP and S3" name="read_only" initial={user.read_only} />
      <div class="columns">
        <Field label="Expires" name="expires" type="datetime-local" defaultValue={localTime(user.expires)} hint="Empty means never." />
        {useMe().can("admin") && <Field label="OIDC name" name="oidc" defaultValue={user.oidc} hint="At the identity provider." />}
      </div>
    </>
  );
}

function fieldsOf(v: Values, { portals }: Choices, old?: User): Partial<User> {
  const known = [...portals.map((p) => p.name), ...(old?.portals ?? []), noPortal];
  const unknown = v.words("portals").find((name) => !known.includes(name));
  if (unknown) throw new Error(`No portal is called ${unknown}.`);
  const expires = v.text("expires");
  return {
    roles: rolesIn(v),
    groups: v.all("groups"),
    uid: v.number("uid"),
    gids: v.words("gids").map(parseID),
    portals: unlessEmpty(v.words("portals")),
    home: homePath(v.exact("home")),
    read_only: v.checked("read_only"),
    ...(expires !== localTime(old?.expires) && { expires: expires ? new Date(expires).toISOString() : undefined }),
    ...(v.has("oidc") && { oidc: v.text("oidc") }),
  };
}

/** From this cluster version on, the hub keeps a user to the files of the namespaces in which the user has a role. */
const rolesLimitFiles = 15;

/** Returns the list of portals that does so at an earlier version, for a user who gets access to files now. */
async function limitOfRoles(user: User, { groups, portals }: Choices): Promise<Partial<User>> {
  const scopes = rolesOf(user, groups).map((b) => b.namespace);
  if (user.uid === undefined || user.portals || scopes.length === 0 || scopes.includes(undefined)) return {};
  if ((await get<Status>("/status")).level >= rolesLimitFiles) return {};
  return { portals: unlessEmpty(portals.filter((p) => scopes.includes(p.namespace)).map((p) => p.name)) ?? [noPortal] };
}

export function AddUser({ choices }: { choices: Choices }) {
  const [tenant, setTenant] = useState(useMe().identity.tenant ?? "");
  const add = async (v: Values) => {
    const [name, password, fields] = [v.text("name"), v.exact("password"), fieldsOf(v, choices)];
    if (fields.uid !== undefined && !fields.gids?.length) fields.gids = [fields.uid];
    await checkUnused(at`/users/${name}`, `The user ${name}`);
    await put(at`/users/${name}`, { tenant, ...fields, ...(await limitOfRoles({ name, ...fields }, choices)) });
    if (password) {
      await put(at`/users/${name}/password`, { password }).catch((error: Error) => {
        throw new Error(`The user ${name} was added, but has no password yet: ${error.message}`);
      });
    }
    return `Added the user ${name}.`;
  };
  return (
    <FormDialog title="Add a user" submit="Add" onSubmit={add}>
      <Field label="Name" name="name" required pattern="[a-z0-9_][a-z0-9_.@+\-]{0,62}" hint="Lower-case letters, digits and _ . @ + -" />
      <NewPasswordField required={false} />
      <TenantSelect onChange={setTenant} />
      <UserFields user={{ name: "", tenant }} choices={choices} />
    </FormDialog>
  );
}

function ChangeUser({ user, choices }: Props) {
  const [shown] = useState(user);
  const me = useMe().identity.user;
  const save = async (changed: Partial<User>) => {
    const limit = shown.uid === undefined && (await limitOfRoles({ ...shown, ...changed }, choices));
    const { portals } = await update<User>(at`/users/${user.name}`, { ...changed, ...limit });
    return `Changed the user ${user.name}${portals?.includes(noPortal) ? ", who reaches no portal" : ""}.`;
  };
  const review = async (v: Values) => {
    const changed = edits(shown, fieldsOf(v, choices, shown));
    const lost = user.name === me ? lostRoles(shown, { ...shown, ...changed }, choices.groups) : [];
    if (lost.length === 0) return save(changed);
    return (
      <FormDialog title="Give up your own role?" submit="Give it up" danger onSubmit={() => save(changed)}>
        <p>
          You will no longer be {lost.map((b) => roleText(b, user.tenant)).join(" or ")}. Only another admin can give that back,
          or <code>spokefs user update</code> on a hub node.
        </p>
      </FormDialog>
    );
  };
  return (
    <FormDialog title={`Change the user ${user.name}`} submit="Save" onSubmit={review}>
      <UserFields user={user} choices={choices} />
    </FormDialog>
  );
}

function SetPassword({ user }: { user: string }) {
  const save = (v: Values) =>
    put(at`/users/${user}/password`, { password: v.exact("password") }).then(() => `Set the password of ${user}.`);
  return (
    <FormDialog title={`Set the password of ${user}`} submit="Save" onSubmit={save}>
      <NewPasswordField />
      <p class="muted">This ends all sessions of the user.</p>
    </FormDialog>
  );
}
