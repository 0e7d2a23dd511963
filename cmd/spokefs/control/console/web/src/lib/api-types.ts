// Generated from cmd/spokefs/control/ops by 'make generate'. Do not edit.

export interface Access {
  uid: number;
  gid: number;
  mode: string;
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
  inode?: number;
  refused?: string;
  uncertain?: boolean;
  until?: string;
  reason?: string;
  lost?: number;
}

export interface AccessPage {
  entries: AccessEntry[];
  more: boolean;
}

export interface Activity {
  node: string;
  interval_ns: number;
  protocols: ProtocolActivity[];
  read_bytes: number;
  written_bytes: number;
  cache_hits: number;
  cache_misses: number;
  waited_ns: number;
  wan_received_bytes: number;
  wan_sent_bytes: number;
  cache: Cache;
  unsynced_bytes: number;
  link?: Link;
  jobs: PrefetchReport[];
  findings: Finding[];
  hot_paths: HotPath[];
}

export interface AttachedHub {
  name: string;
  node: string;
  portals: string[];
  problem?: string;
  site_cache?: SiteCache;
}

export interface AuditEntry {
  id: string;
  time: string;
  node: string;
  user?: string;
  token?: string;
  from?: string;
  action: string;
  namespace?: string;
  tenant?: string;
  target?: string;
  details?: unknown;
  outcome: string;
  error?: string;
  count?: number;
}

export interface AuditPage {
  items: AuditEntry[];
  next?: string;
  unreachable?: string[];
}

export interface AvoidedPeer {
  name: string;
  address: string;
  reason: string;
}

export interface BackgroundJob {
  name: string;
  namespace?: string;
  error?: string;
  failing_ns?: number;
  stalled_ns?: number;
  patience_ns: number;
  refused?: boolean;
}

export interface Backup {
  name: string;
  taken: string;
}

export interface BackupStatus {
  last?: string;
  every_ns: number;
  error?: string;
}

export interface BrowserCredentials {
  user?: string;
  password?: string;
  link?: string;
  oidc?: OIDCCode;
}

export interface BrowserSession {
  csrf_token: string;
  expires: string;
}

export interface BucketSpace {
  namespace: string;
  live_bytes: number;
  snapshot_bytes: number;
  backup_bytes: number;
  garbage_bytes: number;
  fragment_bytes: number;
  freed_by?: string;
  measured: string;
}

export interface Cache {
  bytes: number;
  limit: number;
  hits: number;
  misses: number;
  corrupt: number;
  evictions: number;
}

export interface CacheDisk {
  dir: string;
  bytes: number;
  error?: string;
}

export interface Cached {
  bytes: number;
  samples: number;
  counted?: string;
  sites: SiteCached[];
}

export interface CapacityDay {
  day: string;
  bytes: number;
  files: number;
}

export interface CheckRequest {
  namespace?: string;
  repair?: boolean;
}

export interface Credentials {
  user?: string;
  password?: string;
  id_token?: string;
  access_token?: string;
}

export interface DataKey {
  scope: string;
  version: number;
  master: string;
  tenant?: string;
  tenant_key?: number;
}

export interface DiskUsage {
  total: UsageShare;
  directories: UsageShare[];
  owners: UsageShare[];
  truncated?: boolean;
}

export interface Drained {
  bytes: number;
  files: number;
}

export interface EgressPrice {
  per_gib: number;
  currency: string;
}

export interface Endpoint {
  protocol: string;
  address: string;
  note?: string;
}

export interface Entry {
  name?: string;
  raw_name?: string;
  type: string;
  mode: string;
  links: number;
  uid: number;
  gid: number;
  size: number;
  modified: string;
  snapshots?: string[];
  total?: Total;
}

export interface Error {
  code: string;
  message: string;
}

export interface Evicted {
  files: number;
  bytes: number;
  pinned_bytes: number;
}

