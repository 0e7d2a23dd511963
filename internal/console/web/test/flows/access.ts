import assert from "node:assert/strict";
import { type Console, host, shows } from "../browser";
import { places } from "../places";

/** A viewer is offered nothing that changes anything, and the hub refuses such a request from the viewer's session. */
export async function viewer(c: Console) {
  await c.signIn("victor");
  for (const place of places) {
    await c.open(place);
    const offered = await c.main.getByRole("button").allInnerTexts();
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
  await shows(c.card("Exports"), "main:/");
  c.refused.length = 0;
}

/** Somebody with a role in one namespace gets every page without an error, and sees nothing of the others. */
export async function scopedAdmin(c: Console) {
  await c.signIn(await host("user"));
  for (const place of places) {
    await c.open(place);
    assert.equal(await c.main.getByRole("alert").count(), 0, place);
    assert.doesNotMatch(await c.main.innerText(), /\bmain\b|frankfurt/, place);
  }
  await c.open("fabric");
  await shows(c.page.getByRole("listitem", { name: "oregon" }), "Healthy");
  await c.open("setup/exports");
  const name = `${await host("user")}-results`;
  await c.submit("Create an export", "Create", { Name: name, Directory: "/results" });
  await shows(c.dialog, `spokefs mount ${name}`);
}
