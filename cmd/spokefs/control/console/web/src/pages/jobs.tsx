import { useAnswers } from "../lib/answers";
import { at, get, list } from "../lib/api";
import { bytes, count, duration, percent, plural, sentence, sum } from "../lib/format";
import { useQuery } from "../lib/query";
import { href, route } from "../lib/router";
import { type Me, useMe } from "../lib/session";
import { listNodes } from "../lib/sites";
import type { Epoch, Fabric, HubNode, PrefetchReport, Reads, TrainingJob } from "../lib/types";
import { Chart } from "../ui/chart";
import { Badge, Card, Empty, Failures, Load, Meter, Name, Notice, PageHeader, Stat, Stats } from "../ui/layout";
import { Table } from "../ui/table";

interface Row { id: string; site: string; title: string; job: TrainingJob; report: PrefetchReport }

/** A job counts as reading if it has opened a file within this time. */
const activeNs = 30e9;

async function listReaders(me: Me) {
  const hubs = me.can("viewer") ? (await list<HubNode>("/hub/nodes")).filter((n) => n.state === "up") : [];
  const spokes = (await listNodes()).map((n) => ({ ...n, name: `${n.spoke.name}/${n.node}` }));
  return [...spokes, ...hubs.map((n) => ({ name: n.name, label: `hub node ${n.name}`, path: at`/hub/nodes/${n.name}`, query: {} }))];
}

function rowsOf(answers: [{ label: string }, PrefetchReport[]][]): Row[] {
  const rows = answers.flatMap(([node, reports]) =>
    reports.flatMap((report) =>
      (report.jobs ?? []).map((job): Row => ({
        id: `${node.label}:${report.namespace}:${job.id}`,
        site: node.label,
        title: job.id === 0 ? `Other reads of ${report.namespace}` : `${report.namespace}:${job.path ?? ""}`,
        job,
        report,
      })),
    ),
  );
  return rows.sort((a, b) => Number(a.job.id === 0) - Number(b.job.id === 0));
}

const hits = (r: Reads) => Math.max(0, Math.min(r.hits, r.opens));
const wasted = (job: TrainingJob) => sum(job.models ?? [], (m) => m.wasted_bytes);

export function JobsPage() {
  const me = useMe();
  const jobs = useAnswers([], () => listReaders(me), (n) => list<PrefetchReport>(`${n.path}/prefetch`, n.query), 3000);
  const fabric = useQuery([], () => get<Fabric>("/fabric/quick"), 5000).data;
  const away = (fabric?.spoke_nodes ?? []).filter((n) => n.state !== "up");
  const chosen = route.use().params.job;
  return (
    <>
      <PageHeader title="Jobs" lead="How long each training job waits for data, and what prefetch does for it." />
      <Load query={jobs}>
        {({ asked, answers, failures }) => {
          const rows = rowsOf(answers);
          const unasked = away.filter((n) => !asked.some((node) => node.name === n.name));
          const current = rows.find((r) => r.id === chosen) ?? rows[0];
          return (
            <>
              <Failures failures={[...unasked.map((n) => `The jobs of ${n.name} are missing: ${n.error}.`), ...failures]} />
              <JobList rows={rows} current={current} />
              {current && <JobDetails key={current.id} {...current} />}
            </>
          );
        }}
      </Load>
    </>
  );
}

function State({ job }: { job: TrainingJob }) {
  const waiting = job.waiting ?? 0;
  if (waiting >= 0.5) return <Badge tone="warn">Waiting {percent(waiting, 1)} of the time</Badge>;
  return job.idle_ns < activeNs ? <Badge tone="good">Reading</Badge> : <Badge>Idle for {duration(job.idle_ns)}</Badge>;
}

function JobList({ rows, current }: { rows: Row[]; current?: Row }) {
  const empty = <Empty title="No job has read anything yet">A job appears here once it reads the files of a directory through a spoke.</Empty>;
  return (
    <Card title="All jobs" note="A job is the reading of one data set at one node, since that node started.">
      <Table rows={rows} rowKey={(r) => r.id} empty={empty} columns={[
        { title: "Data set", cell: (r) => <a href={href("jobs", { job: r.id })} aria-current={r === current}><Name>{r.title}</Name></a> },
        { title: "Site", cell: (r) => <Name>{r.site}</Name> },
        { title: "State", cell: (r) => <State job={r.job} /> },
        { title: "Epoch", kind: "number", cell: (r) => r.job.epoch ?? "–", value: (r) => r.job.epoch },
        { title: "Hit ratio", cell: (r) => <Meter label="Hit ratio" part={hits(r.job)} whole={r.job.opens} />,
          value: (r) => hits(r.job) / (r.job.opens || 1) },
        { title: "Waited", kind: "number", cell: (r) => duration(r.job.waited_ns), value: (r) => r.job.waited_ns },
        { title: "Wasted", kind: "number", cell: (r) => bytes(wasted(r.job)), value: (r) => wasted(r.job) },
      ]} />
    </Card>
  );
}

