import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import type { Page, Quota, Token } from "../../src/lib/types";
import { type Console, eventually, host, other, password, shows } from "../browser";

const items = async <T>(path: string) => (JSON.parse(await other(`GET ${path}`)) as Page<T>).items;
const names = async (dir: string) => (await items<{ name: string }>(`/portals/main/entries?path=${dir}`)).map((e) => e.name);

export async function quotasFollowRenames(c: Console) {
  const limits = async () => (await items<Quota>("/namespaces/main/quotas")).map((q) => `${q.path} ${q.bytes ?? 0} ${q.inodes ?? 0}`);
  await other("PUT /portals/main/directory?path=/q");
  await c.signIn("alice");
  await c.open("data/quotas");
  await c.submit("Set a quota", "Save", { Directory: "/q", Size: "0.1" });
  await c.announces("The quota is set");
  await c.follow("Files");
  await c.submit("Rename q", "Rename", { "New name or path": "q2" });
  await c.announces("Renamed q to /q2");
  await other("PUT /portals/main/directory?path=/q");

  await c.follow("Quotas");
  await c.submit("Set a quota", "Save", { Directory: "/q2", Entries: "5" });
  await c.refuses("has a quota already");
  await c.fill(c.dialog, { Directory: "/q", Size: "3", Unit: "MiB" });
  await c.button("Save").click();
  await c.button("Change the quota of /q2").click();
  assert.equal(await c.dialog.getByLabel("Size").inputValue(), "0.1");
  await c.picture("quota");
  await c.fill(c.dialog, { Size: "", Entries: "7" });
  await c.button("Save").click();
  await eventually(async () => assert.deepEqual(await limits(), ["/q 3145728 5", "/q2 0 7"]));
  await c.submit("Remove the quota of /q2", "Remove");
  await eventually(async () => assert.deepEqual(await limits(), ["/q 3145728 5"]));
}

export async function entries(c: Console) {
  await other("PUT /portals/main/directory?path=/dir");
  await other("PUT /portals/main/entry?path=/link&kind=symlink&modified=2020-01-01T00:00:00Z", "<b>target");
  for (const name of ["a", "gone"]) await other(`PUT /portals/main/file?path=/${name}`, name);
  await c.signIn("alice");
  await c.open("data/files");
  await shows(c.row("link"), "→ <b>target");
  await c.picture("entries");
  await c.submit("Remove symlink link", "Remove");
  await c.announces("Removed link");
  await c.submit("Rename a", "Rename", { "New name or path": "dir" });
  await c.refuses("/dir exists already");
  await c.fill(c.dialog, { "New name or path": "none/b" });
  await c.button("Rename", c.dialog).click();
  await c.refuses("create the directory /none first");
  await c.fill(c.dialog, { "New name or path": "dir/b" });
  await c.button("Rename", c.dialog).click();
  await c.announces("Renamed a to /dir/b");
  assert.deepEqual([await names("/"), await names("/dir")], [["dir", "gone"], ["b"]]);

  // The file goes only after the click, since any refresh of the list would take its button away.
  await c.page.route("**/entries?path=%2Fgone*", (route) => other("DELETE /portals/main/tree?path=/gone").then(() => route.continue()));
  await c.button("Download gone").click();
  await c.announces("/gone has been removed meanwhile");
  await c.page.unrouteAll();

  for (let i = 100; i < 200; i++) await other(`PUT /portals/main/file?path=/dir/${i}`);
  await c.follow("dir");
  await c.button("Next").click();
  await c.submit("Remove file b", "Remove");
  await shows(c.card("Contents"), "199");
}

export async function backgroundUpload(c: Console) {
  await c.signIn("alice");
  await c.open("data/files");
  await c.page.route("**/file?path=%2Fsecond", (route) => route.abort(), { times: 1 });
  await c.upload({ first: "1", second: "2" });
  await c.refuses("Uploaded 1 of 2 files");
  await c.button("Upload", c.dialog).click();
  await c.announces("Uploaded 2 files");

  await c.limitUploads(40_000);
  const start = async () => {
    await c.upload({ big: randomBytes(5 << 20) });
    await c.button("Continue in the background").click();
    await shows(c.stat("Uploads"), /big[^]*KiB of 5\.0 MiB/);
  };
  await start();
  await c.follow("Fabric");
  await c.picture("background-upload");
  await c.button("Stop uploading big").click();
  await c.announces("The upload was stopped");
  await c.open("data/files");
  await start();
  await c.submit("Sign out", "Stop it and sign out");
  await c.button("Sign in").waitFor();
  assert.deepEqual(await names("/"), ["first", "second"]);
}

