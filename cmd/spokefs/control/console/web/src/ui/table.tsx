import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { count } from "../lib/format";
import { matches, sorted, type SortKey, textOf } from "../lib/rows";
import { Empty, useFirst } from "./layout";

export interface Column<T> {
  title: string;
  cell: (row: T) => ComponentChildren;
  kind?: "number" | "time" | "actions";
  /** What the column is sorted by, and a search finds. It is needed for a figure with a unit, and for text that a component makes. */
  value?: (row: T) => SortKey;
}

interface Props<T> {
  rows: T[];
  /** Those that are false are left out. */
  columns: (Column<T> | false)[];
  rowKey: (row: T) => string | number;
  empty?: ComponentChildren;
  /** How many rows are shown at first, and added by each press of a button. */
  step?: number;
  /** The rows are one page of a longer list. Searching or sorting only them would mislead, so neither is offered. */
  partial?: boolean;
}

/** A table with fewer rows has no search field. */
const searchFrom = 6;

interface Order {
  title: string;
  descending: boolean;
}

const keyOf = <T,>(column: Column<T>, row: T) => (column.value ? column.value(row) : textOf(column.cell(row)));

function searchText<T>(column: Column<T>, row: T): string {
  const value = column.value?.(row);
  return `${textOf(column.cell(row))} ${typeof value === "string" ? value : ""}`;
}

function arrange<T>(rows: T[], columns: Column<T>[], search: string, order?: Order): T[] {
  const data = columns.filter((c) => c.kind !== "actions");
  const found = search ? rows.filter((row) => matches(data.map((c) => searchText(c, row)).join(" "), search)) : rows;
  const column = data.find((c) => c.title === order?.title);
  return column && order ? sorted(found, (row) => keyOf(column, row), order.descending) : found;
}

/** On a narrow screen, each row becomes a block in which the cells carry their column's title. */
export function Table<T>({ rows, columns, rowKey, empty, step = 200, partial }: Props<T>) {
  const [search, setSearch] = useState("");
  const [order, setOrder] = useState<Order>();
  const used = columns.filter((c) => c !== false);
  const found = partial ? rows : arrange(rows, used, search, order);
  const [shown, more] = useFirst(found, step);
  if (rows.length === 0) return <>{empty}</>;
  const searchable = !partial && (rows.length >= searchFrom || search !== "");
  const heading = (c: Column<T>) => {
    if (c.kind === "actions") return <span class="unseen">{c.title}</span>;
    if (partial || rows.length < 2) return c.title;
    // The first press shows the largest figures and the latest times.
    const descending = order?.title === c.title ? !order.descending : c.kind !== undefined;
    return (
      <button type="button" aria-label={`Sort by ${c.title}`} onClick={() => setOrder({ title: c.title, descending })}>
        {c.title}
      </button>
    );
  };
  const direction = (c: Column<T>) => (partial || order?.title !== c.title ? undefined : order.descending ? "descending" : "ascending");
  return (
    <div class={searchable ? "table long" : "table"}>
      {searchable && (
        <div class="search">
          <input
            type="search"
            aria-label="Search this table"
            placeholder="Search"
            value={search}
            onInput={(event) => setSearch(event.currentTarget.value)}
          />
          <span role="status" class="muted">
            {search && `${count(found.length)} of ${count(rows.length)}`}
          </span>
        </div>
      )}
      <table>
        <thead>
          <tr>
            {used.map((c) => (
              <th key={c.title} scope="col" class={c.kind} aria-sort={direction(c)}>
                {heading(c)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.map((row) => (
            <tr key={rowKey(row)}>
              {used.map((c) => (
                <td key={c.title} class={c.kind} data-title={c.title}>
                  <div>{c.cell(row)}</div>
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {found.length === 0 && <Empty title="No row matches the search" />}
      {more}
    </div>
  );
}
