import type { ComponentChildren } from "preact";
import { useFirst } from "./layout";

export interface Column<T> {
  title: string;
  cell: (row: T) => ComponentChildren;
  kind?: "number" | "time" | "actions";
}

interface Props<T> {
  rows: T[];
  /** Those that are false are left out. */
  columns: (Column<T> | false)[];
  rowKey: (row: T) => string | number;
  empty?: ComponentChildren;
  /** How many rows are shown at first, and added by each press of a button. */
  step?: number;
}

/** On a narrow screen, each row becomes a block in which the cells carry their column's title. */
export function Table<T>({ rows, columns, rowKey, empty, step = 200 }: Props<T>) {
  const [shown, more] = useFirst(rows, step);
  const used = columns.filter((c) => c !== false);
  if (rows.length === 0) return <>{empty}</>;
  return (
    <div class="table">
      <table>
        <thead>
          <tr>{used.map((c) => <th key={c.title} scope="col" class={c.kind}><span class={c.kind === "actions" ? "unseen" : undefined}>{c.title}</span></th>)}</tr>
        </thead>
        <tbody>
          {shown.map((row) => (
            <tr key={rowKey(row)}>{used.map((c) => <td key={c.title} class={c.kind} data-title={c.title}><div>{c.cell(row)}</div></td>)}</tr>
          ))}
        </tbody>
      </table>
      {more}
    </div>
  );
}
