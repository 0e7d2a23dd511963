// What operations have warned of. Warnings stay until they are dismissed, because one may say how to undo a change.
import { Store } from "./store";

export const warnings = new Store<string[]>([]);

export function warn(texts: string[]) {
  if (texts.length > 0) warnings.set([...new Set([...warnings.value, ...texts])]);
}

/** Takes the warnings of a response. The hub percent-encodes each, and the browser joins them with commas. */
export function takeWarnings(header: (name: string) => string | null) {
  warn(header("Spokefs-Warning")?.split(",").map((text) => decodeURIComponent(text.trim())) ?? []);
}
