// What users and spokes may reach, as text and from text.
import type { Grant, Group, IDRange, Namespace, Portal, Role, RoleBinding, User } from "./types";

export const protocols = ["nfs", "fuse", "s3", "smb", "sftp", "ftp", "http"];

/** Those in which a user signs in. NFS and FUSE know only IDs. */
const userProtocols = protocols.filter((name) => name !== "nfs" && name !== "fuse");

/** The only name in a list of portals that reaches none. */
export const noPortal = "no-portal";

export const roles: Role[] = ["viewer", "operator", "admin"];

export const includes = (has: Role | undefined, needed: Role) => has !== undefined && roles.indexOf(has) >= roles.indexOf(needed);

/** Whether some roles include one in a namespace or, without a namespace, in the whole hub. */
export const allow = (held: RoleBinding[], { role, namespace }: RoleBinding) =>
  held.some((b) => includes(b.role, role) && (!b.namespace || b.namespace === namespace));

/** Whether both a portal and a spoke's grant for it allow a protocol. */
export const allowsProtocol = (protocol: string, portal: Portal, grant?: Grant) =>
  [portal.protocols, grant?.protocols].every((list) => list?.includes(protocol) ?? true);

export const roleText = (b: RoleBinding, tenant?: string) => `${b.role} of ${b.namespace ?? (tenant ? "the tenant" : "the hub")}`;

/** Returns a user's roles, each with the group that gives it, if any. */
export function rolesOf(user: User, groups: Group[]): (RoleBinding & { group?: string })[] {
  const own = groups.filter((g) => user.groups?.includes(g.name));
  return [...(user.roles ?? []), ...own.flatMap((g) => (g.roles ?? []).map((b) => ({ ...b, group: g.name })))];
}

export const lostRoles = (before: User, after: User, groups: Group[]) =>
  rolesOf(before, groups).filter((b) => !allow(rolesOf(after, groups), b));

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

/** Whether a portal admits NFS clients from the loopback address of host's kind. */
export function admitsLoopback({ clients }: Portal, host: string): boolean {
  const covers = (network: string) => {
    const [address = "", bits] = network.split("/");
    if (host === "[::1]") return address === "::1" || (address === "::" && Number(bits) < 128);
    const prefix = (ip: string) => Math.floor(ip.split(".").reduce((n, part) => n * 256 + Number(part), 0) / 2 ** (32 - Number(bits)));
    return prefix(address) === prefix("127.0.0.1");
  };
  return clients?.some(covers) ?? true;
}

/** Turns an address into a network. It leaves anything else as it was typed, for the hub's error. */
export function asNetwork(text: string): string {
  if (/^\d+(\.\d+){3}$/.test(text)) return `${text}/32`;
  return /^[\da-f]*:[\da-f:.]+$/i.test(text) ? `${text}/128` : text;
}
