import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { type Console, eventually, host, other, shows } from "../browser";

const digest = (content: string | Buffer) => createHash("sha256").update(content).digest("hex");

/** Files go up and down unchanged and never run, and the portal, the roles and the audit apply. */
export async function transfers(c: Console) {
  await c.signIn("alice");
  await c.open("data/files");
  await c.submit("New directory", "Create", { Name: "in box" });
  await c.follow("in box");
  await shows(c.card("Contents"), "This directory is empty");
  const page = "<script>alert(1)</script>";
  const files = {
    "page.html": page,
    "é; a=b&c #1%41.svg": `<svg xmlns="http://www.w3.org/2000/svg">${page}</svg>`,
    "plain%41": "the name looks encoded",
    empty: "",
    "big.bin": randomBytes(5 << 20),
  };
  await c.upload(files);
  await c.announces("Uploaded 5 files");
  for (const [name, content] of Object.entries(files)) {
    assert.equal(await host("digest", `/in box/${name}`), digest(content), name);
    const saved = await c.save(`Download ${name}`);
    assert.deepEqual([saved.name, digest(saved.content)], [name, digest(content)]);
  }
  await c.picture("files");

  await c.upload({ new: "1", "page.html": "2" });
  await shows(c.dialog.getByRole("alert"), "Nothing was uploaded, because page.html exists");
  assert.equal(await host("digest", "/in box/new"), "missing");
  await c.fill(c.dialog, { "Replace files of the same name": true });
  await c.button("Upload", c.dialog).click();
  await c.announces("Uploaded 2 files");
  assert.equal(await host("digest", "/in box/page.html"), digest("2"));

  // An upload that is stopped midway leaves the old file.
  await c.limitUploads(40_000);
  await c.upload({ "page.html": files["big.bin"] }, true);
  await shows(c.dialog, /KiB of 5\.0 MiB/);
  await c.picture("upload");
  await c.button("Stop").click();
  await shows(c.dialog.getByRole("alert"), /Uploaded 0 of 1 file.*stopped/);
  await c.limitUploads(-1);
  assert.equal(await host("digest", "/in box/page.html"), digest("2"));

  await host("set quota", "/in box");
  await c.button("Upload", c.dialog).click();
  await shows(c.dialog.getByRole("alert"), /page\.html.*quota/i);
  assert.equal(await host("digest", "/in box/page.html"), digest("2"));
  await c.button("Cancel").click();
  await c.submit("Remove file new", "Remove");
  await c.announces("Removed new");
  assert.equal(await host("digest", "/in box/new"), "missing");

  // A download that fails saves nothing, and the console stays open.
  // The file goes only after the click, since any refresh of the list would take its button away.
  await c.page.context().route("**/download?*", (route) => host("remove", "/in box/empty").then(() => route.continue()));
  const [tab] = await Promise.all([c.page.context().waitForEvent("page"), c.button("Download empty").click()]);
  await shows(tab.locator("body"), "not_exist");
  await tab.close();
  await c.page.context().unrouteAll();

  const offered = async () => {
    await c.button("Versions of big.bin").waitFor();
    return (
      await c.main.getByRole("button", { name: /^(Upload files|New directory|(Download|Remove file) big\.bin)$/ }).allInnerTexts()
    ).join();
  };
  await c.open("data/files?export=archive");
  assert.equal(await offered(), "Download");
  await c.signOut();
  await c.signIn("oscar");
  await c.open("data/files?path=/in box");
  assert.equal(await offered(), "");
}

/** Files beyond nginx's default limit pass, and so does a long warning. */
export async function behindNginx(c: Console) {
  await c.page.goto(`${c.url}/`);
  await c.signIn("alice");
  await c.open("data/files");
  const big = randomBytes(5 << 20);
  await c.upload({ big });
  await c.announces("Uploaded 1 file");
  assert.equal(digest((await c.save("Download big")).content), digest(big));

  for (let i = 0; i < 20; i++) {
    const path = `/teams/${i}${"x".repeat(200)}`;
    await other(`PUT /portals/main/directory?path=${path}`);
    await other(`PUT /namespaces/main/quota?path=${path}`, { inodes: 9 });
  }
  await c.page.reload();
  await c.submit("Remove directory teams", "Remove", { "Remove all that is in it": true });
  await c.announces("Removed teams");
  await c.warns("These quotas were removed too");
}

export async function settings(c: Console) {
  await c.signIn("alice");
  await grants(c);
  await schedule(c);
  await portalFields(c);
  await searchAndSort(c);
}

