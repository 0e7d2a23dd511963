import type { Namespace, Portal, Spoke } from "../../lib/types";

/** What every section of the Set-up page starts from. */
export interface Inventory { namespaces: Namespace[]; portals: Portal[]; spokes: Spoke[] }

/** The owner and mode of a new directory in which every user may create files, as in /tmp. */
export const openToAll = { uid: 0, gid: 0, mode: "1777" };
