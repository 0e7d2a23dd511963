import { joinPath, relativeTo } from "./format";
import type { Portal } from "./types";

/** Returns the same place in the innermost other portal whose umask or audit would apply there. */
export function inStricterPortal(place: { portal: Portal; path: string }, portals: Portal[]) {
  const inner = portals.filter((p) => (p.umask ?? p.audit) && !p.snapshot && p.path.length > place.portal.path.length);
  for (const portal of inner.toSorted((a, b) => b.path.length - a.path.length)) {
    const path = relativeTo(portal.path, joinPath(place.portal.path, place.path));
    if (path) return { portal, path };
  }
  return undefined;
}
