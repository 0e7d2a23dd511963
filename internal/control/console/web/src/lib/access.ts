// What users and spokes may reach, as text and from text.
import type { Group, IDRange, Namespace, Portal, RoleBinding, User } from "./types";

export const protocols = ["nfs", "fuse", "s3", "smb", "sftp", "ftp", "http"];

/** Those in which a user signs in. NFS and FUSE know only IDs. */
const userProtocols = protocols.filter((name) => name !== "nfs" && name !== "fuse");

export const roleText = (b: RoleBinding, tenant?: string) => `${b.role} of ${b.namespace ?? (tenant ? "the tenant" : "the hub")}`;

/** Returns a user's roles, each with the group that gives it, if any. */
export function rolesOf(user: User, groups: Group[]): (RoleBinding & { group?: string })[] {
  const own = groups.filter((g) => user.groups?.includes(g.name));
  return [...(user.roles ?? []), ...own.flatMap((g) => (g.roles ?? []).map((b) => ({ ...b, group: g.name })))];
}

/** Returns the portals that admit a user, each with the protocols that do, and read-only if the user is. */
export function portalsOf(user: User, portals: Portal[], namespaces: Namespace[]): Portal[] {
  if (user.uid === undefined) return [];
  return portals
    .filter((p) => namespaces.some((n) => n.name === p.namespace && n.tenant === user.tenant) && (user.portals?.includes(p.name) ?? true))
    .filter((p) => user.namespaces?.includes(p.namespace) ?? true)
    .map((p) => ({
      ...p,
      read_only: p.read_only || user.read_only,
      protocols: userProtocols.filter((name) => p.protocols?.includes(name) ?? true),
    }))
    .filter((p) => p.protocols.length > 0);
}

/** Leaves an empty limit out of a request, because the hub refuses it. */
export const unlessEmpty = <T>(list: T[]) => (list.length > 0 ? list : undefined);

const maxID = 4294967294;

export function parseID(text: string): number {
  if (!/^\d+$/.test(text) || Number(text) > maxID) throw new Error(`"${text}" is not an ID from 0 to ${maxID}.`);
  return Number(text);
}

/** Parses 1000 or 1000-1999. */
export function parseRange(text: string): IDRange {
  const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(text) ?? [];
  if (!first || !last || Number(first) > Number(last)) throw new Error(`"${text}" is not an ID or a range such as 1000-1999.`);
  return { first: Number(first), last: Number(last) };
}

export const rangesText = (ranges: IDRange[] = []) =>
  ranges.map((r) => (r.first === r.last ? r.first : `${r.first}-${r.last}`)).join(", ");

/** Accepts PORTAL:/DIR, as the commands do, and the API's /PORTAL/DIR. */
export const homePath = (text: string) =>
  text.trim() && "/" + text.trimStart().replace(/^([^/:]+):/, "$1/").split("/").filter(Boolean).join("/");

/** Turns an address into a network. It leaves anything else as it was typed, for the hub's error. */
export function asNetwork(text: string): string {
  if (/^\d+(\.\d+){3}$/.test(text)) return `${text}/32`;
  return /^[\da-f]*:[\da-f:.]+$/i.test(text) ? `${text}/128` : text;
}
