import type { Namespace, Portal, Spoke } from "../../lib/types";

/** What every section of the Set-up page starts from. */
export interface Inventory { namespaces: Namespace[]; portals: Portal[]; spokes: Spoke[] }

/** The owner and mode of a new directory in which every user may create files, as in /tmp. */
export const openToAll = { uid: 0, gid: 0, mode: "1777" };

/** Returns the namespaces in which a user or group of a tenant, or of none, can have roles. */
export const scopesOf = (namespaces: Namespace[], tenant?: string) =>
  namespaces.filter((n) => !tenant || n.tenant === tenant).map((n) => n.name);
