import { get, put } from "../lib/api";
import { csv, download } from "../lib/csv";
import { bytes, duration, GiB, money, percent, sum, unitPrice } from "../lib/format";
import { useQuery } from "../lib/query";
import { href } from "../lib/router";
import { useMe } from "../lib/session";
import type { EgressPrice, Fabric, FabricNode } from "../lib/types";
import { FormDialog, Opens } from "../ui/dialog";
import { Field, type Values } from "../ui/form";
import { Card, Empty, Failures, Forbidden, Load, Name, PageHeader, Stat, Stats, type Tone } from "../ui/layout";
import { Table } from "../ui/table";

const fields = ["logical", "pending", "saved_by_cache", "saved_by_deduplication", "saved_by_compression", "surplus", "metadata", "socket", "saved_by_deltas"] as const;
type Flow = Record<(typeof fields)[number], number>;
type Direction = "download" | "upload";

function total(nodes: FabricNode[], direction: Direction): Flow {
  return Object.fromEntries(fields.map((field) => [field, sum(nodes, (n) => n[direction]?.[field])])) as Flow;
}

const cost = (n: number, price: EgressPrice) => (price.currency ? money((n / GiB) * price.per_gib, price.currency) : "–");

export function SavingsPage() {
  const lead = "What clients asked for, against what crossed the WAN.";
  return useMe().can("viewer") ? <Savings lead={lead} /> : (
    <>
      <PageHeader title="Savings" lead={lead} />
      <Forbidden>A link carries all of a spoke's namespaces, so its figures need the role viewer in the whole hub.</Forbidden>
    </>
  );
}

function Savings({ lead }: { lead: string }) {
  const me = useMe();
  const report = useQuery([], () => Promise.all([get<Fabric>("/fabric/quick"), get<EgressPrice>("/egress-price")]), 5000);
  return (
    <>
      <PageHeader title="Savings" lead={lead}>
        {me.can("operator") && report.data && <Opens primary dialog={<SetPrice price={report.data[1]} />}>Set the egress price</Opens>}
      </PageHeader>
      <Load query={report}>
        {([{ spoke_nodes }, price]) => {
          const nodes = spoke_nodes.filter((n) => n.download);
          return (
            <>
              <Failures failures={spoke_nodes.filter((n) => !n.download).map((n) => `${n.name} is not counted: ${n.error ?? "it reports no traffic"}.`)} />
              {nodes.length > 0 ? <Report nodes={nodes} price={price} /> : <Empty title="No spoke is connected"><a href={href("setup/spokes")}>Add a spoke</a></Empty>}
            </>
          );
        }}
      </Load>
    </>
  );
}

