import { useState } from "preact/hooks";
import { get } from "../lib/api";
import { csv, download } from "../lib/csv";
import { bytes, count, sum } from "../lib/format";
import { type Day, growth, secondsOf, sizeNow, totalsByDay } from "../lib/history";
import { useQuery } from "../lib/query";
import { useMe } from "../lib/session";
import type { NamespaceHistory, SpokeHistory, UsageHistory } from "../lib/types";
import { binarySteps, Chart } from "../ui/chart";
import { Select } from "../ui/form";
import { Badge, Card, Empty, Load, Name, PageHeader, Stat, Stats } from "../ui/layout";
import { Table } from "../ui/table";

const change = (n: number) => (n < 0 ? "−" : "+") + bytes(Math.abs(n));
const down = (s: SpokeHistory) => sum(s.days, (d) => d.down_bytes);
const up = (s: SpokeHistory) => sum(s.days, (d) => d.up_bytes);

function exportCSV({ namespaces, spokes }: UsageHistory) {
  download(
    "spokefs-history.csv",
    csv([
      ["day", "namespace", "bytes", "entries", "spoke", "down_bytes", "up_bytes"],
      ...namespaces.flatMap((n) => n.days.map((d) => [d.day, n.name, d.bytes, d.files, undefined, undefined, undefined])),
      ...spokes.flatMap((s) => s.days.map((d) => [d.day, undefined, undefined, undefined, s.name, d.down_bytes, d.up_bytes])),
    ]),
  );
}

export function HistoryPage() {
  const history = useQuery([], () => get<UsageHistory>("/usage-history"), 60_000);
  const seesLinks = useMe().can("viewer");
  const { data } = history;
  return (
    <>
      <PageHeader title="History" lead={`Capacity ${seesLinks ? "and traffic " : ""}on each of the last 30 days, in UTC.`}>
        {data && <button onClick={() => exportCSV(data)}>Export CSV</button>}
      </PageHeader>
      <Load query={history}>
        {(h) => (
          <>
            <Stats>
              <Stat label="Size of all files">{bytes(sum(h.namespaces, sizeNow))}</Stat>
              <Stat label="Growth">{change(sum(h.namespaces, growth))}</Stat>
              {seesLinks && <Stat label="Hub to spokes">{bytes(sum(h.spokes, down))}</Stat>}
              {seesLinks && <Stat label="Spokes to hub">{bytes(sum(h.spokes, up))}</Stat>}
            </Stats>
            <Capacity {...h} />
            {seesLinks && <Traffic {...h} />}
            <Figures days={totalsByDay(h.today, h.namespaces, h.spokes)} traffic={seesLinks} />
          </>
        )}
      </Load>
    </>
  );
}

function DayChart({ label, days, series }: { label: string; days: Day[]; series: [label: string, field: "bytes" | "down" | "up"][] }) {
  const values = series.map(([label, field]) => ({ label, values: days.map((d) => d[field]) }));
  return (
    <Chart
      label={label}
      days
      bars="Day"
      x={days.map((d) => secondsOf(d.day))}
      series={values}
      format={bytes}
      top={1 << 20}
      steps={binarySteps}
    />
  );
}

/** Returns the series that the user has chosen, and the control that chooses. */
function useChoice<T extends { name: string }>(label: string, all: T[]) {
  const [name, setName] = useState("");
  const names = [...new Set(all.map((s) => s.name))];
  const control = names.length > 1 && <Select label={label} options={[["", "All"], ...names]} onChange={setName} />;
  return [names.includes(name) ? all.filter((s) => s.name === name) : all, control] as const;
}

function Capacity({ today, namespaces }: UsageHistory) {
  const [chosen, control] = useChoice("Namespace", namespaces);
  const files = (n: NamespaceHistory) => (n.removed ? 0 : (n.days.at(-1)?.files ?? 0));
  return (
    <Card title="Capacity" note="The size of the files, before deduplication and compression." actions={control}>
      {namespaces.length > 0 && <DayChart label="Capacity by day" days={totalsByDay(today, chosen, [])} series={[["Size", "bytes"]]} />}
      <Table
        rows={namespaces}
        rowKey={(n) => namespaces.indexOf(n)}
        step={20}
        empty={<Empty title="There is no namespace yet" />}
        columns={[
          {
            title: "Namespace",
            cell: (n) => (
              <>
                <Name>{n.name}</Name> {n.removed && <Badge>Removed</Badge>}
              </>
            ),
          },
          { title: "Recorded since", kind: "time", cell: (n) => n.days[0]?.day },
          { title: "Size", kind: "number", cell: (n) => bytes(sizeNow(n)), value: sizeNow },
          { title: "Growth", kind: "number", cell: (n) => change(growth(n)), value: growth },
          { title: "Entries", kind: "number", cell: (n) => count(files(n)), value: files },
        ]}
      />
    </Card>
  );
}

function Traffic({ today, spokes }: UsageHistory) {
  const [chosen, control] = useChoice("Spoke", spokes);
  return (
    <Card title="Traffic" note="Bytes on the links between the hub and its spokes." actions={control}>
      {spokes.length > 0 && (
        <DayChart
          label="Traffic by day"
          days={totalsByDay(today, [], chosen)}
          series={[
            ["Hub to spokes", "down"],
            ["Spokes to hub", "up"],
          ]}
        />
      )}
      <Table
        rows={spokes}
        rowKey={(s) => s.name}
        step={20}
        empty={<Empty title="No spoke has reported yet" />}
        columns={[
          { title: "Spoke", cell: (s) => <Name>{s.name}</Name> },
          { title: "Recorded since", kind: "time", cell: (s) => s.days[0]?.day },
          { title: "Downloaded", kind: "number", cell: (s) => bytes(down(s)), value: down },
          { title: "Uploaded", kind: "number", cell: (s) => bytes(up(s)), value: up },
        ]}
      />
    </Card>
  );
}

function Figures({ days, traffic }: { days: Day[]; traffic: boolean }) {
  const column = (title: string, field: "bytes" | "down" | "up") =>
    ({
      title,
      kind: "number",
      cell: (d: Day) => (d[field] === null ? "–" : bytes(d[field])),
      value: (d: Day) => d[field] ?? undefined,
    }) as const;
  return (
    <details class="card">
      <summary>The days in figures</summary>
      <Table
        rows={days.filter((d) => d.bytes !== null || d.down !== null).toReversed()}
        rowKey={(d) => d.day}
        columns={[
          { title: "Day", kind: "time", cell: (d) => d.day },
          column("Size", "bytes"),
          traffic && column("Hub to spokes", "down"),
          traffic && column("Spokes to hub", "up"),
        ]}
      />
    </details>
  );
}
