// Runs one flow in headless Chromium. The arguments are the browser's path, the console's address and the flow's name.
import assert from "node:assert/strict";
import { chromium } from "playwright-core";
import { Console, hung } from "./browser";
import * as access from "./flows/access";
import * as changes from "./flows/changes";
import * as daily from "./flows/daily";
import * as data from "./flows/data";
import * as deadEnds from "./flows/dead-ends";
import * as health from "./flows/health";
import * as monitor from "./flows/monitor";
import * as oidc from "./flows/oidc";
import * as people from "./flows/people";
import * as residency from "./flows/residency";
import * as restores from "./flows/restores";
import * as setup from "./flows/setup";
import * as usability from "./flows/usability";

const flows: Record<string, (c: Console) => Promise<void>> = {
  ...access, ...changes, ...daily, ...data, ...deadEnds, ...health, ...monitor, ...oidc, ...people, ...residency, ...restores, ...setup,
  ...usability,
};

async function run(executablePath = "", url = "", name = "") {
  const browser = await chromium.launch({ executablePath, timeout: hung, args: ["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"] });
  try {
    const context = await browser.newContext({
      ignoreHTTPSErrors: true, // as a user who has accepted the hub's own certificate
      permissions: ["clipboard-read", "clipboard-write"],
      viewport: { width: 1280, height: 800 },
      reducedMotion: "reduce",
      deviceScaleFactor: name === "screenshots" ? 1.5 : 1,
    });
    context.setDefaultTimeout(hung);
    const c = new Console(await context.newPage(), url);
    await flows[name]!(c).catch(async (error) => {
      console.error(`At ${c.page.url()} the page says:\n${await c.page.locator("body").innerText()}\n`, c.faults);
      throw error;
    });
    assert.deepEqual(c.faults, []);
    assert.deepEqual(c.refused, [], "the console made requests that the user's roles do not allow");
  } finally {
    await browser.close();
  }
}

run(...process.argv.slice(2)).then(
  () => process.exit(0),
  (error) => {
    console.error(error);
    process.exit(1);
  },
);
