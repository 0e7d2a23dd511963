// What the signed-in user may do. This only decides what to show: the hub checks every request.
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { allow, includes } from "./access";
import type { Identity, Role } from "./types";

export class Me {
  constructor(readonly identity: Identity) {}

  /** Whether the user has a role in a namespace or, without one, in the whole hub. */
  can(role: Role, namespace?: string): boolean {
    return allow(this.identity.roles, { role, namespace });
  }

  canSomewhere(role: Role): boolean {
    return this.identity.roles.some((b) => includes(b.role, role)) || this.canInTenant(role);
  }

  /** Whether the user has a role over users, keys and new namespaces: those of the hub, or of the user's tenant. */
  canInTenant(role: Role): boolean {
    return this.can(role) || includes(this.identity.tenant_role, role);
  }
}

export const MeContext = createContext(new Me({ user: "", token: "", roles: [], expires: "" }));
export const useMe = () => useContext(MeContext);