export interface Export {
  id: string;
  path: string;
  target: string;
  snapshot?: string;
  every_ns?: number;
  verify?: boolean;
  state: string;
  taken?: string;
  finished?: string;
  error?: string;
  files: number;
  bytes: number;
  done_bytes: number;
  sent: number;
  sent_bytes: number;
  removed: number;
  special: number;
  skipped: number;
  notes?: string[];
}

export interface ExportSpec {
  path: string;
  target: string;
  snapshot?: string;
  every_ns?: number;
  verify?: boolean;
}

export interface Fabric {
  hub_nodes: FabricNode[];
  spoke_nodes: FabricNode[];
  bucket: Requests;
  space?: BucketSpace[];
  last_backup?: string;
  standby?: StandbyStatus;
  findings: Finding[];
}

export interface FabricNode {
  name: string;
  state: string;
  error?: string;
  machine?: string;
  version?: string;
  up_ns?: number;
  leads?: string[];
  lease?: string;
  round_trip_ns?: number;
  lag_ns?: number;
  unsynced_bytes?: number;
  egress_today?: number;
  egress_limit?: number;
  download?: Flow;
  upload?: Flow;
}

export interface Finding {
  code: string;
  severity: string;
  node: string;
  namespace?: string;
  summary: string;
  action: string;
  cause?: string;
}

export interface Flow {
  logical: number;
  pending: number;
  saved_by_cache: number;
  saved_by_deduplication: number;
  saved_by_deltas: number;
  saved_by_compression: number;
  surplus: number;
  metadata: number;
  socket: number;
  rate_limit?: number;
  throttled_ns: number;
}

export interface Garbage {
  kinds: GarbageKind[];
  unknown?: string[];
  missing?: string[];
  missing_packs: number;
}

export interface GarbageKind {
  kind: string;
  objects: number;
  bytes: number;
  live: number;
}

export interface Grant {
  namespace: string;
  read_only?: boolean;
  uids?: IDRange[];
  gids?: IDRange[];
  bytes?: number;
  protocols?: string[];
  direct_reads?: boolean;
  direct_writes?: boolean;
}

export interface Group {
  name: string;
  roles?: RoleBinding[];
  oidc?: string;
  tenant?: string;
}

export interface Held {
  ino: number;
  path: string;
  node: string;
  since: string;
  until?: string;
}

export interface Holder {
  name: string;
  uid: number;
  gid: number;
  groups?: number[];
}

export interface HotPath {
  namespace: string;
  path: string;
  bytes: number;
  waited_ns: number;
}

export interface HubCounts {
  commands: number;
  recalls: number;
  recalls_pending: number;
  sessions_expired: number;
  held_files: number;
  has_parked?: boolean;
  stalled_locks?: number;
  silent_node?: string;
  failing_exports?: number;
  export_problem?: string;
  failing_imports?: number;
  import_problem?: string;
  full_quotas?: number;
  quota_problem?: string;
  unscheduled?: boolean;
  duplicate_nodes?: number;
  duplicate_node?: string;
  snapshot_delay_ns?: number;
  snapshot_problem?: string;
  log_ahead_ns?: number;
  space?: BucketSpace;
}

export interface HubJoinRequest {
  ttl_ns?: number;
}

export interface HubNode {
  name: string;
  addr: string;
  cluster: string;
  leads: string[];
  state: string;
  last_seen?: string;
  error?: string;
  join?: JoinProgress;
}

export interface IDRange {
  first: number;
  last: number;
}

export interface Identity {
  user: string;
  token: string;
  roles: RoleBinding[];
  narrowed?: boolean;
  session?: boolean;
  expires: string;
  invited?: boolean;
  has_smb_password?: boolean;
  tenant?: string;
  tenant_role?: "viewer" | "operator" | "admin";
}

