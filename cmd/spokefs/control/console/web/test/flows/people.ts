import assert from "node:assert/strict";
import type { User } from "../../src/lib/types";
import { type Console, host, password, shows } from "../browser";

/** An admin gives a person roles and credentials, sees what the person can reach, and takes it away again. */
export async function people(c: Console) {
  await c.signIn("alice");
  await c.open("setup/groups");
  await c.submit("Add a group", "Add", { Name: "ml-team", Role: "operator", "Applies to": "main" });
  await shows(c.row("ml-team"), "operator of main");

  await c.follow("Users");
  await c.submit("Add a user", "Add",
    { Name: "bob", Password: password, "Applies to": "The whole hub", "User ID": "1001", "Group IDs": "100, x" });
  await shows(c.dialog.getByRole("alert"), '"x" is not an ID');
  await c.fill(c.dialog, { "Group IDs": "100, 2000", Expires: "2099-01-02T03:04" });
  await c.button("Add", c.dialog).click();
  await c.button("Change user bob").click();
  await host("limit to a portal", "bob"); // the open dialog must not undo this
  await c.button("Add a role").click();
  await c.fill(c.dialog, {
    "Role 2": "admin",
    "Applies to 2": "main",
    "ml-team": true,
    "Read-only over SMB, SFTP, FTP, HTTP and S3": true,
  });
  await c.button("Remove role 1").click();
  await c.picture("change-user");
  await c.button("Save").click();
  await shows(c.row("bob"), /Read-only[^]*\sadmin of main, member of ml-team/);
  assert.deepEqual(JSON.parse(await host("user", "bob")) as User, {
    name: "bob",
    roles: [{ role: "admin", namespace: "main" }],
    groups: ["ml-team"],
    uid: 1001,
    gids: [100, 2000],
    portals: ["main"],
    expires: new Date("2099-01-02T03:04").toISOString().replace(".000", ""),
    read_only: true,
    has_password: true,
  });

  await c.follow("S3 keys");
  await c.submit("Create an S3 key", "Create", { Name: "<b>backup</b>", Owner: "bob", Bucket: "main" });
  await c.button("Close").click();
  await shows(c.row("<b>backup</b>"), /bob\s+main/);

  await c.follow("Users");
  await c.follow("bob");
  await shows(c.card("bob"), "admin of main, operator of main (through ml-team)");
  await shows(c.card("Portals"), /main:\/\s+read-only\s+s3, smb, sftp, ftp, http/);
  assert.doesNotMatch(await c.card("Portals").innerText(), /vision/, "it is a tenant's portal");
  await shows(c.card("S3 keys"), "<b>backup</b>");
  await c.button("Create a token").click();
  await c.button("Add a role").click();
  await c.fill(c.dialog, { Name: "ci", "Applies to": "main" });
  await c.button("Create", c.dialog).click();
  const token = await c.copy("Token");
  await c.button("Close").click();
  await shows(c.row("ci", c.card("API tokens and sessions")), "viewer of main");
  assert.equal(await host("roles of token", token), '[{"role":"viewer","namespace":"main"}]');
  await c.picture("person");

  await c.submit("Disable user bob", "Disable");
  await shows(c.card("bob"), "Nothing on this page works");
  assert.equal(await host("roles of token", token), "refused");
  await c.button("Enable user bob").click();
  await c.announces("Enabled");
  assert.notEqual(await host("roles of token", token), "refused");
  await c.submit("Remove token ci", "Remove");
  await c.announces("Removed the token");
  assert.equal(await host("roles of token", token), "refused");

  await c.open("setup/groups");
  await c.submit("Change group ml-team", "Save", { Role: "viewer" });
  await shows(c.row("ml-team"), /viewer of main\s+bob/);
  await c.submit("Remove group ml-team", "Remove");
  await shows(c.card("Groups"), "There is no group");
  await c.signOut();
  await ownAccount(c);
}

/** Somebody without any role manages their own credentials. */
async function ownAccount(c: Console) {
  await c.signIn("fiona");
  await c.follow("manage your password and keys");
  await shows(c.card("API tokens and sessions"), "This session");
  await c.submit("Create a token", "Create", { Name: "laptop" });
  assert.notEqual(await host("roles of token", await c.copy("Token")), "refused");
  await c.button("Close").click();
  await c.submit("Add an SSH key", "Add", { "Public key": await host("public key") });
  await shows(c.card("SSH keys"), "<i>laptop</i>");
  await c.submit("Remove SSH key <i>laptop</i>", "Remove");
  await shows(c.card("SSH keys"), "There is no SSH key");

  const next = "another long password";
  await c.submit("Change your password", "Change", {
    "Current password": "not the password",
    "New password": next,
    "New password again": "a typing mistake",
  });
  await shows(c.dialog.getByRole("alert"), "differ");
  await c.fill(c.dialog, { "New password again": next });
  await c.button("Change", c.dialog).click();
  await shows(c.dialog.getByRole("alert"), "wrong user name or password");
  assert.deepEqual(c.refused.splice(0), [`${c.url}/api/v1/users/fiona/password`]);
  await c.fill(c.dialog, { "Current password": password });
  await c.button("Change", c.dialog).click();
  await shows(c.main, "Your password is changed");
  await c.signIn("fiona", next);
  await shows(c.card("API tokens and sessions"), "laptop");
}

/** A tenant's admin makes credentials, and runs the line of each protocol in which users sign in. */
export async function tenantConnects(c: Console) {
  await c.signIn("tess");
  await c.follow("Account");
  await c.submit("Add an SSH key", "Add", { "Public key": await host("public key") });
  await c.submit("Generate an SMB password", "Generate");
  const smbPassword = await c.copy("SMB password");
  await c.button("Close").click();

  await c.open("data/files");
  await c.upload({ greeting: "hello" });
  await c.announces("Uploaded 1 file");
  await c.open("setup/exports");
  await c.button("Mount vision").click();
  await shows(c.dialog, await host("host key"));
  await c.dialog.getByText("Other SMB clients").click();
  await c.dialog.getByText("Other HTTP clients").click();
  await c.picture("connect");
  await host("lists greeting", `${await c.copy("smbclient")} --password ${smbPassword} -c ls`);
  await host("mounts SMB", `export PASSWD=${smbPassword}; ${await c.copy("SMB on Linux")}`);
  await host("lists greeting", `echo ls | ${await c.copy("SFTP")}`);
  await host("lists greeting", await c.copy("FTP with TLS"));
  await host("lists greeting", await c.copy("the files API"));
  await host("lists greeting", `curl --cacert files.crt -u tess -X PROPFIND -H 'Depth: 1' ${await c.copy("WebDAV")}`);
  await shows(c.dialog, /mount -t nfs[^]*aws s3 ls[^]*spokefs mount vision/);

  await c.fill(c.dialog, { User: "tess & calc" });
  await shows(c.dialog, "A user's name has");
  await c.fill(c.dialog, { User: "tess", "Address of the spoke": "-oProxyCommand=x" });
  await shows(c.dialog, "Give a host name");
  assert.doesNotMatch(await c.dialog.innerText(), /sftp -P/);
}
