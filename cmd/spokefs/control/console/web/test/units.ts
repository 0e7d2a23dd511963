// Tests of the functions that need no browser.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { admitsLoopback } from "../src/lib/access";
import { connectionLines, listenAddress, parseAddress, shellWord } from "../src/lib/commands";
import { csv } from "../src/lib/csv";
import { edits } from "../src/lib/edits";
import { daysUpTo, totalsByDay } from "../src/lib/history";
import { sorted } from "../src/lib/rows";
import { beside, bytes, duration, joinPath, percent, relativeTo, sizeOf, sizeParts, unitPrice, visible } from "../src/lib/format";
import { inStricterPortal } from "../src/lib/portals";

void test("a shell gets each word as it was", () => {
  for (const word of ["plain", "", "a b", "it's", "$(echo x)", "`echo x`", "a\nb", "*", "~", "a;b", '"', "\\"]) {
    assert.equal(execFileSync("sh", ["-c", `printf '[%s]' ${shellWord(word)}`], { encoding: "utf8" }), `[${word}]`);
  }
});

void test("only a real address of a spoke gets into a command", () => {
  assert.deepEqual(parseAddress("https://[::]:9000"), { host: "", port: "9000" });
  assert.deepEqual(parseAddress("[fd00::1]:2049"), { host: "[fd00::1]", port: "2049" });
  for (const bad of ["", "host", "a b:1", "-oremount:1", "host:1,exec", "$(x):1", "host:1\n"]) assert.equal(parseAddress(bad), undefined, bad);
});

void test("an NFS mount names no version, unless the spoke has only version 3", () => {
  const portal = { name: "data", namespace: "data", path: "/", read_only: true, durable: "hub" };
  const mounts = (address: string, note: string, portmapper: boolean, read_only = false) => {
    const client = { portal: { ...portal, read_only }, host: "west", user: "a", dir: "/d", portmapper };
    return connectionLines({ protocol: "nfs", address, note }, client).map(([, text]) => text.replace("mkdir -p /d && mount -t nfs ", ""));
  };
  const both = "NFS v3, v4.1, v4.2 and MOUNT";
  assert.deepEqual(mounts(":2049", both, true), ["west:/data /d", "-o vers=3,proto=tcp west:/data /d"]);
  assert.equal(mounts(":99", both, false, true)[0], "-o port=99,ro west:/data /d");
  assert.deepEqual(mounts(":99", "NFS v3 and MOUNT", false), ["-o vers=3,proto=tcp,nolock,port=99,mountport=99 west:/data /d"]);
});

void test("no cell of a CSV file is a formula", () => {
  for (const text of ["=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r=1", " =1", "\u0001=1", "＝1", "'quoted"]) assert.equal(csv([[text]]), `\uFEFF"'${text}"\r\n`);
  assert.equal(csv([['a",=1', "b\nc", -1, undefined]]), '\uFEFF"a"",=1","b\nc",-1,\r\n');
});

void test("a form saves only what was edited", () => {
  type Settings = { audit?: boolean; uid?: number; gids?: number[]; protocols?: string[]; roles?: { role: string; namespace?: string }[] };
  const shown: Settings = { gids: [1, 2], protocols: ["s3", "nfs"], roles: [{ role: "admin" }] };
  const same = { audit: false, uid: undefined, gids: [1, 2], protocols: ["nfs", "s3"], roles: [{ role: "admin", namespace: undefined }] };
  assert.deepEqual(edits(shown, same), {});
  const other = { audit: true, uid: 0, gids: [2, 1], protocols: [], roles: [{ role: "admin", namespace: "main" }] };
  assert.deepEqual(edits(shown, other), other);
});

void test("a directory leads to the portal that has its umask or audit", () => {
  const portal = (name: string, path: string, more = {}) => ({ name, namespace: "data", path, durable: "hub", ...more });
  const [all, team] = [portal("data", "/"), portal("team", "/team", { umask: "007" })];
  const portals = [all, team, portal("plain", "/team/a")];
  assert.deepEqual(inStricterPortal({ portal: all, path: "/team/a" }, portals), { portal: team, path: "/a" });
  assert.equal(inStricterPortal({ portal: all, path: "/teams" }, portals), undefined);
  assert.equal(inStricterPortal({ portal: team, path: "/" }, portals), undefined);
});