export interface Import {
  id: string;
  source: string;
  path: string;
  uid?: number;
  gid?: number;
  migrate?: boolean;
  every_ns?: number;
  metadata?: boolean;
  stage: string;
  active: boolean;
  paused: boolean;
  error?: string;
  listed: number;
  bytes: number;
  added: number;
  updated: number;
  removed: number;
  skipped: number;
  notes?: string[];
  archived: number;
  migrated: number;
  migrated_bytes: number;
  unreadable: number;
}

export interface ImportRequest {
  source: string;
  path: string;
  uid?: number;
  gid?: number;
  migrate?: boolean;
  every_ns?: number;
  metadata?: boolean;
}

export interface Job {
  id: string;
  kind: string;
  namespace?: string;
  node: string;
  user: string;
  state: string;
  progress: Progress;
  started: string;
  finished?: string;
  error?: Error;
  warnings?: string[];
  result?: unknown;
}

export interface JoinProgress {
  groups: number;
  copied: number;
  size: number;
  behind: number;
  stalled_ns: number;
}

export interface JoinRequest {
  grants?: Grant[];
  ttl_ns?: number;
  uses?: number;
}

export interface JoinToken {
  token: string;
}

export interface KeptJournal {
  node: string;
  namespace: string;
  orphaned?: boolean;
}

export interface Key {
  access_key_id: string;
  secret_access_key?: string;
  uid?: number;
  gid?: number;
  buckets?: string[];
  read_only?: boolean;
  prefix?: string;
  expires?: string;
  tenant?: string;
  name?: string;
  owner?: string;
  last_used?: string;
}

export interface LabelValues {
  region?: string[];
  country?: string[];
  provider?: string[];
}

export interface Labels {
  region?: string;
  country?: string;
  provider?: string;
}

export interface LabelsSince {
  since: string;
  labels: Labels;
}

export interface Link {
  error?: string;
  content_error?: string;
  down: Flow;
  up: Flow;
  egress_today: number;
  egress_limit?: number;
  prefetch_stopped?: boolean;
  reads_stopped?: boolean;
  direct_bytes?: number;
  direct_failures?: number;
  direct_error?: string;
  direct_paused?: boolean;
  direct_write_bytes?: number;
  direct_write_failures?: number;
  direct_write_error?: string;
  direct_write_paused?: boolean;
  direct_offered?: string[];
}

export interface NFSClient {
  node: string;
  address: string;
  name?: string;
  version: string;
  calls: number;
  read_bytes: number;
  written_bytes: number;
  opens: number;
  locks: number;
}

export interface NFSClientID {
  address: string;
  name?: string;
}

export interface NFSRelief {
  drained: boolean;
  nodes: number;
}

export interface Namespace {
  name: string;
  id: string;
  prefix: string;
  leader?: string;
  bytes: number;
  files: number;
  chunk_size: number;
  tenant?: string;
}

export interface NamespaceAtSpoke {
  namespace: string;
  spoke: string;
  reason?: string;
}

export interface NamespaceHistory {
  name: string;
  removed?: boolean;
  days: CapacityDay[];
  bytes_before: number;
}

export interface NamespaceStatus {
  name: string;
  id: number;
  leading?: boolean;
  leader?: string;
  voters?: number;
  term?: number;
  applied?: number;
  sessions?: string[];
  state?: string;
  dirty?: number;
  dirty_bytes?: number;
  parked?: number;
  scrubbed?: number;
  bad_packs?: number;
  lost?: number;
  usage: Usage;
  lapsed_ns?: number;
  steps?: number;
  journal?: string;
  copy_at?: string;
  copy_missing?: boolean;
  journal_error?: string;
  stopped_jobs?: StoppedJob[];
  expired_nodes?: string[];
  single_copy?: number;
  held?: Held[];
  grant_withdrawn?: boolean;
  unconfirmed?: boolean;
  added?: Record<string, number>;
  spoke?: SpokeCounts;
  hub?: HubCounts;
}

export interface NewSSHKey {
  key: string;
}

export interface OIDCCode {
  code: string;
  verifier: string;
  redirect_uri: string;
}

