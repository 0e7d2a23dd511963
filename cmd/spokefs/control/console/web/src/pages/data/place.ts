import { at, exists } from "../../lib/api";
import { joinPath } from "../../lib/format";
import { href } from "../../lib/router";
import type { Portal } from "../../lib/types";

/** A file or directory, now or as a snapshot has it. The API reaches files through portals, so path is relative to one. */
export interface Place { portal: Portal; path: string; snapshot?: string }

export const child = (place: Place, name: string): Place => ({ ...place, path: joinPath(place.path, name) });
export const placeName = ({ portal, path }: Place) => `${portal.name}:${path}`;
export const pathInNamespace = ({ portal, path }: Place) => joinPath(portal.path, path);
export const placeQuery = ({ portal, path, snapshot }: Place) => ({ namespace: portal.namespace, export: portal.name, path, snapshot });
export const browseHref = (place: Place) => href("data/files", placeQuery(place));
export const isTaken = ({ portal, path }: Place) => exists(at`/portals/${portal.name}/entries`, { path, limit: 1 });

/** Reads a path as clients write it, in which DIR/.snapshot/NAME is DIR in that snapshot. Without NAME, snapshot is "". */
export function placeAt(portal: Portal, path: string, snapshot?: string): Place {
  const names = joinPath(path).split("/");
  const i = names.indexOf(".snapshot");
  if (portal.snapshot) return { portal, path: joinPath(path) };
  return i < 0 ? { portal, path: joinPath(path), snapshot } : { portal, path: joinPath(...names.toSpliced(i, 2)), snapshot: names[i + 1] ?? "" };
}

/** Orders a namespace's portals so that the first shows the most of the live tree, and is writable if possible. */
export const widestFirst = (portals: Portal[]) =>
  portals.toSorted((a, b) => Number(!!a.snapshot) - Number(!!b.snapshot) ||
    a.path.length - b.path.length || Number(!!a.read_only) - Number(!!b.read_only));
