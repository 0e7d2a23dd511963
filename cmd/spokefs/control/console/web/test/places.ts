/** Every page and tab of the console. */
export const places = [
  "fabric", "jobs", "clients", "savings", "history", "data/files", "data/cache", "data/snapshots", "data/quotas", "residency",
  "setup/exports", "setup/spokes", "setup/namespaces", "setup/users", "setup/groups", "setup/keys", "setup/tenants",
  "audit/admin", "audit/access", "account",
];