export interface OIDCProvider {
  issuer: string;
  client_id: string;
  scopes: string[];
  public_secret?: string;
  wants_access_token?: boolean;
}

export interface OIDCStart {
  url: string;
  state: string;
  verifier: string;
}

export interface OIDCStartRequest {
  redirect_uri: string;
}

export interface Outcome {
  status: string;
  codes?: string[];
}

export interface ParkedFile {
  path: string;
  original_path?: string;
  size: number;
  parked: string;
  incomplete?: boolean;
  valid_ranges?: string;
  skipped?: string;
}

export interface PasswordChange {
  password: string;
  current?: string;
}

export interface PendingRaise {
  to: number;
  at?: string;
  held?: boolean;
  obstacle?: string;
}

export interface PlanResult {
  job: string;
  files: number;
  bytes: number;
  skipped: number;
  examples?: string[];
}

export interface Portal {
  name: string;
  namespace: string;
  path: string;
  read_only?: boolean;
  protocols?: string[];
  clients?: string[];
  no_root_squash?: boolean;
  privileged_ports?: boolean;
  squash_uid?: number;
  squash_gid?: number;
  durable: string;
  hold_max_ns?: number;
  stale_ok_ns?: number;
  sync_on_close?: boolean;
  orphan_hold_ns?: number;
  fail_after_ns?: number;
  prefetch?: string;
  audit?: boolean;
  delegations?: boolean;
  umask?: string;
  snapshot?: string;
}

export interface PrefetchEpochReport {
  number: number;
  opens: number;
  hits: number;
  read_bytes: number;
  waited_ns: number;
}

export interface PrefetchExplanation {
  size: number;
  cached_bytes: number;
  pinned_bytes: number;
  job?: number;
  reasons: string[];
}

export interface PrefetchJob {
  id: number;
  root?: number;
  path?: string;
  plans?: string[];
  clients?: string[];
  pattern: string;
  epoch?: number;
  files: number;
  bytes: number;
  records?: number;
  advice?: string[];
  opens: number;
  hits: number;
  read_bytes: number;
  waited_ns: number;
  waiting?: number;
  waited_bytes?: number;
  fetched_bytes?: number;
  held_bytes: number;
  cache_needed_bytes: number;
  idle_ns: number;
  models?: PrefetchModelReport[];
  epochs?: PrefetchEpochReport[];
}

export interface PrefetchModelReport {
  name: string;
  fetched_bytes: number;
  used_bytes: number;
  late_bytes: number;
  wasted_bytes: number;
}

export interface PrefetchReport {
  namespace: string;
  rtt_ns: number;
  bandwidth: number;
  lost_accesses: number;
  jobs: PrefetchJob[];
  pending?: number;
  total?: PrefetchModelReport;
  spent_ns?: Record<string, number>;
  spent_lately_ns?: Record<string, number>;
  limit?: string;
}

export interface Progress {
  stage: string;
  done: number;
  total: number;
  unit: string;
}

export interface ProtocolActivity {
  protocol: string;
  requests: number;
  failed: number;
  read_bytes: number;
  written_bytes: number;
  time_ns: number;
}

export interface PurgeTarget {
  namespace?: string;
  spoke: string;
  node?: string;
}

export interface Quota {
  namespace: string;
  path: string;
  bytes?: number;
  inodes?: number;
  used?: number;
  used_inodes?: number;
  counting?: boolean;
}

export interface QuotaLimits {
  bytes?: number;
  inodes?: number;
}

export interface RaftGroup {
  name: string;
  leader?: string;
  leading: boolean;
  term: number;
  voters: number;
  applied: number;
}

export interface ReleaseRequest {
  path: string;
  accept_loss: boolean;
}

export interface Released {
  files: Held[];
}

export interface RenameRequest {
  path: string;
  to: string;
}

