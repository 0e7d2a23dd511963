// What the flows share: a browser that is watched for misbehavior, and a line to the Go test in e2e/operating/console that runs them.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { CDPSession, Locator, Page } from "playwright-core";

/** A wait that takes this long is a hang, however slow the machine. */
export const hung = 120_000;

export const password = "correct horse battery";

const replies = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

/** Has the Go test do something in the fabric, and returns its answer. */
export async function host(action: string, argument = ""): Promise<string> {
  console.log(JSON.stringify({ action, argument }));
  return JSON.parse((await replies.next()).value as string) as string;
}

/** Makes a request as another admin, and returns the answer's text. */
export const other = (request: string, body?: object | string) =>
  host("request", body === undefined ? request : `${request} ${typeof body === "string" ? body : JSON.stringify(body)}`);

/** Repeats check until it stops throwing. */
export async function eventually(check: () => Promise<void>) {
  for (const deadline = Date.now() + hung; ; await sleep(100)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

/** Waits until an element's text matches. */
export const shows = (element: Locator, text: string | RegExp) =>
  eventually(async () => {
    const shown = (await element.allInnerTexts()).join("\n");
    assert.ok(typeof text === "string" ? shown.includes(text) : text.test(shown), `${String(element)} lacks ${String(text)}:\n${shown}`);
  });

/** The console, as a user finds things in it: by their roles and names. */
export class Console {
  /** Everything that no flow may cause. */
  readonly faults: string[] = [];
  /** The requests that the hub has refused with 403. */
  readonly refused: string[] = [];
  /** The beginnings of addresses that a flow may visit beside the console's. */
  readonly otherAddresses: string[] = [];
  readonly dialog: Locator;
  readonly main: Locator;
  private network?: CDPSession;

  constructor(readonly page: Page, readonly url: string) {
    this.dialog = page.getByRole("dialog");
    this.main = page.getByRole("main");
    page.on("pageerror", (error) => this.faults.push(`uncaught: ${error.stack}`));
    page.on("dialog", (dialog) => {
      this.faults.push(`a script ran: ${dialog.message()}`);
      void dialog.dismiss();
    });
    page.on("console", (message) => {
      if (message.type() === "error" && !message.text().startsWith("Failed to load resource")) this.faults.push(message.text()); // such as a violation of the CSP
    });
    page.on("request", (request) => {
      const allowed = [`${url}/api/v1/`, `${url}/console/`, `blob:${new URL(url).origin}/`, ...this.otherAddresses]
        .some((prefix) => request.url().startsWith(prefix));
      if (!allowed && request.url().split("#")[0] !== `${url}/`) this.faults.push(`a request for ${request.url()}`);
    });
    page.on("response", (response) => response.status() === 403 && this.refused.push(response.url()));
  }

  button = (name: string, within: Page | Locator = this.page) => within.getByRole("button", { name, exact: true });
  card = (name: string) => this.page.getByRole("region", { name, exact: true });
  stat = (name: string) => this.page.getByRole("group", { name, exact: true });
  row = (text: string, within: Locator = this.main) => within.getByRole("row").filter({ hasText: text });
  follow = (name: string) => this.page.getByRole("link", { name, exact: true }).click();
  announces = (text: string | RegExp) => shows(this.page.locator(".toasts"), text);
  warns = (text: string | RegExp) => shows(this.page.getByRole("log", { name: "Warnings" }), text);
  refuses = (text: string | RegExp) => shows(this.dialog.getByRole("alert"), text);

  async signIn(user: string, withPassword = password) {
    if (!this.page.url().startsWith(this.url)) await this.page.goto(this.url);
    await this.fill(this.main, { User: user, Password: withPassword });
    await this.button("Sign in").click();
    if (withPassword === password) await this.button("Sign out").waitFor();
  }

  async signOut() {
    await this.button("Sign out").click();
    await this.button("Sign in").waitFor();
  }

  /** Saves a picture of the page, if the test was asked for pictures. */
  async picture(name: string) {
    const dir = await host("pictures");
    if (dir) await this.page.screenshot({ path: `${dir}/flow-${name}.png`, fullPage: true });
  }

  /** Goes to a place, and waits until all of it has its data. */
  async open(place: string) {
    await this.page.evaluate((hash) => location.hash === hash || new Promise((drawn) => {
      addEventListener("hashchange", () => setTimeout(drawn), { once: true });
      location.hash = hash;
    }), `#/${place}`);
    await this.settled();
  }

  async settled() {
    await eventually(async () => assert.equal(await this.page.getByText("Loading…").count(), 0));
  }

  async fill(form: Locator, fields: Record<string, string | boolean>) {
    for (const [label, value] of Object.entries(fields)) {
      const field = form.getByLabel(label, { exact: true });
      if (typeof value === "boolean") await field.setChecked(value);
      else if ((await field.evaluate((e) => e.tagName)) === "SELECT") await field.selectOption(value);
      else await field.fill(value);
    }
  }

  /** Opens a dialog with one button, fills it in, and submits it with another. */
  async submit(opener: string, submit: string, fields: Record<string, string | boolean> = {}) {
    await this.button(opener).click();
    await this.fill(this.dialog, fields);
    await this.button(submit, this.dialog).click();
  }

  /** Opens a dialog for a restore, and confirms its preview. */
  async restore(opener: string, fields: Record<string, string> = {}) {
    await this.submit(opener, "Review", fields);
    await this.button("Restore", this.dialog).click();
  }

  /** Limits the browser's uploads to so many bytes per second, or with -1 lifts the limit. */
  async limitUploads(uploadThroughput: number) {
    this.network ??= await this.page.context().newCDPSession(this.page);
    await this.network.send("Network.emulateNetworkConditions", { offline: false, latency: 0, downloadThroughput: -1, uploadThroughput });
  }

  /** Presses a Copy button, and returns what is then on the clipboard. */
  async copy(label: string): Promise<string> {
    const block = this.dialog.getByRole("figure").filter({ hasText: label });
    await block.getByRole("button").click();
    await shows(block, "Copied");
    return this.page.evaluate(() => navigator.clipboard.readText());
  }

  /** Presses a button, and returns the file that the browser saves. */
  async save(button: string) {
    const [file] = await Promise.all([this.page.waitForEvent("download"), this.button(button).click()]);
    return { name: file.suggestedFilename(), content: await readFile(await file.path()) };
  }

  download = async (button: string) => (await this.save(button)).content.toString();

  async upload(files: Record<string, string | Buffer>, replace = false) {
    await this.button("Upload files").click();
    const chosen = Object.entries(files).map(([name, content]) => ({ name, mimeType: "text/html", buffer: Buffer.from(content) }));
    await this.dialog.getByLabel("Files", { exact: true }).setInputFiles(chosen);
    await this.fill(this.dialog, { "Replace files of the same name": replace });
    await this.button("Upload", this.dialog).click();
  }
}