const parts: Record<string, string> = {
  hub: "the hub", bucket: "the bucket", link: "the link's rate", distance: "the link's delay",
  peers: "the site's other nodes", cpu: "the spoke's CPU", disk: "the spoke's disk",
};

/** Says where the time of the latest reads in the job's namespace went, as 'spokefs jobs' does. */
function SlowestPart({ limit, spent_lately_ns = {} }: PrefetchReport) {
  const spent = Object.entries(spent_lately_ns).sort(([, a], [, b]) => b - a);
  const total = sum(spent, ([, ns]) => ns);
  const shares = spent.filter(([, ns]) => ns > total / 100).map(([part, ns]) => `${parts[part] ?? part} ${percent(ns, total)}`);
  return limit ? <Notice><span>Slowest part: <strong>{parts[limit] ?? limit}</strong>. The time went to {shares.join(", ")}.</span></Notice> : null;
}

function JobDetails({ title, site, job, report }: Row) {
  const models = job.models ?? [];
  const fetched = sum(models, (m) => m.fetched_bytes);
  return (
    <>
      <h2 class="section"><Name>{title}</Name> <span class="muted">at <Name>{site}</Name></span></h2>
      {job.clients && <p class="muted">Clients: <Name>{job.clients.join(", ")}</Name></p>}
      <Stats>
        <Stat label="Waited for data" note="all readers together">{duration(job.waited_ns)}</Stat>
        <Stat label="Hit ratio" note={`of ${plural(job.opens, "open")}`}>{percent(hits(job), job.opens)}</Stat>
        <Stat label="Read" note={job.id !== 0 && `data set: ${plural(job.files, "file")}, ${bytes(job.bytes)}`}>{bytes(job.read_bytes)}</Stat>
        <Stat label="Prefetch wasted" note={`of ${bytes(fetched)} fetched ahead`}>{bytes(wasted(job))}</Stat>
      </Stats>
      {job.advice?.map((text) => <Notice key={text} tone="warn"><Name>{sentence(text)}</Name></Notice>)}
      <SlowestPart {...report} />
      {job.cache_needed_bytes > 0 && <Notice>At the job's fastest pace, this link keeps up only if the cache holds {bytes(job.cache_needed_bytes)} of the data set.</Notice>}
      {job.epochs && <Epochs epochs={job.epochs} />}
      <Card title="Prefetch" note={<>Recognized: <strong><Name>{job.pattern}</Name></strong>{job.plans && <>, with plans from <Name>{job.plans.join(", ")}</Name></>}</>}>
        <Table rows={models} rowKey={(m) => m.name} empty={<Empty title="Nothing was fetched ahead" />} columns={[
          { title: "Model", cell: (m) => <Name>{m.name}</Name> },
          { title: "Fetched", kind: "number", cell: (m) => bytes(m.fetched_bytes), value: (m) => m.fetched_bytes },
          { title: "Used", kind: "number", cell: (m) => bytes(m.used_bytes), value: (m) => m.used_bytes },
          { title: "Came late", kind: "number", cell: (m) => bytes(m.late_bytes), value: (m) => m.late_bytes },
          { title: "Wasted", kind: "number", cell: (m) => bytes(m.wasted_bytes), value: (m) => m.wasted_bytes },
        ]} />
      </Card>
    </>
  );
}

function Epochs({ epochs }: { epochs: Epoch[] }) {
  const x = epochs.map((e) => e.number);
  return (
    <>
      <div class="columns">
        <Card title="Hit ratio by epoch">
          <Chart label="Hit ratio by epoch" bars="Epoch" x={x} top={100} steps={[25]} format={(v) => percent(v, 100)}
            series={[{ label: "Hit ratio", values: epochs.map((e) => (100 * hits(e)) / Math.max(e.opens, 1)) }]} />
        </Card>
        <Card title="Wait by epoch">
          <Chart label="Time waited by epoch" bars="Epoch" x={x} top={1e7} format={duration} series={[{ label: "Waited", values: epochs.map((e) => e.waited_ns) }]} />
        </Card>
      </div>
      <details class="card">
        <summary>The epochs in figures</summary>
        <Table rows={epochs.toReversed()} rowKey={(e) => e.number} columns={[
          { title: "Epoch", cell: (e) => e.number },
          { title: "Opens", kind: "number", cell: (e) => count(e.opens), value: (e) => e.opens },
          { title: "Hit ratio", kind: "number", cell: (e) => percent(hits(e), e.opens) },
          { title: "Read", kind: "number", cell: (e) => bytes(e.read_bytes), value: (e) => e.read_bytes },
          { title: "Waited", kind: "number", cell: (e) => duration(e.waited_ns), value: (e) => e.waited_ns },
        ]} />
      </details>
    </>
  );
}
