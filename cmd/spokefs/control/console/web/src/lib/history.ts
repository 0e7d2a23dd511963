// The hub's history of capacity and traffic, as figures for charts and tables.
import { sum } from "./format";
import type { NamespaceHistory, SpokeHistory } from "./types";

export const daySeconds = 86_400;
export const secondsOf = (day: string) => Date.parse(day) / 1000;

/** Returns the 30 days that end with today. */
export const daysUpTo = (today: string) =>
  Array.from({ length: 30 }, (_, i) => new Date((secondsOf(today) - (29 - i) * daySeconds) * 1000).toISOString().slice(0, 10));

/** Adds up one day of several series. It returns null if none has a sample, which is not the same as zero. */
function total<D extends { day: string }>(series: { days: D[] }[], day: string, value: (d: D) => number): number | null {
  const found = series.flatMap((s) => s.days.filter((d) => d.day === day));
  return found.length > 0 ? sum(found, value) : null;
}

export interface Day {
  day: string;
  bytes: number | null;
  down: number | null;
  up: number | null;
}

export function totalsByDay(today: string, namespaces: NamespaceHistory[], spokes: SpokeHistory[]): Day[] {
  return daysUpTo(today).map((day) => ({
    day,
    bytes: total(namespaces, day, (d) => d.bytes),
    down: total(spokes, day, (d) => d.down_bytes),
    up: total(spokes, day, (d) => d.up_bytes),
  }));
}

export const sizeNow = (n: NamespaceHistory) => (n.removed ? 0 : (n.days.at(-1)?.bytes ?? 0));

export const growth = (n: NamespaceHistory) => sizeNow(n) - n.bytes_before;
