// Searching and exporting, for any log that the API serves in pages.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { get, type Query } from "../../lib/api";
import { type Cell, csv, download } from "../../lib/csv";
import { count } from "../../lib/format";
import { refresh, useQuery } from "../../lib/query";
import type { Page } from "../../lib/types";
import { act } from "../../ui/dialog";
import { Form, type Values } from "../../ui/form";
import { Card, type Children, Empty, Load, Notice } from "../../ui/layout";
import { type Column, Table } from "../../ui/table";

const pageSize = 50;
/** An export is put together in the browser's memory. */
const maxExport = 100_000;
/** How many entries one step of a search for text looks at. */
const maxScan = 10_000;

/** The hub applies query, and the browser looks for text in what the hub returns. */
export interface Search { path: string; query: Query; text?: string }

export interface Log<T> {
  title: string;
  note: string;
  fileName: string;
  columns: Column<T>[];
  csvFields: (keyof T & string)[];
}

interface Found<T> extends Page<T> { unreachable?: string[] }

const cellOf = (value: unknown): Cell => (value === undefined || typeof value === "number" || typeof value === "string" ? value : JSON.stringify(value));

/** Fetches pages until it has so many matches, or has looked at so many entries. */
async function find<T extends object>({ path, query, text }: Search, after: string | undefined, matches: number, scan: number): Promise<Found<T>> {
  const found: Found<T> = { items: [], next: after };
  const wanted = text?.toLowerCase();
  const limit = wanted ? 1000 : Math.min(matches, 1000);
  for (let seen = 0; found.items.length < matches && seen < scan; seen += limit) {
    const page = await get<Found<T>>(path, { ...query, limit, after: found.next });
    found.items.push(...page.items.filter((item) => !wanted || Object.values(item).some((v) => String(cellOf(v)).toLowerCase().includes(wanted))));
    found.unreachable ??= page.unreachable;
    if (!(found.next = page.next)) break;
  }
  return found;
}

async function exportAll<T extends object>(log: Log<T>, search: Search, format: "csv" | "jsonl"): Promise<string> {
  const { items, next, unreachable } = await find<T>(search, undefined, maxExport, Infinity);
  if (next) throw new Error(`More than ${count(maxExport)} entries match. Narrow the search, or export them with 'spokefs audit'.`);
  const asCSV = () => csv([log.csvFields, ...items.map((item) => log.csvFields.map((field) => cellOf(item[field])))]);
  download(`${log.fileName}.${format}`, format === "csv" ? asCSV() : items.map((item) => JSON.stringify(item) + "\n").join(""));
  return `Exported ${count(items.length)} ${items.length === 1 ? "entry" : "entries"}.` + (unreachable ? ` The latest of ${unreachable.join(", ")} may be missing.` : "");
}

/** Returns a field of the type datetime-local in RFC 3339. */
export const timeField = (v: Values, name: string) => v.text(name) && new Date(v.text(name)).toISOString();

interface Props<T> extends Children { log: Log<T>; initial: Search; parse: (v: Values) => Search; banner?: (search: Search) => ComponentChildren }

/** children are the fields of the search form, which parse reads. */
export function LogView<T extends object>({ log, initial, parse, banner, children }: Props<T>) {
  const [search, setSearch] = useState(initial);
  const [exporting, setExporting] = useState(false);
  const exportAs = (format: "csv" | "jsonl") => () => {
    if (exporting) return;
    setExporting(true);
    act(() => exportAll(log, search, format).finally(() => setExporting(false)));
  };
  const exports = (
    <>
      {exporting && <span class="spinner" />}
      <button aria-disabled={exporting} onClick={exportAs("csv")}>Export CSV</button>
      <button aria-disabled={exporting} onClick={exportAs("jsonl")}>Export JSON lines</button>
    </>
  );
  const submit = (v: Values) => {
    setSearch(parse(v));
    refresh();
  };
  return (
    <Card title={log.title} note={log.note} actions={exports}>
      <Form class="filters" onSubmit={submit} buttons={() => <button class="primary">Search</button>}>{children}</Form>
      {banner?.(search)}
      <Results key={JSON.stringify(search)} log={log} search={search} />
    </Card>
  );
}

function Results<T extends object>({ log, search }: { log: Log<T>; search: Search }) {
  const [cursors, setCursors] = useState<string[]>([]);
  const after = cursors.at(-1);
  const page = useQuery([after], () => find<T>(search, after, pageSize, maxScan));
  const next = page.data?.next;
  return (
    <>
      <Load query={page}>
        {({ items, unreachable }) => (
          <>
            {unreachable && <Notice tone="warn">The latest entries of {unreachable.join(", ")} may be missing, because those hub nodes do not answer.</Notice>}
            <Table rows={items} rowKey={(item) => items.indexOf(item)} columns={log.columns}
              empty={<Empty title="No entry matches">{next && "The search has not reached the end of the log. Go on to the next page."}</Empty>} />
          </>
        )}
      </Load>
      {(after || next) && (
        <div class="more">
          <button aria-disabled={!after} onClick={() => setCursors(cursors.slice(0, -1))}>Previous</button>
          <button aria-disabled={!next} onClick={() => next && setCursors([...cursors, next])}>Next</button>
        </div>
      )}
    </>
  );
}
