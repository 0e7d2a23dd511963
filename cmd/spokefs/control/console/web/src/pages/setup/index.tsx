import type { ComponentType } from "preact";
import { list } from "../../lib/api";
import { useQuery } from "../../lib/query";
import { href, route } from "../../lib/router";
import { type Me, useMe } from "../../lib/session";
import type { Namespace, Portal, Spoke } from "../../lib/types";
import { Badge, Load, PageHeader, Tabs } from "../../ui/layout";
import { Portals } from "./portals";
import { Groups } from "./groups";
import type { Inventory } from "./inventory";
import { Keys } from "./keys";
import { Namespaces } from "./namespaces";
import { Spokes } from "./spokes";
import { Tenants } from "./tenants";
import { Users } from "./users";

const sections: { id: string; title: string; Section: ComponentType<Inventory>; shown?: (me: Me) => boolean }[] = [
  { id: "exports", title: "Portals", Section: Portals },
  { id: "spokes", title: "Spokes", Section: Spokes },
  { id: "namespaces", title: "Namespaces", Section: Namespaces },
  { id: "users", title: "Users", Section: Users, shown: (me) => me.canInTenant("admin") },
  { id: "groups", title: "Groups", Section: Groups, shown: (me) => me.canInTenant("admin") },
  { id: "keys", title: "S3 keys", Section: Keys, shown: (me) => me.canInTenant("viewer") },
  { id: "tenants", title: "Tenants", Section: Tenants, shown: (me) => me.canInTenant("viewer") },
];

async function loadInventory(): Promise<Inventory> {
  const [namespaces, portals, spokes] = await Promise.all([list<Namespace>("/namespaces"), list<Portal>("/portals"), list<Spoke>("/spokes")]);
  return { namespaces, portals, spokes };
}

export function SetupPage() {
  const me = useMe();
  const inventory = useQuery([], loadInventory, 3000);
  const shown = sections.filter((s) => s.shown?.(me) ?? true);
  const { tab } = route.use();
  const { id, Section } = shown.find((s) => s.id === tab) ?? shown[0]!;
  return (
    <>
      <PageHeader title="Set-up" lead="Share data, add sites, and give people access." />
      {me.can("admin") && inventory.data && <FirstSteps {...inventory.data} />}
      <Tabs page="setup" tabs={shown.map((s) => [s.id, s.title])} current={id} />
      <Load query={inventory}>{(all) => <Section {...all} />}</Load>
    </>
  );
}

/** Leads a new hub to its first file, and then disappears. */
function FirstSteps({ namespaces, spokes }: Inventory) {
  const steps = [
    { tab: "namespaces", done: namespaces.length > 0, title: "Create a namespace", text: "It holds one tree of files." },
    { tab: "spokes", done: spokes.some((s) => s.nodes.length > 0), title: "Add a spoke", text: "It caches and serves the files at a site." },
    { tab: "exports", done: namespaces.some((n) => n.bytes > 0), title: "Mount a portal",
      text: "Copy the line for your protocol or for Kubernetes, and write a first file." },
  ];
  if (steps.every((s) => s.done)) return null;
  return (
    <ol class="steps" aria-label="First steps">
      {steps.map((s, i) => (
        <li key={s.tab}>
          <Badge tone={s.done ? "good" : "info"}>{s.done ? "Done" : `Step ${i + 1}`}</Badge>
          <a href={href(`setup/${s.tab}`)}>{s.title}</a>
          <small>{s.text}</small>
        </li>
      ))}
    </ol>
  );
}