export interface Requests {
  puts: number;
  gets: number;
  heads: number;
  deletes: number;
  lists: number;
  fault?: string;
}

export interface Residency {
  namespace: string;
  rule?: ResidencyRule;
  rule_set?: string;
  recorded_since?: string;
  sites: ResidencySite[];
}

export interface ResidencyEffect {
  applied: boolean;
  barred?: NamespaceAtSpoke[];
  admitted?: NamespaceAtSpoke[];
  warnings?: string[];
}

export interface ResidencyNode {
  node: string;
  state: string;
  first?: string;
  purged?: string;
  written_off?: string;
  encrypted?: boolean;
  unpublished_files?: number;
  unpublished_bytes?: number;
  discarded_files?: number;
  problem?: string;
}

export interface ResidencyRule {
  allow?: LabelValues;
  deny?: LabelValues;
  hub_only?: boolean;
}

export interface ResidencySite {
  spoke: string;
  labels: Labels;
  state: string;
  reason?: string;
  granted: boolean;
  first?: string;
  barred?: string;
  purged?: string;
  before_records?: boolean;
  discard?: boolean;
  label_history?: LabelsSince[];
  nodes: ResidencyNode[];
}

export interface RestorePreview {
  exists: boolean;
  replaced: number;
  paths?: string[];
}

export interface RestoreRequest {
  snapshot: string;
  path: string;
  to?: string;
  with_access?: boolean;
}

export interface RoleBinding {
  role: "viewer" | "operator" | "admin";
  namespace?: string;
}

export interface Rotation {
  namespace: string;
  rewrite: boolean;
  tenant?: string;
}

export interface SMBPassword {
  password: string;
}

export interface SSHKey {
  fingerprint: string;
  type: string;
  comment?: string;
}

export interface Schedule {
  tiers: Tier[];
}

export interface SchedulePreview {
  removed?: string[];
}

export interface ScrubRequest {
  only_bad?: boolean;
}

export interface SignInOptions {
  authority: string;
  oidc?: OIDCProvider;
}

export interface SiteCache {
  address: string;
  nodes: number;
  bytes: number;
  received_bytes: number;
  sent_bytes: number;
  avoided?: AvoidedPeer[];
  journals?: KeptJournal[];
}

export interface SiteCached {
  spoke: string;
  nodes: number;
  cached: number;
  pinned: number;
  error?: string;
}

export interface Snapshot {
  name: string;
  path: string;
  taken: string;
  auto: boolean;
}

export interface SnapshotRequest {
  path?: string;
  crash?: boolean;
}

export interface Spoke {
  name: string;
  revoked: boolean;
  grants: Grant[];
  nodes: string[];
  labels: Labels;
  barred?: string[];
  machines?: Record<string, string>;
}

export interface SpokeCounts {
  read_bytes: number;
  written_bytes: number;
  cache_hits: number;
  cache_misses: number;
  cache_late: number;
  waits: number;
  waited_ns: number;
  waiting_jobs?: number;
  prefetch_used_bytes: number;
  prefetch_late_bytes: number;
  prefetch_wasted_bytes: number;
  rights: number;
  recalls: number;
  sessions_lost: number;
  lease_left_ns: number;
  round_trip_ns: number;
  lag_ns: number;
  clock_offset_ns?: number;
}

export interface SpokeHistory {
  name: string;
  days: TrafficDay[];
}

export interface SpokeNode {
  spoke: string;
  node: string;
  encrypted: boolean;
  keys_issued: number;
  last_key?: string;
  revoked?: string;
}

export interface StandbyStatus {
  address: string;
  lag_ns: number;
  incomplete?: boolean;
  copying?: string[];
  left_out?: string[];
  copied_bytes: number;
  error?: string;
  paused?: boolean;
  silent_ns?: number;
  last_report?: string;
  report_error?: string;
}

