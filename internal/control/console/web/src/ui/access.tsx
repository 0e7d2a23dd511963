// The fields with which several forms give access.
import { protocols } from "../lib/access";
import { roles } from "../lib/session";
import type { Role, RoleBinding } from "../lib/types";
import { Check, Field, Select, type Values } from "./form";
import { Rows } from "./rows";

/** whole names what a role without a namespace applies to. */
export function RoleFields({
  initial,
  namespaces,
  whole,
  hint,
}: {
  initial: RoleBinding[];
  namespaces: string[];
  whole: string;
  hint?: string;
}) {
  // A scope that is not offered would turn into the first option, which is the widest.
  const scopes = [...new Set([...namespaces, ...initial.flatMap((b) => b.namespace ?? [])])];
  return (
    <div class="field">
      <Rows<RoleBinding> noun="role" legend="Roles" initial={initial} added={{ role: "viewer" }}>
        {(b, suffix) => (
          <>
            <Select label="Role" suffix={suffix} name="role" options={roles} initial={b.role} />
            <Select label="Applies to" suffix={suffix} name="scope" options={[["", whole], ...scopes]} initial={b.namespace ?? ""} />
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
  v.all("role").map((role, i) => ({ role: role as Role, namespace: v.all("scope")[i] || undefined }));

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
