const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];

export const GiB = 2 ** 30;

export function bytes(n: number): string {
  let unit = 0;
  for (; Math.abs(n) >= 1000 && unit < units.length - 1; unit++) n /= 1024;
  return `${n.toFixed(unit === 0 || Math.abs(n) >= 100 ? 0 : 1)} ${units[unit]}`;
}

/** The units in which sizes are typed. */
export const sizeUnits = units.slice(0, -1);

export const sizeOf = (number: number, unit: string) => Math.ceil(number * 1024 ** units.indexOf(unit));

/** Returns the shortest number, and its unit, from which sizeOf gives exactly n. */
export function sizeParts(n: number): { number: string; unit: string } {
  return sizeUnits
    .map((unit, i) => ({ number: String(Number((n / 1024 ** i).toFixed(3))), unit }))
    .filter(({ number, unit }) => sizeOf(Number(number), unit) === n)
    .reduce((best, next) => (next.number.length < best.number.length ? next : best));
}

export const sentence = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);
export const rate = (bytesPerSecond: number) => bytes(bytesPerSecond) + "/s";
export const count = (n: number) => n.toLocaleString("en-US");
export const plural = (n: number, noun: string) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;
export const sum = <T>(items: T[], value: (item: T) => number | undefined) => items.reduce((total, item) => total + (value(item) ?? 0), 0);

/** Rounds down, so that 100% means all. */
export const percent = (part: number, whole: number) => (whole > 0 ? `${Math.floor((100 * part) / whole)}%` : "–");

export function duration(ns: number): string {
  const s = ns / 1e9;
  if (s < 1) return `${(s * 1000).toFixed(s > 0 && s < 0.01 ? 1 : 0)} ms`;
  if (s < 60) return `${s.toFixed(s < 10 ? 1 : 0)} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min` + (s % 60 >= 1 ? ` ${Math.floor(s % 60)} s` : "");
  return s < 2 * 86400 ? `${(s / 3600).toFixed(1)} h` : `${Math.floor(s / 86400)} days`;
}

/** Formats a time in the browser's zone, as 2026-03-01 14:00:05. */
export function time(rfc3339: string): string {
  const t = new Date(rfc3339);
  if (isNaN(t.getTime())) return rfc3339;
  return new Date(t.getTime() - t.getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace("T", " ");
}

export function ago(rfc3339: string): string {
  const ms = Date.now() - Date.parse(rfc3339);
  return ms >= 60_000 ? `${duration((ms - (ms % 60_000)) * 1e6)} ago` : "just now";
}

export function money(amount: number, currency: string): string {
  const small = amount !== 0 && Math.abs(amount) < 0.1;
  return amount.toLocaleString("en-US", { style: "currency", currency, ...(small && { maximumSignificantDigits: 2 }) });
}

/** Formats a price, which unlike a cost is not rounded to cents. */
export const unitPrice = (amount: number, currency: string) =>
  amount.toLocaleString("en-US", { style: "currency", currency, maximumFractionDigits: 10 });

/** Spells out control characters and those that reorder text, with which one name could pass for another. */
export function visible(text: string): string {
  return text.replace(/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Joins paths into a clean absolute one. */
export function joinPath(...paths: string[]): string {
  const names: string[] = [];
  for (const name of paths.join("/").split("/")) {
    if (name === "..") names.pop();
    else if (name !== "" && name !== ".") names.push(name);
  }
  return "/" + names.join("/");
}

/** Resolves what was typed as the new path of a file. Without a leading slash, it begins in the file's directory. */
export const beside = (path: string, typed: string) => (typed.startsWith("/") ? joinPath(typed) : joinPath(path, "..", typed));

/** Returns path as seen from dir, or undefined if it is not at or below dir. */
export function relativeTo(dir: string, path: string): string | undefined {
  return dir === "/" || path === dir || path.startsWith(dir + "/") ? joinPath(path.slice(dir.length)) : undefined;
}