export interface Status {
  node: string;
  machine?: string;
  role: string;
  version: string;
  pid: number;
  up_ns: number;
  namespaces: NamespaceStatus[];
  portals: string[];
  endpoints: Endpoint[];
  wan: Wan;
  cache: Cache;
  bucket: Requests;
  problems?: string[];
  members?: HubNode[];
  hub_cache?: Cache;
  cache_disks?: CacheDisk[];
  site_cache?: SiteCache;
  hubs?: AttachedHub[];
  tenants?: TenantShare[];
  nfs_relief?: NFSRelief;
  expires: string;
  renewal?: string;
  speaks: Versions;
  level: number;
  raise?: PendingRaise;
  findings: Finding[];
  time?: string;
  refresh_error?: string;
  reload_error?: string;
  smb_problems?: string[];
  refusing_mounts?: string[];
  purge_problems?: string[];
  disk_problem?: string;
  secret_problems?: string[];
  journal_limit?: number;
  link?: Link;
  groups?: RaftGroup[];
  backup?: BackupStatus;
  standby?: StandbyStatus;
  waiting?: Waiting[];
  background_jobs?: BackgroundJob[];
}

export interface StoppedJob {
  process_group: number;
  uid: number;
  portal: string;
  shares?: boolean;
  silent_node?: boolean;
}

export interface Subtree {
  portal: string;
  path: string;
}

export interface Tenant {
  name: string;
  max_bytes?: number;
  max_namespaces?: number;
  weight?: number;
  created?: string;
  namespaces?: string[];
  allotted_bytes: number;
  bytes: number;
}

export interface TenantShare {
  name: string;
  share: number;
  cache_bytes: number;
}

export interface Tier {
  every_ns: number;
  keep: number;
}

export interface Token {
  user: string;
  name: string;
  roles?: RoleBinding[];
  session?: boolean;
  created: string;
  expires: string;
  secret?: string;
}

export interface TokenRequest {
  name: string;
  ttl_ns?: number;
  roles?: RoleBinding[];
}

export interface Total {
  bytes: number;
  files: number;
  directories: number;
  counted?: string;
}

export interface TrafficDay {
  day: string;
  down_bytes: number;
  up_bytes: number;
}

export interface UndeleteRequest {
  packs?: string[];
}

export interface Undeleted {
  recovered: number;
}

export interface Usage {
  Bytes: number;
  FreeBytes: number;
  Inodes: number;
  FreeInodes: number;
}

export interface UsageHistory {
  node: string;
  today: string;
  namespaces: NamespaceHistory[];
  spokes: SpokeHistory[];
}

export interface UsageShare {
  name: string;
  bytes: number;
  files: number;
}

export interface User {
  name: string;
  roles?: RoleBinding[];
  groups?: string[];
  uid?: number;
  gids?: number[];
  disabled?: boolean;
  expires?: string;
  oidc?: string;
  portals?: string[];
  read_only?: boolean;
  home?: string;
  tenant?: string;
  namespaces?: string[];
  has_password?: boolean;
  has_smb_password?: boolean;
}

export interface Versions {
  Min: number;
  Max: number;
}

export interface Waiting {
  namespace?: string;
  for: string;
  count: number;
  longest_ns: number;
  stalled_ns: number;
  protocol?: string;
}

export interface Wan {
  sent: number;
  received: number;
  asked: number;
  raw: number;
  stored: number;
}

export interface WarmJob {
  id: number;
  portal: string;
  path: string;
  include?: string[];
  exclude?: string[];
  budget?: number;
  pin?: boolean;
  holder?: Holder;
  site?: boolean;
  state: string;
  pinned?: boolean;
  files: number;
  bytes: number;
  done_bytes: number;
  over_budget?: number;
  error?: string;
  site_key?: string;
  nodes?: number;
  site_view?: number;
}

export interface WarmRequest {
  portal: string;
  path: string;
  include?: string[];
  exclude?: string[];
  budget?: number;
  pin?: boolean;
  holder?: Holder;
  site?: boolean;
}
