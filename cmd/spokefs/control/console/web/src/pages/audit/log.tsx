// Searching and exporting, for any log that the API serves in pages.
import { useRef, useState } from "preact/hooks";
import type { Query } from "../../lib/api";
import { type Cell, csv, download } from "../../lib/csv";
import { count } from "../../lib/format";
import { refresh, useQuery } from "../../lib/query";
import type { Page } from "../../lib/types";
import { act } from "../../ui/dialog";
import { Form, type Values, valuesOf } from "../../ui/form";
import { Card, type Children, Empty, Load, Notice } from "../../ui/layout";
import { type Column, Table } from "../../ui/table";

const pageSize = 50;
/** An export is put together in the browser's memory. */
const [maxExport, maxExportBytes] = [100_000, 64 << 20];
/** How many entries one step of a search for text looks at. */
const maxScan = 10_000;

/** The hub applies query, and the browser looks for text in what the hub returns. */
export interface Search { query: Query; text?: string }

export interface Log<T> {
  title: string;
  note: string;
  fileName: string;
  columns: Column<T>[];
  csvFields: (keyof T & string)[];
  page: (query: Query, limit: number, after?: string) => Promise<Found<T>>;
  /** Gets all matches as JSON lines, if the hub has a route for that. */
  lines?: (query: Query) => Promise<Blob>;
  /** Returns what the reader must know about a page, such as that entries are missing. */
  warning: (found: Found<T>) => string | undefined;
}

export interface Found<T> extends Page<T> { unreachable?: string[] }

const cellOf = (value: unknown): Cell => (value === undefined || typeof value === "number" || typeof value === "string" ? value : JSON.stringify(value));

/** Fetches pages until it has so many matches, or has looked at so many entries. */
async function find<T extends object>(log: Log<T>, { query, text }: Search, after: string | undefined, matches: number, scan: number): Promise<Found<T>> {
  const found: Found<T> = { items: [], next: after };
  const wanted = text?.toLowerCase();
  const limit = wanted ? 1000 : Math.min(matches, 1000);
  for (let seen = 0; found.items.length < matches && seen < scan; seen += limit) {
    const page = await log.page(query, limit, found.next);
    found.items.push(...page.items.filter((item) => !wanted || Object.values(item).some((v) => String(cellOf(v)).toLowerCase().includes(wanted))));
    found.unreachable ??= page.unreachable;
    if (!(found.next = page.next)) break;
  }
  return found;
}

async function allMatches<T extends object>(log: Log<T>, search: Search): Promise<Found<T>> {
  const tooMany = new Error("Too many entries match. Narrow the search, or export them with 'spokefs audit' or 'spokefs accesses'.");
  if (log.lines) {
    const lines = await log.lines(search.query);
    if (lines.size > maxExportBytes) throw tooMany;
    return { items: (await lines.text()).split("\n").filter(Boolean).map((line) => JSON.parse(line) as T) };
  }
  const found = await find(log, search, undefined, maxExport, Infinity);
  if (found.next) throw tooMany;
  return found;
}

async function exportAll<T extends object>(log: Log<T>, search: Search, format: "csv" | "jsonl"): Promise<string> {
  const file = `${log.fileName}.${format}`;
  if (format === "jsonl" && log.lines) {
    download(file, await log.lines(search.query));
    return "Exported the entries.";
  }
  const found = await allMatches(log, search);
  const rows = () => found.items.map((item) => log.csvFields.map((field) => cellOf(item[field])));
  download(file, format === "csv" ? csv([log.csvFields, ...rows()]) : found.items.map((item) => JSON.stringify(item) + "\n").join(""));
  return `Exported ${count(found.items.length)} ${found.items.length === 1 ? "entry" : "entries"}. ${log.warning(found) ?? ""}`;
}

/** Returns a field of the type datetime-local in RFC 3339. */
export const timeField = (v: Values, name: string) => v.text(name) && new Date(v.text(name)).toISOString();

interface Props<T> extends Children { log: Log<T>; initial: Search; parse: (v: Values) => Search }

/** children are the fields of the search form, which parse reads. */
export function LogView<T extends object>({ log, initial, parse, children }: Props<T>) {
  const [search, setSearch] = useState(initial);
  const [exporting, setExporting] = useState(false);
  const filters = useRef<HTMLDivElement>(null);
  const exportAs = (format: "csv" | "jsonl") => () => {
    if (exporting) return;
    const typed = parse(valuesOf(filters.current!.querySelector("form")!));
    setSearch(typed); // so that the page shows what is exported
    setExporting(true);
    act(() => exportAll(log, typed, format).finally(() => setExporting(false)));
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
      <div ref={filters}>
        <Form class="filters" onSubmit={submit} buttons={() => <button class="primary">Search</button>}>{children}</Form>
      </div>
      <Results key={JSON.stringify(search)} log={log} search={search} />
    </Card>
  );
}

function Results<T extends object>({ log, search }: { log: Log<T>; search: Search }) {
  const [cursors, setCursors] = useState<string[]>([]);
  const after = cursors.at(-1);
  const page = useQuery([after], () => find(log, search, after, pageSize, maxScan));
  const next = page.data?.next;
  return (
    <>
      <Load query={page}>
        {(found) => (
          <>
            {log.warning(found) && <Notice tone="warn">{log.warning(found)}</Notice>}
            <Table partial rows={found.items} rowKey={(item) => found.items.indexOf(item)} columns={log.columns}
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
