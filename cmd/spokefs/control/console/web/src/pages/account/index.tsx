import { at, endSession, put } from "../../lib/api";
import { roleText } from "../../lib/access";
import { useMe } from "../../lib/session";
import { NewPasswordField } from "../../ui/access";
import { FormDialog, Opens } from "../../ui/dialog";
import { Field, type Values } from "../../ui/form";
import { Name, Notice, PageHeader } from "../../ui/layout";
import { FileCredentials } from "./files";
import { Tokens } from "./tokens";

/** It needs no role, so that people who only use files can manage their own credentials. */
export function AccountPage() {
  const { user, roles, tenant, tenant_role, invited, has_smb_password } = useMe().identity;
  const external = user.startsWith("oidc:");
  const held = tenant_role ? [{ role: tenant_role }, ...roles.filter((b) => b.role !== tenant_role)] : roles;
  return (
    <>
      <PageHeader title="Your account" lead="Your password, and what your programs sign in with.">
        {!external && (
          <Opens primary dialog={<ChangePassword />}>
            {invited ? "Set your password" : "Change your password"}
          </Opens>
        )}
      </PageHeader>
      <p>
        You are{" "}
        <strong>
          <Name>{user}</Name>
        </strong>
        . Your roles: {held.map((b) => roleText(b, tenant)).join(", ") || "none"}.
      </p>
      {external && (
        <Notice>You have no user at this hub, only groups at the identity provider. Passwords, tokens and keys need a user.</Notice>
      )}
      <Tokens user={user} tenant={tenant} creates={!external} />
      {!external && <FileCredentials user={user} hasSMBPassword={has_smb_password} />}
    </>
  );
}

function ChangePassword() {
  const me = useMe();
  const { invited } = me.identity;
  const save = async (v: Values) => {
    if (v.exact("password") !== v.exact("again")) throw new Error("The two new passwords differ.");
    await put(at`/users/${me.identity.user}/password`, { password: v.exact("password"), current: v.exact("current") });
    endSession(invited ? "Your password is set. Sign in with it." : "Your password is changed. Sign in with the new one.");
    return "";
  };
  return (
    <FormDialog title={invited ? "Set your password" : "Change your password"} submit={invited ? "Set" : "Change"} onSubmit={save}>
      {!invited && !me.canInTenant("admin") && (
        <Field
          label="Current password"
          name="current"
          type="password"
          autocomplete="current-password"
          required
          hint="If you have none, ask an admin to set one, or for a sign-in link."
        />
      )}
      <NewPasswordField label="New password" />
      <Field label="New password again" name="again" type="password" autocomplete="new-password" required />
      <p class="muted">This ends all your sessions. Your API tokens stay valid.</p>
    </FormDialog>
  );
}
