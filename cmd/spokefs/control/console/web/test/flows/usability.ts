import assert from "node:assert/strict";
import type { Locator } from "playwright-core";
import { type Console, eventually, host, password, shows } from "../browser";
import { places } from "../places";

/** Signs in, creates a portal, removes it again, and restores from a snapshot without a mouse. */
export async function keyboard(c: Console) {
  const keys = c.page.keyboard;
  const focused = (element: Locator) => element.evaluate((e) => e === document.activeElement);
  const tabTo = async (element: Locator, key = "Tab") => {
    for (let presses = 0; !(await focused(element)); presses++) {
      assert.ok(presses < 60, `${key} does not reach ${String(element)}`);
      await keys.press(key);
    }
  };
  const activate = async (element: Locator, key?: string) => {
    await tabTo(element, key);
    await keys.press("Enter");
  };
  await c.page.goto(c.url);
  await tabTo(c.page.getByLabel("User"));
  await keys.type("alice");
  await keys.press("Tab");
  await keys.type(password + "\n");
  await activate(c.page.getByRole("link", { name: "Set-up" }));
  await eventually(async () => assert.ok(await focused(c.main)));
  await activate(c.button("Create a portal"));
  await c.dialog.waitFor();
  await keys.type("typed\n");
  await shows(c.dialog, "Mount typed");
  await keys.press("Escape");
  await c.dialog.waitFor({ state: "detached" });

  const remove = c.button("Remove portal typed");
  await activate(remove);
  await c.dialog.waitFor();
  await keys.press("Enter"); // on Cancel
  await c.dialog.waitFor({ state: "detached" });
  assert.ok(await focused(remove), "the focus did not return");
  await keys.press("Enter");
  await activate(c.button("Remove", c.dialog));
  await remove.waitFor({ state: "detached" });

  await activate(c.page.getByRole("link", { name: "Data", exact: true }), "Shift+Tab");
  await activate(c.page.getByRole("link", { name: "Snapshots", exact: true }));
  await activate(c.page.getByRole("link", { name: "Browse kept" }));
  await activate(c.button("Restore models"));
  await c.dialog.waitFor();
  await keys.type("models-old\n");
  await activate(c.button("Restore", c.dialog));
  await c.announces("Restored to /models-old");
}

/** No page is wider than a phone or a laptop, and the colors follow the system unless the user chooses. */
export async function widthsAndThemes(c: Console) {
  await c.signIn("alice");
  const pictures = await host("pictures");
  const brightness = () => c.page.evaluate(() => Number(/\d+/.exec(getComputedStyle(document.body).backgroundColor)));
  const fits = async (name: string) => {
    for (const [width, colorScheme] of [[360, "dark"], [1280, "light"]] as const) {
      await c.page.setViewportSize({ width, height: 800 });
      await c.page.emulateMedia({ colorScheme });
      await eventually(async () => {
        const tooWide = await c.page.locator("html, dialog, .table").evaluateAll((all) => all.filter((e) => e.scrollWidth > e.clientWidth).length);
        assert.equal(tooWide, 0, `${name} scrolls sideways at ${width} pixels`);
        assert.equal((await brightness()) < 128, colorScheme === "dark");
      });
      if (pictures) await c.page.screenshot({ path: `${pictures}/${name.replace(/\W+/g, "-")}-${width}.png`, fullPage: true });
    }
  };
  for (const place of [...places, "data/files?path=/odd", "setup/users?user=alice"]) {
    await c.open(place);
    await fits(place);
  }
  for (const [place, button] of [["setup/exports", "Mount main"], ["setup/users", "Add a user"],
    ["setup/spokes", "Add a spoke"]] as const) {
    await c.open(place);
    await c.button(button).click();
    await c.settled();
    await fits(button);
  }
  await c.button("Cancel").click();
  await c.page.getByLabel("Theme").selectOption("dark");
  await c.page.reload();
  await c.button("Sign out").waitFor();
  assert.ok((await brightness()) < 128);
}

/** The console says when it waits, when the hub is away, and when the session has ended. */
export async function outages(c: Console) {
  await c.signIn("alice");
  await shows(c.stat("Hub"), "Healthy");
  await host("pause hub");
  await c.follow("Savings");
  await shows(c.main, "Loading…");
  await host("resume hub");
  await c.follow("Fabric");
  await shows(c.stat("Hub"), "Healthy");

  await host("stop hub");
  await shows(c.page.getByRole("alert"), /The hub does not answer.*may be out of date/);
  await host("start hub");
  await c.page.getByRole("alert").waitFor({ state: "detached" });

  await host("end sessions");
  await shows(c.main, "Your session has ended");
}
