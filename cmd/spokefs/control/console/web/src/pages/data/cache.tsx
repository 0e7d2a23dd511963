import { useEffect } from "preact/hooks";
import { useAnswers } from "../../lib/answers";
import { at, get, list, messageOf, post, remove } from "../../lib/api";
import { bytes, percent, plural } from "../../lib/format";
import { type Loaded, refresh, useQuery } from "../../lib/query";
import { href } from "../../lib/router";
import { useMe } from "../../lib/session";
import { listNodes, type SpokeNode } from "../../lib/sites";
import type { Cached, Portal, WarmJob } from "../../lib/types";
import { act, Confirm, FormDialog, Opens } from "../../ui/dialog";
import { Check, Field, type Values } from "../../ui/form";
import { Badge, Card, Empty, Failures, Load, Meter, Name } from "../../ui/layout";
import { Table } from "../../ui/table";
import { type Place, placeName } from "./place";

const isActive = (j: WarmJob) => j.state === "queued" || j.state === "scanning" || j.state === "fetching";
const jobName = (j: WarmJob) => `${j.portal}:${j.path}`;

const useWarmJobs = (namespace: string) =>
  useAnswers([namespace], () => listNodes(namespace), (n) => list<WarmJob>(`${n.path}/warm-jobs`, n.query),
    (all) => (all?.answers.some(([, jobs]) => jobs.some(isActive)) ? 700 : 5000));

function Progress({ job }: { job: WarmJob }) {
  if (job.state === "failed") return <><Badge tone="bad">Failed</Badge><small><Name>{job.error}</Name></small></>;
  if (job.state === "fetching") return <><Meter label="Progress" part={job.done_bytes} whole={job.bytes} /><small>{bytes(job.done_bytes)} of {bytes(job.bytes)}</small></>;
  if (isActive(job)) return <Badge tone="info">{job.state === "queued" ? "Queued" : "Scanning"}</Badge>;
  if (job.pinned) return <Badge tone="good">Pinned</Badge>;
  if (job.pin) return <Badge>Unpinned</Badge>;
  return job.state === "done" ? <Badge tone="good">Warmed</Badge> : <Badge>Canceled</Badge>;
}

/** How much of a directory each site has, with what can be done about it at each node. */
export function SiteCaches({ place }: { place: Place }) {
  const all = useWarmJobs(place.portal.namespace);
  const busy = all.data?.answers.some(([, jobs]) => jobs.some(isActive));
  const load = () => get<Cached>(at`/portals/${place.portal.name}/cached`, { path: place.path });
  const cached = useQuery([], load, (c) => (c?.counted ? 5000 : 1000));
  useEffect(() => (busy ? refresh : undefined), [busy]); // so that the end of a job shows in the shares at once
  const empty = <Empty title="No spoke serves this namespace"><a href={href("setup/spokes")}>Add a spoke</a></Empty>;
  return (
    <Card title="This directory at each site" note="The cached shares are estimates from a sample, within about 6 points.">
      <Load query={all}>
        {({ answers, failures }) => {
          const rows: SiteRow[] = answers.map(([node, jobs]) => {
            const own = jobs.filter((j) => jobName(j) === placeName(place));
            return { label: node.label, spoke: node.spoke.name, node, job: own.findLast(isActive) ?? own.findLast((j) => j.pinned) ?? own.at(-1) };
          });
          const away = (cached.data?.sites ?? []).filter((s) => s.spoke !== hubSite && !rows.some((r) => r.spoke === s.spoke));
          return (
            <>
              <Failures failures={failures} />
              <Table rows={[...rows, ...away.map(({ spoke }): SiteRow => ({ label: spoke, spoke }))]} step={10} rowKey={(r) => r.label} empty={empty} columns={[
                { title: "Site", cell: (r) => <Name>{r.label}</Name> },
                { title: "Cached at the site", cell: (r) => <Share cached={cached} spoke={r.spoke} />,
                  value: (r) => cached.data?.sites.find((s) => s.spoke === r.spoke)?.cached },
                { title: "Latest job", cell: (r) => (r.job ? <Progress job={r.job} /> : <span class="muted">none</span>),
                  value: (r) => r.job?.state },
                { title: "Actions", kind: "actions", cell: (r) => r.node && <CacheActions place={place} node={r.node} job={r.job} /> },
              ]} />
            </>
          );
        }}
      </Load>
    </Card>
  );
}

interface SiteRow { label: string; spoke: string; node?: SpokeNode; job?: WarmJob }

/** The spoke inside each hub node. */
const hubSite = "home";

