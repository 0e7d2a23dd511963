import assert from "node:assert/strict";
import { type Console, host, other, shows } from "../browser";

export async function changes(c: Console) {
  await c.signIn("alice");
  await teamFolder(c);
  await dialogsKeepWhatOthersChange(c);
  await keysFollowTheirOwner(c);

  await c.open("setup/exports");
  await c.button("Mount main").click();
  await shows(c.dialog.getByLabel("Site"), ` on ${await host("add a node")}`);
  await c.button("Close").click();
  await signOutInAnOutage(c);
}

async function teamFolder(c: Console) {
  await c.open("setup/exports");
  await c.submit("Create a portal", "Create", { Name: "crew", Directory: "/crew", "NFS clients": "10.1.2.3 gpu-1" });
  await shows(c.dialog.getByRole("alert"), '"gpu-1" is not a network: use IP addresses');
  assert.doesNotMatch(await other("GET /portals/main/entries"), /crew/);
  for (const [Directory, team, problem] of [["/plain", "", "not a directory"], ["/", "2000", "needs a new directory"]] as const) {
    await c.fill(c.dialog, { Directory, "NFS clients": "", "Team's group ID": team });
    await c.button("Create", c.dialog).click();
    await shows(c.dialog.getByRole("alert"), problem);
  }
  await c.fill(c.dialog, { Directory: "/crew" });
  await c.picture("team");
  await c.button("Create", c.dialog).click();
  await c.button("Close").click();
  await c.open("data/files?export=crew");
  await c.upload({ plan: "text" });
  await shows(c.row("plan"), /0:2000\s+0660/);
  await c.submit("New directory", "Create", { Name: "drafts" });
  await c.button("Access to drafts").waitFor();
  await c.picture("team-files");
  await c.submit("Remove directory drafts", "Remove");
  await c.announces("Removed drafts");
  assert.doesNotMatch(await other("GET /portals/crew/entries"), /drafts/);
  await c.open("data/files?export=main");
  await c.button("Remove directory crew").click();
  await shows(c.dialog, "These portals stop working: crew.");
}

interface Overlap {
  place: string;
  opener: string;
  /** What another admin puts while the dialog is open. */
  meanwhile: [path: string, body: object];
  typed: Record<string, string | boolean>;
  buttons?: string[];
  /** A resource, and the signs of both changes in it. */
  result: [path: string, ...parts: string[]];
}

const overlaps: Overlap[] = [
  { place: "setup/exports", opener: "Change crew", typed: { Umask: "002", "Delegate files to NFS 4 caches (not for databases)": true },
    meanwhile: ["/portals/crew", { namespace: "main", path: "/crew", umask: "007", audit: true }],
    result: ["/portals/crew", '"audit":true', '"umask":"002"', '"delegations":true'] },
  { place: "setup/groups", opener: "Change group crew", typed: { "OIDC group": "Crew" },
    meanwhile: ["/groups/crew", { roles: [{ role: "viewer" }] }],
    result: ["/groups/crew", '"viewer"', '"Crew"'] },
  { place: "setup/spokes", opener: "Change main at depot", typed: { Size: "1" },
    meanwhile: ["/spokes/depot/grants/main", { read_only: true }],
    result: ["/spokes/depot", '"read_only":true', "1073741824"] },
  { place: "data/quotas", opener: "Change the quota of /crew", typed: { Size: "1" },
    meanwhile: ["/namespaces/main/quota?path=/crew", { inodes: 77 }],
    result: ["/namespaces/main/quotas", '"inodes":77', "1073741824"] },
  { place: "data/files?export=crew", opener: "Access to plan", typed: { "User ID": "1001" },
    meanwhile: ["/portals/crew/access?path=/plan", { uid: 0, gid: 2000, mode: "600" }],
    result: ["/portals/crew/entries", '"0600"', '"uid":1001'] },
  { place: "residency", opener: "Set the labels of depot", typed: { Region: "north" }, buttons: ["Review", "Apply"],
    meanwhile: ["/spokes/depot/labels", { country: "se" }],
    result: ["/spokes/depot", '"se"', '"north"'] },
  { place: "residency?namespace=unshared", opener: "Set the rule", typed: { "Only these regions": "south" }, buttons: ["Review", "Apply"],
    meanwhile: ["/namespaces/unshared/residency", { allow: { country: ["it"] } }],
    result: ["/namespaces/unshared/residency", '"it"', '"south"'] },
];

async function dialogsKeepWhatOthersChange(c: Console) {
  await other("PUT /groups/crew", { roles: [{ role: "admin" }] });
  await other("PUT /spokes/depot/grants/main", {});
  await other("PUT /namespaces/main/quota?path=/crew", { inodes: 50 });
  await other("PUT /namespaces/unshared");
  for (const { place, opener, meanwhile, typed, buttons = ["Save"], result: [path, ...parts] } of overlaps) {
    await c.open(place);
    await c.button(opener).click();
    await c.fill(c.dialog, typed);
    await other(`PUT ${meanwhile[0]}`, meanwhile[1]);
    for (const name of buttons) await c.button(name, c.dialog).click();
    await c.dialog.waitFor({ state: "detached" });
    const saved = await other(`GET ${path}`);
    for (const part of parts) assert.ok(saved.includes(part), `${opener}: ${saved} lacks ${part}`);
  }
}

async function keysFollowTheirOwner(c: Console) {
  await c.open("setup/users");
  await c.submit("Add a user", "Add", { Name: "hana", "Applies to": "main", "User ID": "1700", "Home directory": "crew:/hana/" });
  await c.follow("hana");
  await shows(c.card("hana"), "/crew/hana");
  await other("POST /keys", { owner: "hana" });
  await c.submit("Disable user hana", "Disable");
  await c.announces("Disabled the user hana");
  await c.open("setup/keys");
  await shows(c.row("hana"), "Owner has no access");
}

async function signOutInAnOutage(c: Console) {
  await c.page.route("**/api/v1/**", (route) => route.fulfill({ status: 502, body: "the proxy's page" }));
  await shows(c.main, "The hub does not answer");
  await c.signOut();
  await shows(c.main, "The hub did not confirm it");
  await c.page.unrouteAll({ behavior: "wait" });
  await c.page.reload();
  await c.button("Sign in").waitFor();
}
