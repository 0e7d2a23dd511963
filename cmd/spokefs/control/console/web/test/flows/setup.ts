import assert from "node:assert/strict";
import { type Console, host, password, shows } from "../browser";

/** Somebody who has just run 'spokefs up' follows its link, and uses every line that the console offers. */
export async function newUser(c: Console) {
  const link = await host("link");
  await c.page.goto(link);
  await shows(c.page.getByRole("listitem", { name: "up-spoke" }), "Healthy");
  assert.equal(c.page.url(), `${c.url}/#/fabric`, "the link's code stays in the address bar");

  await c.follow("Mount a portal");
  await shows(c.page.getByRole("list", { name: "First steps" }), /Done\s*Add a spoke[^]*Step 3/);
  await c.submit("Create a portal", "Create", { Name: "main" });
  await shows(c.dialog, "exists already");
  await c.fill(c.dialog, { Name: "team", Directory: "/teams/vision" });
  await c.button("Create", c.dialog).click();
  await host("mount NFS", await c.copy("NFS"));
  await c.fill(c.dialog, { "Mount point": await host("directory", "it's a $dir") });
  await host("mount FUSE", await c.copy("FUSE"));
  const listBucket = await c.copy("S3");
  await c.dialog.getByText("Kubernetes", { exact: true }).click();
  await host("check volume", await c.copy("PersistentVolume"));
  await c.button("Close").click();

  await c.follow("S3 keys");
  await c.submit("Create an S3 key", "Create", { Bucket: "team" });
  await host("list bucket", `${await c.copy("Credentials")}\n${listBucket}`);
  await c.button("Close").click();

  await c.follow("Spokes");
  await c.submit("Add a spoke", "Create the join command", { Name: "lab", "Portal to mount": "team", "Mount point": await host("directory", "lab") });
  await shows(c.dialog, "Waiting for the node");
  await host("join", await c.copy("Join command"));
  await shows(c.dialog, "The node has joined.");
  await c.button("Close").click();

  await c.follow("Users");
  await c.submit("Add a user", "Add", { Name: "dana@example.com", Password: password, Role: "operator", "Applies to": "The whole hub" });
  await shows(c.row("dana@example.com"), "operator of the hub");
  await c.button("Sign out").click();
  await c.button("Sign in").waitFor();
  assert.deepEqual(await c.page.context().cookies(), []);

  await c.page.goto(link);
  await shows(c.main, "The link was used before");
  await c.signIn("dana@example.com", "not the password");
  await shows(c.page.getByRole("alert"), "wrong user name or password");
  await c.signIn("dana@example.com");
}

/** A hub without anything says so on every page, and leads to the first steps. */
export async function emptyHub(c: Console) {
  await c.page.goto(await host("link"));
  await shows(c.card("Topology"), "No spoke is connected");
  for (const [page, text] of [["Jobs", "No job has read anything yet"], ["Savings", "No spoke is connected"], ["Data", "There is no namespace yet"], ["Set-up", "There is no portal yet"]] as const) {
    await c.follow(page);
    await shows(c.main, text);
  }
  await c.follow("Create a namespace");
  await c.submit("Create a namespace", "Create", { Name: "first" });
  await shows(c.page.getByRole("list", { name: "First steps" }), /Done\s*Create a namespace/);
  await c.follow("first");
  await shows(c.card("Contents"), "This directory is empty");
  await c.warns("keeps hourly snapshots for a day");
}