function Share({ cached: { data, error }, spoke }: { cached: Loaded<Cached>; spoke: string }) {
  const site = data?.sites.find((s) => s.spoke === spoke);
  if (error) return <span class="muted">{messageOf(error)}</span>;
  if (!site) return <span class="muted">counting…</span>;
  return (
    <>
      {site.nodes > 0 && (data?.bytes ? <Meter label="Cached" part={site.cached} whole={1} /> : <span class="muted">no data to cache</span>)}
      {site.pinned > 0 && <small>{percent(site.pinned, 1)} pinned</small>}
      {site.error && <small><Name>{site.error}</Name></small>}
    </>
  );
}

function CacheActions({ place, node, job }: { place: Place; node: SpokeNode; job?: WarmJob }) {
  const about = `${placeName(place)} at ${node.label}`;
  const evict = async () => {
    const done = await post<{ bytes: number; pinned_bytes: number }>(`${node.path}/evictions`, { portal: place.portal.name, path: place.path }, node.query);
    return `Evicted ${bytes(done.bytes)}.` + (done.pinned_bytes > 0 ? ` ${bytes(done.pinned_bytes)} stay, because they are pinned.` : "");
  };
  return (
    <>
      {job && <JobAction node={node} job={job} />}
      <Opens about={about} dialog={<StartWarming place={place} node={node} />}>Warm</Opens>
      {!job?.pinned && <Opens about={about} dialog={<StartWarming place={place} node={node} pin />}>Pin</Opens>}
      <Confirm verb="Evict" about={about} run={evict}>The node drops its copy, except what is pinned. No file is lost, but the next reads cross the WAN again.</Confirm>
    </>
  );
}

function StartWarming({ place, node, pin }: { place: Place; node: SpokeNode; pin?: boolean }) {
  const verb = pin ? "Pin" : "Warm";
  const start = async (v: Values) => {
    await post(`${node.path}/warm-jobs`, { portal: place.portal.name, path: place.path, pin, site: v.checked("site"), include: v.words("include") }, node.query);
    return `The ${pin ? "pin" : "warm-up"} has started.`;
  };
  return (
    <FormDialog title={`${verb} ${placeName(place)} at ${node.label}`} submit={verb} onSubmit={start}>
      <p>The node fetches everything below this path that it lacks{pin ? ", and keeps it until you unpin it." : ". The cache may evict it again when it needs room."}</p>
      {!pin && <Field label="Only these files" name="include" hint="Optional. Shell patterns, such as *.jpg *.json." />}
      {node.spoke.nodes.length > 1 && <Check name="site" label="Share it among the site's nodes" hint="For nodes that pool their caches: each takes its part." />}
    </FormDialog>
  );
}

function JobAction({ node, job }: { node: SpokeNode; job: WarmJob }) {
  const about = `${jobName(job)} at ${node.label}`;
  const call = (verb: string, done: string) => () => act(() => post(`${node.path}/warm-jobs/${job.id}/${verb}`, undefined, node.query).then(() => done));
  const unpin = () => remove(`${node.path}/pins`, { ...node.query, portal: job.portal, path: job.path }).then(() => "Unpinned.");
  if (job.pinned) return <Confirm verb="Unpin" about={about} run={unpin}>This also removes the pins below that path. The cache may then evict their data.</Confirm>;
  if (job.pin) return null;
  if (isActive(job)) return <button aria-label={`Stop warming ${about}`} onClick={call("cancel", "The warm-up is stopped.")}>Stop</button>;
  return job.state === "done" ? null : <button aria-label={`Resume warming ${about}`} onClick={call("resume", "The warm-up continues.")}>Resume</button>;
}

export function WarmJobs({ namespace, portals }: { namespace: string; portals: Portal[] }) {
  const me = useMe();
  const all = useWarmJobs(namespace);
  const empty = <Empty title="Nothing is being warmed or pinned">An operator starts that from a directory under Files.</Empty>;
  return (
    <Card title="Warm-ups and pins">
      <Load query={all}>
        {({ answers, failures }) => {
          const rows = answers.flatMap(([node, jobs]) => jobs.filter((j) => portals.some((p) => p.name === j.portal)).map((job) => ({ node, job })).reverse());
          return (
            <>
              <Failures failures={failures} />
              <Table rows={rows} rowKey={(r) => `${r.node.label}:${r.job.id}`} empty={empty} columns={[
                { title: "Path", cell: (r) => <Name>{jobName(r.job)}</Name> },
                { title: "Site", cell: (r) => <Name>{r.node.label}</Name> },
                { title: "State", cell: (r) => <Progress job={r.job} />, value: (r) => r.job.state },
                { title: "Size", kind: "number", cell: (r) => `${plural(r.job.files, "file")}, ${bytes(r.job.bytes)}`,
                  value: (r) => r.job.bytes },
                me.can("operator", namespace) && { title: "Actions", kind: "actions", cell: (r) => <JobAction {...r} /> },
              ]} />
            </>
          );
        }}
      </Load>
    </Card>
  );
}