function Report({ nodes, price }: { nodes: FabricNode[]; price: EgressPrice }) {
  const down = total(nodes, "download");
  const up = total(nodes, "upload");
  const saved = Math.max(0, down.logical - down.socket);
  const rows = nodes.flatMap((n) => (["download", "upload"] as const).map((direction) => [n.name, direction, ...fields.map((f) => n[direction]?.[f])]));
  const exportCSV = () => download("spokefs-savings.csv", csv([["node", "direction", ...fields], ...rows]));
  return (
    <>
      <Stats>
        <Stat label="Read by clients" note="at all spokes">{bytes(down.logical)}</Stat>
        <Stat label="Sent by the hub" note={down.logical > 0 && `${percent(down.socket, down.logical)} of what was read`}>{bytes(down.socket)}</Stat>
        <Stat label="Egress cost" note={price.currency ? `at ${unitPrice(price.per_gib, price.currency)} per GiB` : "no price is set"}>{cost(down.socket, price)}</Stat>
        <Stat label="Egress avoided" tone={saved > 0 ? "good" : "plain"} note={price.currency && bytes(saved)}>{price.currency ? cost(saved, price) : bytes(saved)}</Stat>
      </Stats>
      <Card title="Reads, by cause" note="From the hub to the spokes."><Waterfall flow={down} asked="Read by clients" /></Card>
      <Card title="Writes, by cause" note="From the spokes to the hub.">
        {up.logical > 0 ? <Waterfall flow={up} asked="Written by clients" /> : <Empty title="Clients have written nothing" />}
      </Card>
      <Card title="By node" note="Each node counts from its last start." actions={<button onClick={exportCSV}>Export CSV</button>}>
        <Table rows={nodes} rowKey={(n) => n.name} columns={[
          { title: "Node", cell: (n) => <Name>{n.name}</Name> },
          { title: "Counted for", kind: "number", cell: (n) => duration(n.up_ns ?? 0), value: (n) => n.up_ns ?? 0 },
          { title: "Read", kind: "number", cell: (n) => bytes(n.download?.logical ?? 0), value: (n) => n.download?.logical ?? 0 },
          { title: "Downloaded", kind: "number", cell: (n) => bytes(n.download?.socket ?? 0), value: (n) => n.download?.socket ?? 0 },
          { title: "Written", kind: "number", cell: (n) => bytes(n.upload?.logical ?? 0), value: (n) => n.upload?.logical ?? 0 },
          { title: "Uploaded", kind: "number", cell: (n) => bytes(n.upload?.socket ?? 0), value: (n) => n.upload?.socket ?? 0 },
          { title: "Egress cost", kind: "number", cell: (n) => cost(n.download?.socket ?? 0, price), value: (n) => n.download?.socket },
        ]} />
      </Card>
    </>
  );
}

/** Leads from the bytes that clients asked for to those on the wire, one cause at a time. */
function Waterfall({ flow, asked }: { flow: Flow; asked: string }) {
  const causes: [string, number][] = [
    ["Not yet published", -flow.pending],
    ["Saved by the cache", -flow.saved_by_cache],
    ["Saved by deduplication", -flow.saved_by_deduplication],
    ["Saved by deltas", -flow.saved_by_deltas],
    ["Saved by compression", -flow.saved_by_compression],
    ["Sent but not asked for", flow.surplus],
  ];
  causes.push(["Metadata and framing", flow.socket - flow.logical - sum(causes, ([, change]) => change)]);
  const steps: { label: string; from: number; size: number; text: string; tone: Tone }[] = [];
  let level = flow.logical;
  steps.push({ label: asked, from: 0, size: level, text: bytes(level), tone: "plain" });
  for (const [label, change] of causes.filter(([label, change]) => change !== 0 || label.startsWith("Saved"))) {
    const sign = change < 0 ? "−" : change > 0 ? "+" : "";
    steps.push({ label, from: level + Math.min(change, 0), size: Math.abs(change), text: sign + bytes(Math.abs(change)), tone: change > 0 ? "warn" : "good" });
    level += change;
  }
  steps.push({ label: "Sent over the WAN", from: 0, size: flow.socket, text: bytes(flow.socket), tone: "info" });
  const share = (n: number) => `${(100 * Math.max(0, n)) / Math.max(1, ...steps.map((s) => s.from + s.size))}%`;
  return (
    <ul class="waterfall">
      {steps.map((s) => (
        <li key={s.label} class={s.tone}>
          <span>{s.label}</span>
          <span class="track"><span style={{ marginLeft: share(s.from), width: share(s.size) }} /></span>
          <span>{s.text}</span>
        </li>
      ))}
    </ul>
  );
}

function SetPrice({ price }: { price: EgressPrice }) {
  const save = async (v: Values) => {
    await put("/egress-price", { per_gib: v.number("price"), currency: v.text("currency").toUpperCase() });
    return "The egress price is set.";
  };
  return (
    <FormDialog title="Set the egress price" submit="Save" onSubmit={save}>
      <Field label="Price per GiB" name="price" type="number" min="0" step="any" required defaultValue={price.currency && String(price.per_gib)}
        hint="What you pay for bytes that leave the hub. Everybody sees costs at this price." />
      <Field label="Currency" name="currency" required pattern="[A-Za-z]{3}" defaultValue={price.currency || "USD"} hint="Three letters, such as USD or EUR." />
    </FormDialog>
  );
}
