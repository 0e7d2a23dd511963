import assert from "node:assert/strict";
import { type Console, password, shows } from "../browser";
import { places } from "../places";

/** A viewer is offered nothing that changes anything, and the hub refuses such a request from the viewer's session. */
export async function viewer(c: Console) {
  await c.signIn("victor");
  for (const place of places.filter((p) => p !== "account")) { // everybody manages their own credentials
    await c.open(place);
    const offered = await c.main.getByRole("button", { name: /^(?!Sort by )/ }).allInnerTexts();
    assert.deepEqual(offered.filter((text) => text !== "Mount" && text !== "Export CSV"), [], place);
    assert.equal(await c.main.getByRole("alert").count(), 0, place);
  }
  await c.open("audit");
  await shows(c.main, "Your roles do not allow this");
  await c.open("data/files");
  await shows(c.main, "needs the role operator");
  assert.deepEqual(c.refused, []);

  const status = await c.page.evaluate(async () => {
    const headers = { "Spokefs-CSRF": localStorage.getItem("spokefs.csrf") ?? "" };
    return (await fetch("/api/v1/portals/main", { method: "DELETE", headers })).status;
  });
  assert.equal(status, 403);
  await c.open("setup/exports");
  await shows(c.card("Portals"), "main:/");
  c.refused.length = 0;
}

/** Checks that every page loads without an error, and names neither the namespace main nor its spoke frankfurt. */
async function seesOnlyOwnPart(c: Console) {
  for (const place of places) {
    await c.open(place);
    assert.equal(await c.main.getByRole("alert").count(), 0, place);
    assert.doesNotMatch(await c.main.innerText(), /\bmain\b|frankfurt/, place);
  }
}

export async function scopedAdmin(c: Console) {
  await c.signIn("sam");
  await shows(c.page.getByRole("listitem", { name: "oregon" }), "Healthy");
  await seesOnlyOwnPart(c);
  await c.open("setup/exports");
  await c.submit("Create a portal", "Create", { Name: "results", Directory: "/results" });
  await shows(c.dialog, "spokefs mount results");
}

/** The hub's admin creates a tenant and its admin, who then starts from nothing. */
export async function tenant(c: Console) {
  await c.signIn("alice");
  await c.open("setup/tenants");
  await c.submit("Add a tenant", "Add", { Name: "acme" });
  await c.announces("acme");
  await c.follow("Users");
  await c.submit("Add a user", "Add", { Name: "tess", Password: password, Tenant: "acme", Role: "admin", "Applies to": "The whole tenant" });
  await shows(c.row("tess"), "admin of the tenant");
  await c.button("Sign out").click();

  await c.signIn("tess");
  await seesOnlyOwnPart(c);
  await c.open("setup/namespaces");
  await c.submit("Create a namespace", "Create", { Name: "vision" });
  await shows(c.card("Namespaces"), "vision");
  await c.open("data/files");
  await shows(c.card("Contents"), "This directory is empty");
  await c.open("setup/users");
  await c.submit("Add a user", "Add", { Name: "tom", Password: password, "Applies to": "The whole tenant" });
  await shows(c.row("tom"), /viewer of the tenant\s+set/);
  await seesOnlyOwnPart(c);
}