export async function signInLinks(c: Console) {
  const sessions = async () => (await items<Token>("/users/alice/tokens")).length;
  await other("PUT /users/nina", { roles: [{ role: "viewer", namespace: "main" }] });
  await c.signIn("alice");
  await c.page.goto(`${c.url}/#/sign-in?link=mistyped`);
  await c.warns("The link was used before");

  const before = await sessions();
  await c.page.goto(await host("link", "nina"));
  await shows(c.page.locator(".account"), "nina");
  assert.equal(await sessions(), before - 1);
  await c.follow("Account");
  await c.button("Generate an SMB password").waitFor();
  assert.equal(await c.button("Remove the SMB password").count(), 0);
  await c.submit("Set your password", "Set", { "New password": password, "New password again": password });
  await shows(c.main, "Your password is set");
  await c.signIn("nina");
}

/** Forms refuse what cannot work, and ask before what cannot be taken back. */
export async function forms(c: Console) {
  const invalid = () => c.dialog.locator(":is(input, select):invalid").count();
  await c.signIn("alice");
  await c.open("setup/namespaces");
  await c.submit("Create a namespace", "Create", { Name: "-tmp" });
  assert.equal(await invalid(), 1);
  await c.open("residency");
  await c.submit("Set the rule", "Review");
  await c.refuses("Fill in at least one field");

  await c.open("setup/users");
  await c.submit("Add a user", "Add", { Name: "rita", "Only these portals": "mian" });
  assert.equal(await invalid(), 1, "a new role applies to something by default");
  await c.fill(c.dialog, { "Applies to": "main" });
  await c.button("Add", c.dialog).click();
  await c.refuses("No portal is called mian");
  await other("PUT /namespaces/secret");
  await other("PUT /portals/secret", { namespace: "secret" });
  await c.page.route("**/api/v1/status", (route) => route.fulfill({ json: { level: 14 } })); // at which roles limit no files
  await c.fill(c.dialog, { "Only these portals": "", "User ID": "1200" });
  await c.button("Add", c.dialog).click();
  await c.announces("Added the user rita");
  assert.match(await other("GET /users/rita"), /"portals":\["main"\]/);
  await c.page.unrouteAll();
  await c.submit("Change user rita", "Save", { "Only these portals": "", "Home directory": "secret:/rita" });
  await c.warns("has no role in secret, and so cannot reach the home directory");

  await c.open("data/snapshots");
  await c.page.route("**/snapshot-schedule/previews", (route) => route.fulfill({ json: { removed: ["old-1", "old-2"] } }));
  await c.submit("Change the schedule", "Save");
  await shows(c.dialog, /Remove 2 snapshots\?[^]*old-1, old-2/);
  assert.doesNotMatch(await other("GET /namespaces/main/snapshot-schedule"), /keep/);

  await c.open("audit");
  await c.fill(c.main, { Contains: "user.password" });
  assert.equal((await c.download("Export JSON lines")).trim().split("\n").length, 1);

  await c.open("setup/users");
  await c.submit("Change user alice", "Save", { Role: "viewer" });
  await shows(c.dialog, "You will no longer be admin of the hub");
  assert.match(await other("GET /users/alice"), /"admin"/);
}

export async function revokingAndMounting(c: Console) {
  await c.signIn("alice");
  await c.open("setup/spokes");
  const west = c.row("west", c.card("Spokes"));
  await shows(west, "2 nodes connected");
  const dead = (await host("kill the second node")).split("/").at(-1)!;
  await shows(west, "1 node connected");
  await c.button("Revoke a node of west").click();
  await shows(c.dialog, new RegExp(`${dead}.* \\(away\\)`));
  await c.fill(c.dialog, { Node: dead });
  await c.button("Revoke", c.dialog).click();
  await c.announces(`Revoked the node west/${dead}`);
  await linesThatWork(c);

  await c.open("setup/spokes");
  await c.submit("Revoke spoke west", "Revoke");
  await c.submit("Readmit west", "Readmit");
  await shows(c.dialog, "The node has joined");
  await c.button("Close").click();
  await other("PUT /spokes/unused/grants/main", {});
  await c.submit("Revoke spoke unused", "Revoke");
  await c.picture("spokes");
  await c.submit("Remove spoke unused", "Remove");
  await c.announces("Removed the spoke unused");
}

async function linesThatWork(c: Console) {
  await other("PUT /portals/far", { namespace: "main", protocols: ["nfs"], clients: ["10.0.0.0/8"] });
  const mounted = await host("mount");
  await c.open("setup/exports");
  await c.button("Mount far").click();
  await shows(c.dialog, "admits NFS clients only from 10.0.0.0/8");
  assert.doesNotMatch(await c.dialog.innerText(), /mount -t nfs|spokefs mount/);
  await c.button("Close").click();
  await c.button("Mount main").click();
  await shows(c.dialog, `mounted already, at ${mounted}`);
  await c.fill(c.dialog, { "Mount point": mounted });
  await shows(c.dialog, "The spoke has a mount there");

  await c.open("setup/spokes");
  await c.button("Add a node to west").click();
  assert.deepEqual(await c.dialog.getByRole("option").allInnerTexts(), ["main", "None"]);
  await c.fill(c.dialog, { "Serve NFS at": "2049" });
  await c.button("Create the join command").click();
  assert.match(await c.copy("Join command"), / --nfs :2049$/);
  await c.button("Close").click();
}
