import assert from "node:assert/strict";
import { type Console, eventually, host, shows } from "../browser";

/** A viewer of one namespace sees a hung site and a dead one, and neither keeps a page from the other sites. */
export async function sitesThatFail(c: Console) {
  c.page.on("request", (r) => r.url().endsWith("/api/v1/fabric") && c.faults.push("a page has waited for every node"));
  await c.signIn("sam");
  const site = (name: string) => c.page.getByRole("listitem", { name });
  await shows(site("west"), "Healthy");

  // This request never ends, so a page that waited for it would never appear.
  await c.page.route("**/spokes/west/prefetch?*", () => undefined);
  await c.follow("Jobs");
  await shows(c.card("All jobs"), "east");
  await shows(c.main, "west: It does not answer");
  await c.page.unrouteAll();

  await c.follow("Fabric");
  await host("pause", "west");
  await shows(site("west"), "Down");
  await shows(c.card("Problems to fix"), /west\S*: node unreachable/);
  await c.follow("Jobs");
  await shows(c.card("All jobs"), "east");
  await eventually(async () => assert.equal(await c.main.getByRole("note").locator("p").filter({ hasText: "west" }).count(), 1));
  await c.follow("Fabric");
  await host("resume", "west");
  await shows(site("west"), "Healthy");

  await host("kill", "west");
  await shows(c.stat("Problems"), "0 critical");
  await shows(site("west"), "Down");
  await shows(site("east"), "Healthy");
  await c.follow("Jobs");
  await shows(c.main, /The jobs of west\S* are missing/);
}

export async function snapshotWithoutASite(c: Console) {
  await c.signIn("alice");
  await c.open("data/snapshots");
  await host("write and pause");
  await c.submit("Take a snapshot", "Take the snapshot", { Name: "partial" });
  await c.warns(/The snapshot lacks what these nodes have not published: "west\//);
}

export async function bucketThatHangs(c: Console) {
  await c.signIn("alice");
  await shows(c.stat("Hub"), /Bucket[^]*Healthy/);
  await host("hang");
  await shows(c.stat("Hub"), /Bucket[^]*Failing/);
  const problems = c.card("Problems to fix");
  await shows(problems, /the bucket is failing[^]*Check the store[^]*Details/);
  assert.equal(await problems.getByRole("listitem").count(), 1);
  assert.doesNotMatch(await problems.innerText(), /requests have waited|operation error/);
  await problems.getByText("Details").click();
  await shows(problems, "requests have waited");
  await c.picture("bucket");

  // This ends two sessions, the link's and the browser's, and the bucket can record neither.
  await c.page.goto(await host("link", "sam"));
  await shows(c.page.locator(".account"), "sam");
  await c.signOut();

  await c.signIn("sam");
  await shows(c.stat("Hub"), /Bucket[^]*Failing/);
  await host("resume");
  await shows(c.stat("Problems"), "nothing needs attention");
}

export async function threeHubNodes(c: Console) {
  await c.signIn("alice");
  await shows(c.stat("Hub nodes up"), "3 of 3");
  await host("kill", "hub-3");
  await shows(c.card("Problems to fix"), "hub node hub-3 is down");
  await c.open("data/snapshots");
  await c.submit("Take a snapshot", "Take the snapshot", { Name: "without-one" });
  await c.announces("Took the snapshot");

  await c.follow("Fabric");
  await host("kill", "hub-2");
  await shows(c.card("Problems to fix"), "no leader");
  await eventually(async () => assert.equal(await c.card("Problems to fix").getByRole("listitem").count(), 1));
  await shows(c.stat("Hub nodes up"), "1 of 3");
  await host("start", "hub-2");
  await host("start", "hub-3");
  await shows(c.stat("Problems"), "nothing needs attention");
}
