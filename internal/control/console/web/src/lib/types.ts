// The fields of the admin API that the console uses. docs/reference/openapi.json has them all. Go sends null for an empty list in some places.

export interface Page<T> { items: T[]; next?: string }

export type Role = "viewer" | "operator" | "admin";
export interface RoleBinding { role: Role; namespace?: string }
export interface Identity { user: string; roles: RoleBinding[]; tenant?: string; tenant_role?: Role }
export interface User { name: string; roles?: RoleBinding[]; groups?: string[]; uid?: number; disabled?: boolean; has_password?: boolean; tenant?: string }
export interface Tenant { name: string; max_bytes?: number; max_namespaces?: number; weight?: number; namespaces?: string[]; bytes?: number }
export interface Key { access_key_id: string; secret_access_key?: string; uid?: number; buckets?: string[]; read_only?: boolean; prefix?: string; expires?: string }

export interface Finding { code: string; severity: "critical" | "warning"; node: string; namespace?: string; summary: string; action: string }

export interface Flow {
  logical: number;
  pending: number;
  saved_by_cache: number;
  saved_by_deduplication: number;
  saved_by_compression: number;
  surplus: number;
  metadata: number;
  socket: number;
}

export interface FabricNode {
  name: string;
  state: "up" | "joining" | "unknown" | "down";
  error?: string;
  version?: string;
  up_ns?: number;
  leads?: string[];
  lease?: string;
  round_trip_ns?: number;
  unsynced_bytes?: number;
  download?: Flow;
  upload?: Flow;
}

export interface Fabric { hub_nodes: FabricNode[]; spoke_nodes: FabricNode[]; bucket?: { fault?: string }; last_backup?: string; findings: Finding[] }
export interface Endpoint { protocol: string; address: string }

export interface Status {
  node: string;
  version: string;
  up_ns: number;
  endpoints: Endpoint[] | null;
  portals: string[] | null;
  findings: Finding[] | null;
  namespaces: { name: string; spoke?: { round_trip_ns: number } }[] | null;
}

export interface Namespace { name: string; bytes: number; files: number; tenant?: string }
export interface Portal { name: string; namespace: string; path: string; read_only?: boolean; protocols?: string[]; clients?: string[]; no_root_squash?: boolean; audit?: boolean }
export interface Grant { namespace: string; read_only?: boolean; protocols?: string[] }
export interface Labels { region?: string; country?: string; provider?: string }
export interface Spoke { name: string; revoked: boolean; grants: Grant[]; nodes: string[]; labels?: Labels; barred?: string[] }

export interface Total { bytes: number; files: number; directories: number; counted?: string }
export interface SiteCached { spoke: string; nodes: number; cached: number; pinned: number; error?: string }
export interface Cached { bytes: number; counted?: string; sites: SiteCached[] }

export interface Entry {
  name: string;
  raw_name?: string;
  type: string;
  mode: string;
  uid: number;
  gid: number;
  size: number;
  modified: string;
  snapshots?: string[];
  total?: Total;
}

export interface Snapshot { name: string; path: string; taken: string; auto: boolean }
export interface Quota { path: string; bytes?: number; inodes?: number; used?: number; used_inodes?: number; counting?: boolean }
export interface Job { id: string; state: string; error?: { message: string } }

export interface WarmJob {
  id: number;
  portal: string;
  path: string;
  state: "queued" | "scanning" | "fetching" | "done" | "failed" | "canceled";
  pin?: boolean;
  pinned?: boolean;
  files: number;
  bytes: number;
  done_bytes: number;
  error?: string;
}

export interface Reads { opens: number; hits: number; read_bytes: number; waited_ns: number }
export interface Epoch extends Reads { number: number }
export interface Model { name: string; fetched_bytes: number; used_bytes: number; late_bytes: number; wasted_bytes: number }

export interface TrainingJob extends Reads {
  id: number;
  path?: string;
  plans?: string[];
  pattern: string;
  epoch?: number;
  files: number;
  bytes: number;
  cache_needed_bytes: number;
  idle_ns: number;
  models?: Model[];
  epochs?: Epoch[];
}

export interface PrefetchReport { namespace: string; jobs: TrainingJob[] | null }
export interface EgressPrice { per_gib: number; currency: string }

export interface AuditEntry {
  id: string;
  time: string;
  node: string;
  user?: string;
  tenant?: string;
  token?: string;
  from?: string;
  action: string;
  namespace?: string;
  target?: string;
  details?: unknown;
  outcome: string;
  error?: string;
  count?: number;
}

export interface AccessEntry {
  time: string;
  namespace?: string;
  site?: string;
  node?: string;
  portal?: string;
  protocol?: string;
  user?: string;
  uid?: number;
  client?: string;
  action: string;
  path?: string;
  to?: string;
  raw_path?: string;
  raw_to?: string;
  refused?: string;
  uncertain?: boolean;
  until?: string;
  reason?: string;
  lost?: number;
}
