import assert from "node:assert/strict";
import type { AccessEntry } from "../../src/lib/types";
import { type Console, eventually, host, shows } from "../browser";

export async function caches(c: Console) {
  await c.signIn("alice");
  await c.follow("Data");
  await shows(c.row("models", c.card("Contents")), /4\.0 MiB\s+4\s/);
  await c.follow("models");
  await shows(c.stat("Size"), "4.0 MiB");
  const spokeHas = (state: string) => eventually(async () => assert.equal(await host("cached"), state));
  const about = "main:/models at oregon";
  const site = c.row("oregon", c.card("This directory at each site"));
  await shows(site, /\b0%/);
  await c.submit(`Warm ${about}`, "Warm");
  await shows(site, /100%[^]*Warmed/);
  await shows(c.row("frankfurt"), /\b0%/);
  await spokeHas("all");

  await c.submit(`Evict ${about}`, "Cancel");
  await spokeHas("all");
  await c.submit(`Evict ${about}`, "Evict");
  await c.announces(/Evicted [\d.]+ MiB/);
  await spokeHas("none");
  await shows(site, /\b0%/);

  await c.submit(`Pin ${about}`, "Pin");
  await shows(site, /100% pinned[^]*Pinned/);
  await spokeHas("pinned");
  await c.follow("Warm-ups and pins");
  await c.submit(`Unpin ${about}`, "Unpin");
  await c.announces("Unpinned");
  await spokeHas("all");
}

export async function snapshotsAndQuotas(c: Console) {
  await c.signIn("alice");
  await c.open("data/snapshots");
  await shows(c.card("Snapshots"), "There is no snapshot");
  await host("write", "first draft");
  await c.submit("Take a snapshot", "Take the snapshot", { Name: "monday" });
  await c.announces("Took the snapshot monday");
  await host("write", "a mistake");

  await c.follow("Files");
  await c.main.getByRole("button", { name: /^Versions of notes\.txt/ }).first().click();
  await shows(c.dialog, /In no snapshot yet[^]*9 B[^]*monday[^]*11 B/);
  await c.restore("Restore from monday");
  await c.announces("Restored to /notes.txt");
  assert.equal(await host("read"), "first draft");

  // The name of this file is that of the first, and a carriage return.
  await host("write", "second draft");
  await c.open("data/files");
  await c.main.getByRole("button", { name: /^Versions of notes\.txt/ }).last().click();
  await c.restore("Restore from monday");
  await eventually(async () => assert.equal(await host("read twin"), "first draft"));
  assert.equal(await host("read"), "second draft");

  await c.follow("Snapshots");
  await c.submit("Remove snapshot monday", "Remove");
  await eventually(async () => assert.doesNotMatch(await c.card("Snapshots").innerText(), /monday/));
  await shows(c.card("Snapshots"), /undo-restore[^]*undo-restore/);

  await c.follow("Quotas");
  await c.submit("Set a quota", "Save", { Directory: "/missing", Size: "1" });
  await shows(c.dialog.getByRole("alert"), "missing");
  await c.fill(c.dialog, { Directory: "/models" });
  await c.button("Save").click();
  await shows(c.row("/models"), "4.0 MiB of 1.0 GiB");
  await c.submit("Remove the quota of /models", "Remove");
  await shows(c.card("Quotas"), "There is no quota");
}

