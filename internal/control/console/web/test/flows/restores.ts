import assert from "node:assert/strict";
import { type Console, other, shows } from "../browser";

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
  await c.warns(/to undo the restore, run: spokefs snapshot restore main:\/lab\/exp undo-restore/);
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

async function removeATree(c: Console) {
  await snapshot("wed");
  await mkdir("/new");
  await c.open("data/files");
  await c.button("Remove directory new").click();
  await shows(c.dialog, "No snapshot has it");
  await c.button("Cancel").click();
  await other("PUT /portals/exp", { namespace: "main", path: "/lab/exp" });
  await other("PUT /namespaces/main/quota?path=/lab/exp/run2", { inodes: 9 });
  await c.submit("Remove directory lab", "Remove");
  await shows(c.dialog, /You can restore .* from the snapshot wed/);
  assert.equal(await read("/lab/exp/run2/cfg"), "edited");
  await c.fill(c.dialog, { "Remove all that is in it": true });
  await c.button("Remove", c.dialog).click();
  await c.warns(/These portals no longer work: "exp"\n+These quotas were removed too: "\/lab\/exp\/run2"/);
}
