import { list } from "../../lib/api";
import { useQuery } from "../../lib/query";
import { go, href, route } from "../../lib/router";
import { useMe } from "../../lib/session";
import type { Namespace, Portal } from "../../lib/types";
import { Select } from "../../ui/form";
import { Empty, Forbidden, Load, PageHeader, Tabs } from "../../ui/layout";
import { WarmJobs } from "./cache";
import { Files } from "./files";
import { placeAt, widestFirst } from "./place";
import { Quotas } from "./quotas";
import { SnapshotSchedule } from "./schedule";
import { Snapshots } from "./snapshots";

const tabs: [string, string][] = [["files", "Files"], ["cache", "Warm-ups and pins"], ["snapshots", "Snapshots"], ["quotas", "Quotas"]];

export function DataPage() {
  const all = useQuery([], () => Promise.all([list<Namespace>("/namespaces"), list<Portal>("/portals")]));
  const { params } = route.use();
  const namespaces = all.data?.[0] ?? [];
  const namespace = params.namespace ? namespaces.find((n) => n.name === params.namespace) : namespaces[0];
  return (
    <>
      <PageHeader title="Data" lead="Browse a namespace, move data close to the jobs, and get files back.">
        {namespace && <Select key={namespace.name} label="Namespace" options={namespaces.map((n) => n.name)} initial={namespace.name} onChange={(name) => go(`data/${route.value.tab}`, { namespace: name })} />}
      </PageHeader>
      <Load query={all}>
        {([, portals]) => {
          if (namespace) return <Sections key={namespace.name} namespace={namespace.name} portals={widestFirst(portals.filter((p) => p.namespace === namespace.name))} />;
          if (params.namespace) return <Empty title="There is no such namespace"><a href={href("data")}>Show the others</a></Empty>;
          return <Empty title="There is no namespace yet"><a href={href("setup/namespaces")}>Create one</a></Empty>;
        }}
      </Load>
    </>
  );
}

function Sections({ namespace, portals }: { namespace: string; portals: Portal[] }) {
  const me = useMe();
  const { tab, params } = route.use();
  const portal = portals.find((p) => p.name === params.export) ?? portals[0];
  const place = portal && placeAt(portal, params.path ?? "", params.snapshot);
  const chosen = tabs.find(([id]) => id === tab)?.[0] ?? (me.can("operator", namespace) ? "files" : "cache");
  const current = chosen === "files" && place?.snapshot === "" ? "snapshots" : chosen;
  const files = () => {
    if (!me.can("operator", namespace)) return <Forbidden>Seeing the names of files needs the role operator in this namespace.</Forbidden>;
    if (!place) return <Empty title="This namespace has no portal">Its files are reached through one. <a href={href("setup/exports")}>Create a portal</a></Empty>;
    return <Files place={place} portals={portals} />;
  };
  return (
    <>
      <Tabs page="data" tabs={tabs} current={current} query={{ namespace, export: params.export, path: params.path && place?.path }} />
      {current === "files" && files()}
      {current === "cache" && <WarmJobs namespace={namespace} portals={portals} />}
      {current === "snapshots" && <SnapshotSchedule namespace={namespace} />}
      {current === "snapshots" && <Snapshots namespace={namespace} portals={portals} place={place} />}
      {current === "quotas" && <Quotas namespace={namespace} place={place} />}
    </>
  );
}