/** The page fetches and draws 100 entries at a time, however many there are. */
export async function largeDirectory(c: Console) {
  await c.signIn("alice");
  const listings: string[] = [];
  c.page.on("request", (request) => request.url().includes("/entries") && listings.push(request.url()));
  const names = () => c.card("Contents").locator(".entry").allInnerTexts();
  const startsAt = async (first: number, step: () => Promise<void>) => {
    const began = Date.now();
    await step();
    await eventually(async () => assert.deepEqual(await names(), Array.from({ length: 100 }, (_, i) => String(first + i).padStart(7, "0"))));
    await host("log", `the page from entry ${first} took ${Date.now() - began} ms`);
  };
  await startsAt(0, () => c.open("data/files?path=/many"));
  await startsAt(100, () => c.button("Next").click());
  await startsAt(0, () => c.button("Previous").click());
  const files = Number(await host("files"));
  await startsAt(files - 100, async () => {
    await c.page.getByLabel("Jump to a name").fill(String(files - 100).padStart(7, "0"));
    await c.button("Jump").click();
  });
  assert.ok(listings.length > 0 && listings.every((url) => url.includes("limit=100")));
  await shows(c.stat("Files"), files.toLocaleString("en-US"));
}

/** Names that look like markup or formulas stay text, on the page and in exported files. */
export async function hostileNames(c: Console) {
  const names = JSON.parse(await host("names")) as string[];
  const directory = `<img src=x onerror=alert(1)> #?&%41+"'`;
  await c.signIn("alice");
  await c.open("data/files?path=/odd");
  for (const name of names) await shows(c.card("Contents"), name);
  await shows(c.card("Contents"), "photo\\u202egpj.exe");
  await c.button("Versions of <script>alert(1)<script>").click();
  await shows(c.dialog, /Versions of main:\/odd\/<script>alert\(1\)<script>[^]*In no snapshot yet/);
  await c.button("Close").click();

  await c.follow(directory);
  await c.page.reload();
  await shows(c.card("Contents"), "inside");
  await c.submit(`Warm main:/odd/${directory} at oregon`, "Warm");
  await shows(c.row("oregon"), "Warmed");
  await c.submit("Go to a path", "Go", { Path: "/odd/<script>alert(1)</script>" }); // a directory, and one in it
  await shows(c.page.getByRole("navigation", { name: "Path" }), /<script>alert\(1\)<\s*script>/);
  await shows(c.card("Contents"), "deeper");
  assert.equal(await c.main.locator("script, img").count(), 0);
  await c.open("data/files?path=/missing");
  await shows(c.main, "There is no such directory");

  await c.follow("Audit");
  await c.fill(c.main, { Contains: "ONERROR" });
  await c.button("Search").click();
  await eventually(async () => assert.equal(await c.main.getByRole("row").count(), 2));
  await shows(c.row("warm.start"), /alice[^]*<img src=x onerror/);
  const [line, ...rest] = (await c.download("Export JSON lines")).split("\n");
  assert.equal((JSON.parse(line!) as { details: { path: string } }).details.path, `/odd/${directory}`);
  assert.deepEqual(rest, [""]);

  await c.fill(c.main, { Contains: "" });
  await c.button("Search").click();
  await c.button("Next").waitFor();
  await host("check CSV", await c.download("Export CSV"));
}

/** Turns the access audit on for a portal, and finds, searches and exports what is then done at a spoke. */
export async function accessAudit(c: Console) {
  await c.signIn("alice");
  await c.open("audit/access");
  await shows(c.main, "No portal records who uses its files");
  await c.open("setup/exports");
  await c.submit("Change main", "Save", { "Record who uses which path": true });
  await shows(c.row("main:/"), "Audited");

  await c.open("audit/access");
  const path = "/odd/<script>alert(1)<script>";
  await c.fill(c.main, { Path: path, Site: "oregon", Action: "read" });
  await eventually(async () => { // the spoke learns of the option, and sends its entries, in the background
    await host("read", path);
    await c.button("Search").click();
    await c.settled();
    assert.match((await c.row(path).allInnerTexts()).join(), /oregon[^]*read/);
  });
  const entries = (await c.download("Export JSON lines")).trim().split("\n").map((line) => JSON.parse(line) as AccessEntry);
  assert.ok(entries.some((e) => e.path === path) && entries.every((e) => e.action === "gap" || (e.path === path && e.site === "oregon")));
  assert.ok((await c.download("Export CSV")).includes(`"read","${path}"`));
}
