import assert from "node:assert/strict";
import { type Console, host, shows } from "../browser";

/** Labels the spokes, bars one that is away, and watches it confirm the purge when it is back. */
export async function residency(c: Console) {
  await c.signIn("alice");
  await c.follow("Residency");
  for (const [spoke, country] of [["frankfurt", "DE"], ["oregon", "us"]] as const) {
    await c.submit(`Set the labels of ${spoke}`, "Review", { Country: country });
    await shows(c.dialog, "No site gains or loses access");
    await c.button("Apply").click();
    await shows(c.row(spoke, c.card("Labels")), new RegExp(`\\b${country.toLowerCase()}\\b`));
  }

  const site = (name: string) => c.row(name, c.card("Sites"));
  await c.submit("Set the rule", "Review", { "Only these countries": "de, fr" });
  await shows(c.dialog, "oregon loses main");
  await c.button("Cancel").click();
  await host("read at oregon");

  await host("stop oregon");
  await c.submit("Set the rule", "Review", { "Only these countries": "de, fr" });
  await c.button("Apply and purge").click();
  await shows(c.card("Rule"), "The country must be de or fr.");
  await shows(site("oregon"), "Purge not confirmed");
  await shows(site("frankfurt"), "Allowed");
  await c.button("Write off the purge at oregon").waitFor();
  await host("start oregon");
  await shows(site("oregon"), "Purge confirmed");
  await host("check CSV", await c.download("Export CSV"));

  await c.submit("Remove the rule of main", "Remove");
  await shows(site("oregon"), "Allowed");

  await c.follow("Audit");
  await shows(c.main, /residency\.remove[^]*residency\.set[^]*residency\.preview[^]*residency\.preview/);
  assert.equal(await c.row("residency.set").count(), 1);
}
