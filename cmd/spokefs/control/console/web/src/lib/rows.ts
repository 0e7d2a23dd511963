// Searching and sorting the rows of a table.
import { type ComponentChildren, isValidElement } from "preact";

export type SortKey = string | number | undefined;

/** Returns the text that is written in some elements, without running their components. */
export function textOf(node: ComponentChildren): string {
  if (typeof node === "string" || typeof node === "number") return String(node);
  if (Array.isArray(node)) return node.map(textOf).join("");
  return isValidElement(node) ? textOf(node.props.children) : "";
}

/** Reports whether text has every word of a search, in any case. */
export const matches = (text: string, search: string) =>
  search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.toLowerCase().includes(word));

const collator = new Intl.Collator("en", { numeric: true });

/** Sorts stably, with node2 before node10. Rows without a key come last in both directions. */
export function sorted<T>(rows: T[], key: (row: T) => SortKey, descending: boolean): T[] {
  const compare = (a: SortKey, b: SortKey) => {
    if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
    const order = typeof a === "number" && typeof b === "number" ? a - b : collator.compare(String(a), String(b));
    return descending ? -order : order;
  };
  return rows
    .map((row) => ({ row, key: key(row) }))
    .sort((a, b) => compare(a.key, b.key))
    .map(({ row }) => row);
}
