import assert from "node:assert/strict";
import type { Entry, Page } from "../../src/lib/types";
import { type Console, eventually, other, shows } from "../browser";

const mkdir = (path: string) => other(`PUT /portals/main/directory?path=${path}`);
const write = (path: string, text: string) => other(`PUT /portals/main/file?path=${path}`, text);
const read = (path: string) => other(`GET /portals/main/file?path=${path}`);
const remove = (path: string) => other(`DELETE /portals/main/tree?path=${path}`);
const snapshot = (name: string, path = "/") => other(`PUT /namespaces/main/snapshots/${name}`, { path });

export async function restores(c: Console) {
  await mkdir("/lab/exp/run1");
  await mkdir("/lab/exp/run2");
  await write("/lab/exp/run1/res.csv", "result");
  await write("/lab/exp/run2/cfg", "first");
  await snapshot("mon");
  await remove("/lab/exp/run1");
  await snapshot("tue");
  await write("/lab/exp/run2/cfg", "edited");
  await c.signIn("alice");
  await findARemovedTree(c);
  await previewAndUndo(c);
  await warningsOfARestore(c);
  await ownersAndModes(c);
  await removeATree(c);
}

async function findARemovedTree(c: Console) {
  await c.open("data/files");
  await c.button("Versions of lab").click();
  await shows(c.dialog, /In no snapshot yet[^]*\ntue\s[^]*\nmon\s/);
  await c.button("Close").click();

  await c.follow("Snapshots");
  await c.follow("Browse mon");
  await c.follow("lab");
  await c.follow("exp");
  await c.picture("snapshot");
  await c.restore("Restore run1", { "Restore to": "run1-old" });
  await c.announces("Restored to /lab/exp/run1-old");
  assert.equal(await read("/lab/exp/run1-old/res.csv"), "result");

  await c.open("data/files?path=/lab/.snapshot/mon/exp/run1");
  await shows(c.card("Contents"), "res.csv");
  await c.open("data/files?path=/.snapshot");
  await shows(c.card("Snapshots"), "tue");
}

async function previewAndUndo(c: Console) {
  await c.open("data/snapshots?path=/lab/exp");
  await c.follow("Browse mon");
  await c.button("Restore this directory").click();
  await c.page.keyboard.press("Enter");
  await shows(c.dialog, /Restore main:\/lab\/exp from[^]*of 1 path:\s+\/lab\/exp\/run2\/cfg[^]*To undo this/);
  await c.picture("restore");
  await c.page.keyboard.press("Enter"); // on Cancel
  await c.dialog.waitFor({ state: "detached" });
  assert.equal(await read("/lab/exp/run2/cfg"), "edited");

  await c.restore("Restore this directory");
  await c.warns(/to bring them back, run: spokefs snapshot restore main:\/lab\/exp undo-restore/);
  await c.picture("warnings");
  assert.equal(await read("/lab/exp/run2/cfg"), "first");
  await c.follow("Choose another");
  await c.page.getByRole("link", { name: /^Browse undo-restore/ }).click();
  await c.restore("Restore run2");
  await c.announces("Restored to /lab/exp/run2");
  assert.equal(await read("/lab/exp/run2/cfg"), "edited");
  await c.button("Dismiss").click();
}

async function warningsOfARestore(c: Console) {
  await mkdir("/priv/sub");
  await snapshot("inner", "/priv/sub");
  await remove("/priv");
  await c.open("data/snapshots");
  await c.follow("Browse inner");
  await c.restore("Restore this directory");
  await c.warns('"/priv" lies above the snapshot, so it has come back with the mode 755');
}

async function ownersAndModes(c: Console) {
  const setAccess = (uid: number, mode: string) => other("PUT /portals/main/access?path=/doc", { uid, gid: uid, mode });
  const has = (want: string) => eventually(async () => {
    const [doc] = (JSON.parse(await other("GET /portals/main/entries?path=/doc")) as Page<Entry>).items;
    assert.equal(`${doc?.uid} ${doc?.mode}`, want);
  });
  await write("/doc", "text");
  await setAccess(1000, "644");
  await snapshot("shared");
  await setAccess(1000, "600");
  await c.open("data/files?snapshot=shared");
  await c.submit("Restore doc", "Review", { "Restore to": "/none/doc" });
  await c.refuses("directory must exist");
  await c.button("Cancel").click();
  await c.restore("Restore doc");
  await c.warns("so that nobody gains access");
  await has("1000 0600");
  await c.button("Restore doc").click();
  await c.dialog.getByLabel("Also give back access").check();
  await c.button("Review").click();
  await shows(c.dialog, "Whoever had access in the snapshot gets it back");
  await c.button("Restore", c.dialog).click();
  await has("1000 0644");

  // An undo brings back the wider mode without being asked to, as the command's does.
  await c.dialog.waitFor({ state: "detached" });
  await c.button("Dismiss").click();
  await snapshot("repaired");
  await setAccess(7, "666");
  await c.open("data/files?snapshot=repaired");
  await c.restore("Restore doc");
  await has("1000 0644");
  await c.warns("to bring them back");
  await c.dialog.waitFor({ state: "detached" });
  const undo = /undo-restore_\S+/.exec(await c.page.getByRole("log").innerText())![0];
  await c.open(`data/files?snapshot=${undo}`);
  await c.restore("Restore doc");
  await has("7 0666");
  await c.dialog.waitFor({ state: "detached" });
}

async function removeATree(c: Console) {
  await snapshot("wed");
  await mkdir("/new");
  await c.open("data/files");
  await c.button("Remove directory new").click();
  await shows(c.dialog, "No snapshot has it");
  await write("/new/late", "text");
  await c.button("Remove", c.dialog).click();
  await shows(c.dialog, "Remove all that is in it");
  assert.equal(await read("/new/late"), "text");
  await c.button("Cancel").click();
  await remove("/new/late");
  await c.submit("Remove directory new", "Remove"); // an empty directory needs no second step
  await c.announces("Removed new");
  await other("PUT /portals/exp", { namespace: "main", path: "/lab/exp" });
  await other("PUT /namespaces/main/quota?path=/lab/exp/run2", { inodes: 9 });
  await c.submit("Remove directory lab", "Remove");
  await shows(c.dialog, "Remove all that is in it");
  await shows(c.dialog, /You can restore .* from the snapshot wed/);
  assert.equal(await read("/lab/exp/run2/cfg"), "edited");
  await c.fill(c.dialog, { "Remove all that is in it": true });
  await c.button("Remove", c.dialog).click();
  await c.warns(/These portals no longer work: "exp"\n+These quotas were removed too: "\/lab\/exp\/run2"/);
}