async function grants(c: Console) {
  await c.open("setup/spokes");
  await c.submit("Grant a namespace to lab", "Grant", { Namespace: "vision", "User IDs": "1999-1000" });
  await shows(c.dialog.getByRole("alert"), "is not an ID or a range");
  await c.fill(c.dialog, { "User IDs": "7, 1000-1999", Size: "1.5", FTP: false, SMB: false });
  await c.picture("grant");
  await c.button("Grant", c.dialog).click();
  await c.submit("Change vision at lab", "Save", { "Read-only": true });
  const row = c.row("lab", c.card("Grants")).filter({ hasText: "vision" });
  await shows(row, /read-only\s+nfs, fuse, s3, sftp, http\s+users 7, 1000-1999; may add 1\.5 GiB/);
  await c.picture("grants");
  await c.submit("Withdraw vision at lab", "Withdraw");
  await row.waitFor({ state: "detached" });
}

async function schedule(c: Console) {
  await c.open("data/snapshots");
  await c.button("Change the schedule").click();
  await c.button("Add a period").click();
  await c.fill(c.dialog, { "Every 2": "30", "Unit 2": "minute", "Keep 2": "512" });
  await c.button("Save").click();
  await shows(c.dialog.getByRole("alert"), "at most 512 together");
  await c.fill(c.dialog, { "Every 2": "6", "Unit 2": "hour", "Keep 2": "24" });
  await c.picture("schedule");
  await c.button("Save").click();
  await shows(c.card("Schedule"), "One every 6 hours, of which the last 24 are kept.");
  assert.deepEqual((await host("schedule")).split(" ").sort(), ["144h0m0s", "168h0m0s"]);
  await c.button("Change the schedule").click();
  await c.button("Remove period 2").click();
  await c.button("Remove period 1").click();
  await c.button("Save").click();
  await shows(c.card("Schedule"), "No snapshots are taken");
}

async function portalFields(c: Console) {
  await host("write", "first");
  await c.submit("Take a snapshot", "Take the snapshot", { Name: "v1" });
  await c.announces("Took the snapshot");
  await host("write", "second");
  await c.submit("Make a portal from v1", "Create", { Name: "frozen" });
  await shows(c.dialog, "Mount frozen");
  await c.button("Close").click();
  await shows(c.row("v1"), "frozen");
  await c.picture("snapshots");
  await c.open("data/files?export=frozen");
  assert.equal((await c.save("Download version")).content.toString(), "first");

  await c.open("setup/exports");
  await c.submit("Change frozen", "Save", { FTP: false });
  await shows(c.row("frozen"), /Read-only[^]*in the snapshot v1\s+nfs, fuse, s3, smb, sftp, http/);
  await c.submit("Change frozen", "Save", { Snapshot: "" });
  await eventually(async () => assert.doesNotMatch(await c.row("frozen").innerText(), /snapshot/));

  await c.submit("Create a portal", "Create", { Name: "team", Directory: "/team", Umask: "007" });
  await c.button("Close").click();
  await shows(c.row("main:/team"), "007");
  await c.open("data/files?export=team");
  await c.upload({ shared: "text" });
  await shows(c.row("shared"), "0660");
}

async function searchAndSort(c: Console) {
  await c.open("data/files?path=/sizes");
  const lists = (...names: string[]) =>
    eventually(async () => assert.deepEqual(await c.card("Contents").locator(".entry").allInnerTexts(), names));
  await lists("a10", "a2", "b.*", "c", "d", "e");
  await c.button("Sort by Name").click();
  await lists("a2", "a10", "b.*", "c", "d", "e");
  await c.button("Sort by Size").click();
  await lists("c", "a2", "e", "a10", "d", "b.*");
  await c.button("Sort by Size").click();
  await c.page.getByLabel("Search this table").fill("A kib");
  await lists("a2");
  await c.page.getByLabel("Search this table").fill(".*");
  await lists("b.*");
  await shows(c.card("Contents"), "1 of 6");
  await c.page.getByLabel("Search this table").fill("download");
  await shows(c.card("Contents"), "No row matches");
}

/** The page shows a month that the hub has read from its disk, and a tenant sees only its part. */
export async function history(c: Console) {
  await c.signIn("alice");
  await c.follow("History");
  await shows(c.row("retired", c.card("Capacity")), "Removed");
  await shows(c.row("paris", c.card("Traffic")), "60.0 GiB");
  await shows(c.row("west", c.card("Traffic")), "MiB");
  for (const name of ["Capacity by day", "Traffic by day"]) await c.page.getByRole("img", { name }).locator("canvas").waitFor();
  await c.picture("history");
  assert.match(await c.download("Export CSV"), /,"paris",3221225472,1073741824\r\n/);
  await c.signOut();

  await c.signIn("tess");
  await shows(c.card("Capacity"), "vision");
  assert.doesNotMatch(await c.main.innerText(), /main|retired|paris|west|Removed|Traffic/);
}