void test("paths", () => {
  assert.equal(joinPath("/a/", "./b/../../..", " c"), "/ c");
  assert.deepEqual(["/a", "/a/b", "/ab", "/"].map((path) => relativeTo("/a", path)), ["/", "/b", undefined, undefined]);
  assert.equal(relativeTo("/", "/a"), "/a");
  assert.deepEqual(["c", "../c", "/c"].map((typed) => beside("/x/a/b", typed)), ["/x/a/c", "/x/c", "/c"]);
});

void test("figures and names", () => {
  assert.deepEqual([0, 999, 1536, 150 << 20, 2 ** 40].map(bytes), ["0 B", "999 B", "1.5 KiB", "150 MiB", "1.0 TiB"]);
  assert.deepEqual([percent(999, 1000), percent(0, 0)], ["99%", "–"]);
  assert.deepEqual([119e9, 120e9].map(duration), ["1 min 59 s", "2 min"]);
  assert.deepEqual([0.125, 2].map((price) => unitPrice(price, "USD")), ["$0.125", "$2.00"]);
  assert.equal(visible("a\nb\u202ec é"), "a\\u000ab\\u202ec é");
});

void test("lines for SMB fit the port and the kind of address", () => {
  const portal = { name: "data", namespace: "data", path: "/", durable: "hub" };
  const lines = (address: string, host: string) =>
    connectionLines({ protocol: "smb", address }, { portal, host, user: "a@b", dir: "/mnt/a b", portmapper: false })
      .map(([, text]) => text);
  assert.deepEqual(lines(":445", "[fd00::1]").slice(1), [
    String.raw`net use Z: \\fd00--1.ipv6-literal.net\data /user:a@b`,
    "open 'smb://a%40b@[fd00::1]/data'",
    "smbclient //fd00::1/data -U a@b",
  ]);
  assert.deepEqual(lines(":4450", "west").slice(0, 2), [
    "mkdir -p '/mnt/a b' && mount -t cifs //west/data '/mnt/a b' -o user=a@b,vers=3.1.1,iocharset=utf8,port=4450",
    "open smb://a%40b@west:4450/data",
  ]);
});

void test("rows without a value come last in both directions", () => {
  const order = (descending: boolean) => sorted([undefined, 10, 9], (n) => n, descending);
  assert.deepEqual([order(false), order(true)], [[9, 10, undefined], [10, 9, undefined]]);
});

void test("a day without a sample is a gap, not zero", () => {
  assert.equal(daysUpTo("2026-03-01")[0], "2026-01-31");
  const series = (bytes: number) => ({ name: "data", bytes_before: 0, days: [{ day: "2026-03-01", bytes, files: 1 }] });
  assert.deepEqual(totalsByDay("2026-03-01", [series(1), series(2)], []).slice(-2).map((d) => d.bytes), [null, 3]);
});

void test("a size reopens as it was typed", () => {
  for (const [number, unit] of [["0.1", "GiB"], ["1.5", "TiB"], ["500", "MiB"], ["1000001", "B"]] as const) {
    assert.deepEqual(sizeParts(sizeOf(Number(number), unit)), { number, unit });
  }
});

void test("a join command gets only addresses to listen on", () => {
  assert.deepEqual(["", "2049", ":2049", "[::1]:9000"].map(listenAddress), ["", ":2049", ":2049", "[::1]:9000"]);
  for (const bad of ["host", "0", "70000", "http://host:9000"]) assert.throws(() => listenAddress(bad), /neither a port/, bad);
});

void test("a portal with a list of NFS clients admits loopback only if the list does", () => {
  const admits = (host: string, ...clients: string[]) => admitsLoopback({ name: "a", namespace: "a", path: "/", durable: "hub", clients }, host);
  const networks = ["10.0.0.0/8", "127.0.0.0/8", "127.0.0.2/32", "0.0.0.0/0", "::/0"];
  assert.deepEqual(networks.map((n) => admits("127.0.0.1", n)), [false, true, false, true, false]);
  assert.deepEqual(["::1/128", "0.0.0.0/0"].map((n) => admits("[::1]", n)), [true, false]);
});
