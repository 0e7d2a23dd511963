// The fields with which several forms give access.
import { protocols, roles } from "../lib/access";
import type { Role, RoleBinding } from "../lib/types";
import { Check, Field, type Option, Select, type Values } from "./form";
import { Rows } from "./rows";

/** The value of "Applies to" for a role without a namespace. */
const everywhere = "*";

/** A new role applies to nothing until the user chooses, so that no default gives more than was meant. */
const newRole = { role: "viewer", scope: "" };

interface RoleProps {
  /** Without it, the form begins with one new role. */
  initial?: RoleBinding[];
  namespaces: string[];
  /** What a role without a namespace applies to. */
  whole: string;
  hint?: string;
}

export function RoleFields({ initial, namespaces, whole, hint }: RoleProps) {
  const rows = initial?.map((b) => ({ role: b.role, scope: b.namespace ?? everywhere })) ?? [newRole];
  const scopes = new Set([...namespaces, ...(initial ?? []).flatMap((b) => b.namespace ?? [])]);
  const options: Option[] = [["", "Choose…"], ...scopes, [everywhere, whole]];
  return (
    <div class="field">
      <Rows noun="role" legend="Roles" initial={rows} added={newRole}>
        {(row, suffix) => (
          <>
            <Select label="Role" suffix={suffix} name="role" options={roles} initial={row.role} />
            <Select label="Applies to" suffix={suffix} name="scope" options={options} initial={row.scope} required />
          </>
        )}
      </Rows>
      <small>
        {hint ??
          "A viewer sees status and settings. An operator also warms, takes snapshots and sets quotas. An admin also controls access."}
      </small>
    </div>
  );
}

export const rolesIn = (v: Values): RoleBinding[] =>
  v.all("scope").map((scope, i) => ({ role: v.all("role")[i] as Role, namespace: scope === everywhere ? undefined : scope }));

export const wholeOf = (tenant?: string) => (tenant ? "The whole tenant" : "The whole hub");

export const ProtocolFields = ({ initial }: { initial?: string[] }) => (
  <fieldset>
    <legend>Protocols</legend>
    {protocols.map((name) => (
      <Check key={name} label={name.toUpperCase()} name="protocols" value={name} initial={initial?.includes(name) ?? true} />
    ))}
  </fieldset>
);

/** Returns undefined for all protocols. */
export function protocolsIn(v: Values): string[] | undefined {
  const chosen = v.all("protocols");
  if (chosen.length === 0) throw new Error("Choose at least one protocol.");
  return chosen.length === protocols.length ? undefined : chosen;
}

const minPassword = 12;

export const NewPasswordField = ({ label = "Password", required = true }: { label?: string; required?: boolean }) => (
  <Field
    label={label}
    name="password"
    type="password"
    autocomplete="new-password"
    required={required}
    minLength={minPassword}
    hint={`At least ${minPassword} characters.${required ? "" : " Optional."}`}
  />
);
