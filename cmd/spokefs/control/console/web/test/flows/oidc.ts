import assert from "node:assert/strict";
import { type Console, host, shows } from "../browser";

async function signInAs(c: Console, name: string) {
  await c.page.context().clearCookies(); // so that the provider asks again
  await c.button("Use single sign-on").click();
  await c.page.getByLabel("Name at the provider").fill(name);
  await c.page.keyboard.press("Enter");
}

async function visit(c: Console, hash = "") {
  c.otherAddresses.push(`${await host("provider")}/`, `${c.url}/?`);
  await c.page.goto(`${c.url}/${hash}`);
}

/** People sign in at a provider, through a proxy that serves the console under a path. */
export async function singleSignOn(c: Console) {
  await visit(c, "#/data/files");
  let answer = "";
  c.page.on("request", (request) => request.url().startsWith(`${c.url}/?code=`) && (answer = request.url()));
  await c.button("Use single sign-on").waitFor();
  await c.picture("sign-in");
  await signInAs(c, "olga");
  await shows(c.card("Contents"), "This directory is empty");
  assert.equal(c.page.url(), `${c.url}/#/data/files`);
  await c.upload({ proxied: "through the proxy" });
  assert.equal((await c.save("Download proxied")).content.toString(), "through the proxy");

  await c.page.goto("about:blank"); // or a request of the open page might learn of the end first
  await host("disable", "olga");
  await c.page.goto(`${c.url}/#/data/files`);
  await shows(c.main, "Your session has ended");
  await c.page.goto(answer);
  await shows(c.main, "This sign-in was not started in this browser");
  for (const [name, refusal] of [
    ["olga", "is disabled, or"],
    ["stranger", "neither a user nor in a group"],
    ["unverified", "has not verified"],
    ["", "has refused the sign-in: <b>no</b> name"],
  ] as const) {
    await signInAs(c, name);
    await shows(c.main, refusal);
  }

  await signInAs(c, "gina");
  await c.follow("Account");
  await shows(c.main, "You are oidc:gina@example.org. Your roles: operator of the hub.");
  await host("withdraw roles", "storage");
  await c.page.reload();
  await shows(c.main, "Your roles: none.");
  await c.signOut();

  await signInAs(c, "tara");
  await c.follow("Set-up");
  await shows(c.card("Portals"), "vision");
  assert.doesNotMatch(await c.main.innerText(), /\bmain\b/);
}

/** The console has a client of its own, whose secret is at first wrong. */
export async function confidentialClient(c: Console) {
  await c.page.addInitScript("sessionStorage.clear()"); // a sign-in must outlast the tab's own storage
  await visit(c);
  await signInAs(c, "tara");
  await shows(c.main, "invalid_client");
  await host("correct the secret");
  await signInAs(c, "tara");
  await c.button("Sign out").waitFor();
}
