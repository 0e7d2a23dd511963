import assert from "node:assert/strict";
import { bytes, duration, sentence } from "../../src/lib/format";
import type { TrainingJob } from "../../src/lib/types";
import { type Console, eventually, host, shows } from "../browser";

export async function fabric(c: Console) {
  await c.signIn("alice");
  const site = (name: string) => c.page.getByRole("listitem", { name });
  await shows(c.stat("Hub"), "Healthy");
  await shows(site("frankfurt"), "Healthy");
  await shows(c.row("main", c.card("Space in the bucket")), /\d [KM]iB/);
  await eventually(async () => { // the link has a delay of 30 ms, and a busy machine can only add to it
    const [, number, unit] = /([\d.]+) (m?s) round trip/.exec(await site("oregon").innerText()) ?? [];
    assert.ok(unit === "s" || Number(number) >= 30, `the round trip is ${number} ${unit}`);
  });

  await shows(site("oregon"), /B\/s down/);
  await eventually(async () => {
    await host("traffic");
    assert.equal(await site("oregon").locator(".outbound").count(), 1, "the link shows no traffic");
  });
  await c.page.getByRole("img", { name: "WAN throughput over time" }).locator("canvas").waitFor();

  await host("stop", "frankfurt");
  await shows(site("frankfurt"), "Down");
  await shows(c.card("Problems to fix"), /frankfurt[^]*Check that the node runs and can reach the hub/);
  await c.follow("Savings");
  await shows(c.main, /frankfurt\S* is not counted/);
}

export async function jobsAndSavings(c: Console) {
  await c.signIn("alice");
  await host("train");
  await c.follow("Jobs");
  await c.follow("main:/train");
  await c.page.getByRole("img", { name: "Hit ratio by epoch" }).locator("canvas").waitFor();
  await c.page.getByText("The epochs in figures").click();
  await eventually(async () => { // the spoke counts in the background
    const job = JSON.parse(await host("job")) as TrainingJob;
    const text = (await c.main.innerText()).replace(/\s+/g, " ");
    const expected = [
      `Waited for data ${duration(job.waited_ns)}`,
      `Recognized: ${job.pattern}`,
      "Slowest part: the",
      ...(job.advice ?? []).map(sentence),
      ...(job.models ?? []).map((m) => [m.name, ...[m.fetched_bytes, m.used_bytes, m.late_bytes, m.wasted_bytes].map(bytes)].join(" ")),
      ...job.epochs!.map((e) => `${e.number} ${e.opens} ${Math.floor((100 * e.hits) / e.opens)}%`),
    ];
    assert.deepEqual(expected.filter((part) => !text.includes(part)), []);
  });

  await c.follow("Savings");
  const read = Number(await host("bytes read"));
  await shows(c.stat("Read by clients"), bytes(read));
  await shows(c.card("Reads, by cause"), /Saved by the cache\s+−[\d.]+ MiB/);
  await shows(c.stat("Egress cost"), "no price is set");
  await c.submit("Set the egress price", "Save", { "Price per GiB": "1024", Currency: "eur" }); // one euro per MiB
  await shows(c.stat("Egress cost"), "at €1,024.00 per GiB");
  const [, cost, sent] = /€([\d.]+)\n[^]*?Sent over the WAN\s+([\d.]+) MiB/.exec(await c.main.innerText()) ?? [];
  assert.ok(Math.abs(Number(cost) - Number(sent)) < 0.06, `${sent} MiB cost €${cost}`);
  assert.match(await c.download("Export CSV"), new RegExp(`"oregon/\\w+","download",${read},`));
}

/** Takes the pictures of the README. */
export async function screenshots(c: Console) {
  const dir = await host("directory");
  await c.page.setViewportSize({ width: 1280, height: 870 });
  await c.signIn("alice");
  await c.page.getByRole("img", { name: "WAN throughput over time" }).waitFor();
  await host("train");
  await host("await epoch", "2");
  await c.page.screenshot({ path: `${dir}/console-fabric.png` });
  await host("await epoch", "6");
  await c.page.emulateMedia({ colorScheme: "dark" });
  await c.open("jobs");
  await c.follow("main:/datasets/images");
  await shows(c.main, "main:/datasets/images at oregon");
  await c.page.screenshot({ path: `${dir}/console-jobs.png` });
}

export async function nfsClients(c: Console) {
  await c.signIn("alice");
  await c.follow("NFS clients");
  await c.main.getByRole("row", { name: /127\.0\.0\.1 .* frankfurt 4\.1 .* 1 1 End/ }).waitFor();
  await c.submit("End client 127.0.0.1", "End");
  await c.main.getByText("No spoke has an NFS client").waitFor();
}
