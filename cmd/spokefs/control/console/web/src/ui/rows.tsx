import type { ComponentChildren } from "preact";
import { useRef, useState } from "preact/hooks";

interface Props<T> {
  /** What one row is, such as "role". */
  noun: string;
  legend: string;
  initial: T[];
  added: T;
  /** Draws a row's fields. suffix tells their labels apart from those of other rows. */
  children: (item: T, suffix: string) => ComponentChildren;
}

/** A list of rows in a form. All rows use the same field names, so Values.all returns a column. */
export function Rows<T>({ noun, legend, initial, added, children }: Props<T>) {
  const [rows, setRows] = useState(initial.map((item, key) => ({ item, key })));
  const nextKey = useRef(initial.length);
  return (
    <fieldset class="rows">
      <legend>{legend}</legend>
      {rows.map((row, i) => (
        <div key={row.key}>
          {children(row.item, i > 0 ? ` ${i + 1}` : "")}
          <button type="button" aria-label={`Remove ${noun} ${i + 1}`} onClick={() => setRows(rows.filter((other) => other !== row))}>
            Remove
          </button>
        </div>
      ))}
      <button type="button" onClick={() => setRows([...rows, { item: added, key: nextKey.current++ }])}>{`Add a ${noun}`}</button>
    </fieldset>
  );
}
