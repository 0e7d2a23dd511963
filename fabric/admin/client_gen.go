// Code generated from cmd/spokefs/control/ops by 'make generate'. DO NOT EDIT.

package admin

import (
	"context"
	"io"
	"net/url"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/prefetch"
)

// Users lists the users.
func (c *Client) Users(ctx context.Context) ([]User, error) {
	return call[[]User](ctx, c, "GET /v1/users", nil, nil)
}

// SetUser creates or replaces a user. The passwords, SSH keys and tokens stay.
func (c *Client) SetUser(ctx context.Context, u User) error {
	return c.do(ctx, "POST /v1/users", nil, u, nil)
}

// RemoveUser removes a user and the user's tokens.
func (c *Client) RemoveUser(ctx context.Context, name string) error {
	return c.do(ctx, "POST /v1/users/remove", nil, name, nil)
}

// SetPassword sets or removes a password, and ends the user's sessions.
func (c *Client) SetPassword(ctx context.Context, p PasswordChange) error {
	return c.do(ctx, "POST /v1/users/password", nil, p, nil)
}

// Groups lists the groups.
func (c *Client) Groups(ctx context.Context) ([]UserGroup, error) {
	return call[[]UserGroup](ctx, c, "GET /v1/groups", nil, nil)
}

// SetGroup creates or replaces a group.
func (c *Client) SetGroup(ctx context.Context, g UserGroup) error {
	return c.do(ctx, "POST /v1/groups", nil, g, nil)
}

// RemoveGroup removes a group.
func (c *Client) RemoveGroup(ctx context.Context, name string) error {
	return c.do(ctx, "POST /v1/groups/remove", nil, name, nil)
}

// WarmJobs lists the pins, the running jobs and the latest finished ones.
func (c *Client) WarmJobs(ctx context.Context) ([]WarmJob, error) {
	return call[[]WarmJob](ctx, c, "GET /v1/warm", nil, nil)
}

// Warm starts a warm-up or a pin. Pinning a subtree again refreshes its pin.
func (c *Client) Warm(ctx context.Context, r WarmRequest) (WarmJob, error) {
	return call[WarmJob](ctx, c, "POST /v1/warm", nil, r)
}

// CancelWarm stops a warm-up. What it has fetched stays cached.
func (c *Client) CancelWarm(ctx context.Context, id int) (WarmJob, error) {
	return call[WarmJob](ctx, c, "POST /v1/warm/cancel", nil, id)
}

// ResumeWarm runs a job again, fetching only what is missing.
func (c *Client) ResumeWarm(ctx context.Context, id int) (WarmJob, error) {
	return call[WarmJob](ctx, c, "POST /v1/warm/resume", nil, id)
}

// Unpin removes the pins at and below a path, and returns them; NotExist if there is none.
func (c *Client) Unpin(ctx context.Context, s Subtree) ([]WarmJob, error) {
	return call[[]WarmJob](ctx, c, "POST /v1/unpin", nil, s)
}

// Evict drops a subtree's content from the cache, except what is pinned.
func (c *Client) Evict(ctx context.Context, s Subtree) (Evicted, error) {
	return call[Evicted](ctx, c, "POST /v1/evict", nil, s)
}

// Jobs returns what prefetch does for the jobs that read at the node, by namespace.
func (c *Client) Jobs(ctx context.Context) ([]PrefetchReport, error) {
	return call[[]PrefetchReport](ctx, c, "GET /v1/jobs", nil, nil)
}

// Explain says why a file is or is not in the cache.
func (c *Client) Explain(ctx context.Context, portal string, path string) (prefetch.Explanation, error) {
	return call[prefetch.Explanation](ctx, c, "GET /v1/explain", url.Values{"portal": {portal}, "path": {path}}, nil)
}

// Trace writes the reads of a portal's namespace as CSV, for the given time or, if that is 0, until ctx ends.
func (c *Client) Trace(ctx context.Context, portal string, duration time.Duration, w io.Writer) error {
	return c.do(ctx, "GET /v1/trace", url.Values{"portal": {portal}, "for": {duration.String()}}, nil, w)
}

// SubmitPlan announces the order in which a job will read files. doc is the JSON document of docs/clients/plans.md. A
// plan that is refused changes nothing.
func (c *Client) SubmitPlan(ctx context.Context, doc io.Reader) (PlanResult, error) {
	return call[PlanResult](ctx, c, "POST /v1/plans", nil, doc)
}

// SetSMBPassword generates or removes a user's password for SMB.
func (c *Client) SetSMBPassword(ctx context.Context, r SMBPasswordRequest) (SMBPassword, error) {
	return call[SMBPassword](ctx, c, "POST /v1/users/smb-password", nil, r)
}

// SSHKeys lists a user's SSH keys.
func (c *Client) SSHKeys(ctx context.Context, user string) ([]system.SSHKey, error) {
	return call[[]system.SSHKey](ctx, c, "GET /v1/ssh-keys", url.Values{"user": {user}}, nil)
}

// AddSSHKey lets a public key sign in as a user. It replaces the comment of a key that the user already has.
func (c *Client) AddSSHKey(ctx context.Context, r SSHKeyRequest) (system.SSHKey, error) {
	return call[system.SSHKey](ctx, c, "POST /v1/ssh-keys", nil, r)
}

// RemoveSSHKey removes an SSH key, and ends the sessions that it has opened.
func (c *Client) RemoveSSHKey(ctx context.Context, name SSHKeyName) error {
	return c.do(ctx, "POST /v1/ssh-keys/remove", nil, name, nil)
}

// APITokens lists the unexpired tokens of a user, or of all users if user is "".
func (c *Client) APITokens(ctx context.Context, user string) ([]APIToken, error) {
	return call[[]APIToken](ctx, c, "GET /v1/api-tokens", url.Values{"user": {user}}, nil)
}

// CreateAPIToken returns a new token with its secret.
func (c *Client) CreateAPIToken(ctx context.Context, r TokenRequest) (APIToken, error) {
	return call[APIToken](ctx, c, "POST /v1/api-tokens", nil, r)
}

// RemoveAPIToken removes a token or ends a session.
func (c *Client) RemoveAPIToken(ctx context.Context, t TokenName) error {
	return c.do(ctx, "POST /v1/api-tokens/remove", nil, t, nil)
}

// CreateSignInLink returns a link that signs one browser in to the console.
func (c *Client) CreateSignInLink(ctx context.Context, r SignInLinkRequest) (SignInLink, error) {
	return call[SignInLink](ctx, c, "POST /v1/sign-in-links", nil, r)
}

// Exports returns the progress of a namespace's exports.
func (c *Client) Exports(ctx context.Context, namespace string) ([]Export, error) {
	return call[[]Export](ctx, c, "GET /v1/exports", url.Values{"namespace": {namespace}}, nil)
}

// StartExport begins a run of an export, in place of any that is in progress. The hub does the work in the background.
func (c *Client) StartExport(ctx context.Context, r ExportRequest) (Export, error) {
	return call[Export](ctx, c, "POST /v1/exports", nil, r)
}

// PauseExport stops an export and its schedule until it is started again.
func (c *Client) PauseExport(ctx context.Context, r ExportRequest) error {
	return c.do(ctx, "POST /v1/exports/pause", nil, r, nil)
}

// RemoveExport stops and forgets an export. What it has written stays.
func (c *Client) RemoveExport(ctx context.Context, r ExportRequest) error {
	return c.do(ctx, "POST /v1/exports/remove", nil, r, nil)
}

// Read copies a file of a portal to w, as root.
func (c *Client) Read(ctx context.Context, portal string, path string, w io.Writer) error {
	return c.do(ctx, "GET /v1/file", url.Values{"portal": {portal}, "path": {path}}, nil, w)
}

// Write creates or replaces a file of a portal, as root.
func (c *Client) Write(ctx context.Context, portal string, path string, r io.Reader) error {
	return c.do(ctx, "PUT /v1/file", url.Values{"portal": {portal}, "path": {path}}, r, nil)
}

// WriteEntry is Write for a "file", a "symlink" whose target is r, or a "directory". It also sets the modification
// time, which is given as in RFC 3339. Unless source is empty, it has the permissions of what is copied, as
// UID:GID:MODE with an octal mode.
func (c *Client) WriteEntry(ctx context.Context, portal string, path string, kind string, modified string, source string, r io.Reader) error {
	return c.do(ctx, "PUT /v1/entry", url.Values{"portal": {portal}, "path": {path}, "kind": {kind}, "modified": {modified}, "source": {source}}, r, nil)
}

// ReadLink copies the target of a symbolic link to w, as root.
func (c *Client) ReadLink(ctx context.Context, portal string, path string, w io.Writer) error {
	return c.do(ctx, "GET /v1/link", url.Values{"portal": {portal}, "path": {path}}, nil, w)
}

// MakeDir creates a directory and its parents, as root.
func (c *Client) MakeDir(ctx context.Context, portal string, path string) error {
	return c.do(ctx, "PUT /v1/dir", url.Values{"portal": {portal}, "path": {path}}, nil, nil)
}

// RemoveTree removes a file or a tree as root, and follows no symbolic link. A missing path is no error.
func (c *Client) RemoveTree(ctx context.Context, r TreeRemoval) error {
	return c.do(ctx, "POST /v1/tree/remove", nil, r, nil)
}

// Rename renames or moves a file or directory as root. It replaces nothing, and returns Exist instead.
func (c *Client) Rename(ctx context.Context, r Renaming) error {
	return c.do(ctx, "POST /v1/rename", nil, r, nil)
}

// SetAccess sets the owner and the mode of a file, as root.
func (c *Client) SetAccess(ctx context.Context, a Access) error {
	return c.do(ctx, "POST /v1/access", nil, a, nil)
}

// Members lists the hub's nodes. A hub of one node may list none.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	return call[[]Member](ctx, c, "GET /v1/members", nil, nil)
}

// RemoveMember removes a node, which may be dead. The last node cannot be removed.
func (c *Client) RemoveMember(ctx context.Context, name string) error {
	return c.do(ctx, "POST /v1/members/remove", nil, name, nil)
}

// HubToken creates a token with which one more node can join the hub.
func (c *Client) HubToken(ctx context.Context, ttl time.Duration) (string, error) {
	return call[string](ctx, c, "POST /v1/members/token", nil, ttl)
}

// Raise sets the cluster version to the highest that this node supports. An Unsupported error names a node that does
// not support it.
func (c *Client) Raise(ctx context.Context) error {
	return c.do(ctx, "POST /v1/raise", nil, struct{}{}, nil)
}

// HoldVersion keeps the hub from raising its cluster version by itself, until Raise is called.
func (c *Client) HoldVersion(ctx context.Context) error {
	return c.do(ctx, "POST /v1/hold-version", nil, struct{}{}, nil)
}

// Confirm accepts a restore, and lets garbage collection delete packs again.
func (c *Client) Confirm(ctx context.Context) error {
	return c.do(ctx, "POST /v1/confirm", nil, struct{}{}, nil)
}

// ListBackups returns their names, oldest first. Each begins with its time in UTC.
func (c *Client) ListBackups(ctx context.Context) ([]string, error) {
	return call[[]string](ctx, c, "GET /v1/backups", nil, nil)
}

// Backup saves the metadata to the bucket now, and returns the backup's name.
func (c *Client) Backup(ctx context.Context) (string, error) {
	return call[string](ctx, c, "POST /v1/backup", nil, struct{}{})
}

// Outcome looks up the result of an operation that failed with an unknown outcome.
func (c *Client) Outcome(ctx context.Context, id fabric.OpID) (namespace.Outcome, error) {
	return call[namespace.Outcome](ctx, c, "POST /v1/outcome", nil, id)
}

// DataKeys lists the keys that encrypt the bucket, without their secrets.
func (c *Client) DataKeys(ctx context.Context) ([]DataKey, error) {
	return call[[]DataKey](ctx, c, "POST /v1/encryption", nil, struct{}{})
}

// Rotate creates a new data key for future writes.
func (c *Client) Rotate(ctx context.Context, r Rotation) error {
	return c.do(ctx, "POST /v1/encryption/rotate", nil, r, nil)
}

// Rewrap wraps all data keys with the current master key.
func (c *Client) Rewrap(ctx context.Context) error {
	return c.do(ctx, "POST /v1/encryption/rewrap", nil, struct{}{}, nil)
}

// Imports returns the progress of a namespace's imports.
func (c *Client) Imports(ctx context.Context, ns string) ([]namespace.Import, error) {
	return call[[]namespace.Import](ctx, c, "POST /v1/imports/list", nil, ns)
}

// Import starts, resumes or pauses an import. The hub does the work in the background.
func (c *Client) Import(ctx context.Context, r ImportRequest) error {
	return c.do(ctx, "POST /v1/imports", nil, r, nil)
}

// Keys lists the S3 keys.
func (c *Client) Keys(ctx context.Context) ([]system.Key, error) {
	return call[[]system.Key](ctx, c, "GET /v1/keys", nil, nil)
}

// SetKey creates or replaces an S3 key.
func (c *Client) SetKey(ctx context.Context, k system.Key) error {
	return c.do(ctx, "POST /v1/keys", nil, k, nil)
}

// RemoveKey removes an S3 key, if there is one.
func (c *Client) RemoveKey(ctx context.Context, access string) error {
	return c.do(ctx, "POST /v1/keys/remove", nil, access, nil)
}

// Mount mounts a portal on a directory of this machine, creating the directory if necessary. The mount lasts until
// Unmount, or until the node stops.
func (c *Client) Mount(ctx context.Context, m Mount) error {
	return c.do(ctx, "POST /v1/mounts", nil, m, nil)
}

// Unmount ends a mount of this node.
func (c *Client) Unmount(ctx context.Context, dir string) error {
	return c.do(ctx, "POST /v1/mounts/remove", nil, dir, nil)
}

// SetClaim takes or releases a claim, and can be repeated. It returns Locked if another node has the claim, and
// ReadOnly on a read-only portal. A claim ends when its node restarts or loses its session.
func (c *Client) SetClaim(ctx context.Context, claim Claim) error {
	return c.do(ctx, "POST /v1/claims", nil, claim, nil)
}

// AttachHub makes this node a spoke of a further hub.
func (c *Client) AttachHub(ctx context.Context, r Attach) (AttachedHub, error) {
	return call[AttachedHub](ctx, c, "POST /v1/hubs/attach", nil, r)
}

// DetachHub undoes AttachHub.
func (c *Client) DetachHub(ctx context.Context, r Detach) error {
	return c.do(ctx, "POST /v1/hubs/detach", nil, r, nil)
}

// Fsck checks the metadata and the pack index. It returns the repairs that it made and the problems that remain.
func (c *Client) Fsck(ctx context.Context, f Fsck) ([]Problem, error) {
	return call[[]Problem](ctx, c, "POST /v1/fsck", nil, f)
}

// Garbage accounts for every byte of a namespace in the bucket. It changes nothing.
func (c *Client) Garbage(ctx context.Context, namespace string) (Garbage, error) {
	return call[Garbage](ctx, c, "POST /v1/garbage", nil, namespace)
}

// Collect finds garbage now, and deletes the garbage whose grace period is over.
func (c *Client) Collect(ctx context.Context, namespace string) error {
	return c.do(ctx, "POST /v1/garbage/collect", nil, namespace, nil)
}

// Undelete recovers the named condemned packs, or all if none is named, and returns their number.
func (c *Client) Undelete(ctx context.Context, u Undelete) (int, error) {
	return call[int](ctx, c, "POST /v1/garbage/undelete", nil, u)
}

// Verify reads the next few packs and checks every blob.
func (c *Client) Verify(ctx context.Context, s ScrubStep) (Verified, error) {
	return call[Verified](ctx, c, "POST /v1/scrub/verify", nil, s)
}

// Heal copies the referenced blobs of bad packs into new packs, from any intact copy.
func (c *Client) Heal(ctx context.Context, namespace string) (Damage, error) {
	return call[Damage](ctx, c, "POST /v1/scrub/heal", nil, namespace)
}

// ParkedFiles lists the oldest 10,000 entries of a namespace's park directory.
func (c *Client) ParkedFiles(ctx context.Context, namespace string) ([]ParkedFile, error) {
	return call[[]ParkedFile](ctx, c, "GET /v1/parked", url.Values{"namespace": {namespace}}, nil)
}

// PutBack moves parked files to their original paths. It moves none if one is incomplete, or its path is taken.
func (c *Client) PutBack(ctx context.Context, t ParkedTree) ([]ParkedFile, error) {
	return call[[]ParkedFile](ctx, c, "POST /v1/parked/put-back", nil, t)
}

// AcceptLoss lets all sites use held files as they were last published; NotExist if l names none.
func (c *Client) AcceptLoss(ctx context.Context, l Loss) ([]Held, error) {
	return call[[]Held](ctx, c, "POST /v1/held/revoke", nil, l)
}

// Status returns the node's state and problems.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return call[Status](ctx, c, "GET /v1/status", nil, nil)
}

// Fabric asks every node for its status. Only a hub node can.
func (c *Client) Fabric(ctx context.Context) (Fabric, error) {
	return call[Fabric](ctx, c, "GET /v1/fabric", nil, nil)
}

// QuickFabric is Fabric for a view that is refreshed. A node that takes over a second has its last status, or the state
// unknown.
func (c *Client) QuickFabric(ctx context.Context) (Fabric, error) {
	return call[Fabric](ctx, c, "GET /v1/fabric/quick", nil, nil)
}

// UsageHistory returns the capacity and the traffic of the last 30 days, as this hub node has recorded them.
func (c *Client) UsageHistory(ctx context.Context) (UsageHistory, error) {
	return call[UsageHistory](ctx, c, "GET /v1/usage-history", nil, nil)
}

// Activity watches the node for an interval, and returns at its end.
func (c *Client) Activity(ctx context.Context, interval time.Duration) (Activity, error) {
	return call[Activity](ctx, c, "GET /v1/activity", url.Values{"for": {interval.String()}}, nil)
}

// Audit returns a page of the audit log, newest entry first.
func (c *Client) Audit(ctx context.Context, q AuditQuery) (AuditPage, error) {
	return call[AuditPage](ctx, c, "GET /v1/audit", q.Values(), nil)
}

// SearchAccesses returns the newest entries of the access audit that match. It looks at the 24 hours before the query's
// end, unless that has Since.
func (c *Client) SearchAccesses(ctx context.Context, q AccessQuery) (AccessPage, error) {
	return call[AccessPage](ctx, c, "GET /v1/access-audit", q.Values(), nil)
}

// EgressPrice returns the price at which the console shows the cost of traffic.
func (c *Client) EgressPrice(ctx context.Context) (EgressPrice, error) {
	return call[EgressPrice](ctx, c, "GET /v1/egress-price", nil, nil)
}

// SetEgressPrice sets the price at which the console shows the cost of traffic.
func (c *Client) SetEgressPrice(ctx context.Context, p EgressPrice) error {
	return c.do(ctx, "POST /v1/egress-price", nil, p, nil)
}

// Namespaces lists the namespaces.
func (c *Client) Namespaces(ctx context.Context) ([]NamespaceInfo, error) {
	return call[[]NamespaceInfo](ctx, c, "GET /v1/namespaces", nil, nil)
}

// CreateNamespace creates an empty namespace, which is served when the call returns.
func (c *Client) CreateNamespace(ctx context.Context, name string) error {
	return c.do(ctx, "POST /v1/namespaces", nil, name, nil)
}

// RemoveNamespace ends the namespace's sessions, and deletes its metadata at every hub node. Without Force, it returns
// NotEmpty while a portal exports the namespace. Without WithFiles or Purge, it returns Precondition if the namespace
// has files.
func (c *Client) RemoveNamespace(ctx context.Context, r NamespaceRemoval) (RemovedNamespace, error) {
	return call[RemovedNamespace](ctx, c, "POST /v1/namespaces/remove", nil, r)
}

// Quotas lists a namespace's quotas and their usage.
func (c *Client) Quotas(ctx context.Context, namespace string) ([]Quota, error) {
	return call[[]Quota](ctx, c, "GET /v1/quotas", url.Values{"namespace": {namespace}}, nil)
}

// SetQuota limits a directory tree, and returns once its files have been counted.
func (c *Client) SetQuota(ctx context.Context, q Quota) error {
	return c.do(ctx, "POST /v1/quotas", nil, q, nil)
}

// RemoveQuota removes the quota of a directory.
func (c *Client) RemoveQuota(ctx context.Context, q Quota) error {
	return c.do(ctx, "POST /v1/quotas/remove", nil, q, nil)
}

// Portals lists the portals.
func (c *Client) Portals(ctx context.Context) ([]system.Portal, error) {
	return call[[]system.Portal](ctx, c, "GET /v1/portals", nil, nil)
}

// SetPortal creates a portal or replaces all of its options.
func (c *Client) SetPortal(ctx context.Context, p system.Portal) error {
	return c.do(ctx, "POST /v1/portals", nil, p, nil)
}

// RemovePortal removes a portal. Its files stay in the namespace.
func (c *Client) RemovePortal(ctx context.Context, name string) error {
	return c.do(ctx, "POST /v1/portals/remove", nil, name, nil)
}

// Residency returns a namespace's rule, the spokes that have had it, and the state of purges.
func (c *Client) Residency(ctx context.Context, namespace string) (Residency, error) {
	return call[Residency](ctx, c, "GET /v1/residency", url.Values{"namespace": {namespace}}, nil)
}

// SetResidency replaces a namespace's rule.
func (c *Client) SetResidency(ctx context.Context, r ResidencySetting) (ResidencyEffect, error) {
	return call[ResidencyEffect](ctx, c, "POST /v1/residency", nil, r)
}

// DiscardWrites has the nodes of a barred spoke delete their unpublished writes to a namespace.
func (c *Client) DiscardWrites(ctx context.Context, p PurgeTarget) error {
	return c.do(ctx, "POST /v1/residency/discard", nil, p, nil)
}

// WriteOff stops waiting for a node to confirm a purge, or for all nodes of a spoke.
func (c *Client) WriteOff(ctx context.Context, p PurgeTarget) error {
	return c.do(ctx, "POST /v1/residency/write-off", nil, p, nil)
}

// SetLabels replaces a spoke's labels.
func (c *Client) SetLabels(ctx context.Context, l LabelSetting) (ResidencyEffect, error) {
	return call[ResidencyEffect](ctx, c, "POST /v1/spokes/labels", nil, l)
}

// SpokeNodes lists the nodes that have been given a disk key or were revoked.
func (c *Client) SpokeNodes(ctx context.Context) ([]SpokeNode, error) {
	return call[[]SpokeNode](ctx, c, "GET /v1/spokes/nodes", nil, nil)
}

// RevokeNode makes the hub refuse SPOKE/NODE for good, including its disk key.
func (c *Client) RevokeNode(ctx context.Context, name string) error {
	return c.do(ctx, "POST /v1/spokes/nodes/revoke", nil, name, nil)
}

// Snapshots lists a namespace's snapshots.
func (c *Client) Snapshots(ctx context.Context, namespace string) ([]Snapshot, error) {
	return call[[]Snapshot](ctx, c, "GET /v1/snapshots", url.Values{"namespace": {namespace}}, nil)
}

// ListSnapshot lists a directory of a portal as a snapshot has it, also if it was removed since.
func (c *Client) ListSnapshot(ctx context.Context, l SnapshotListing) ([]File, error) {
	return call[[]File](ctx, c, "POST /v1/snapshots/list", nil, l)
}

// TakeSnapshot takes a snapshot of a directory.
func (c *Client) TakeSnapshot(ctx context.Context, s Snapshot) error {
	return c.do(ctx, "POST /v1/snapshots", nil, s, nil)
}

// DropSnapshot removes a snapshot.
func (c *Client) DropSnapshot(ctx context.Context, s Snapshot) error {
	return c.do(ctx, "POST /v1/snapshots/remove", nil, s, nil)
}

// Schedule returns when a namespace's snapshots are taken.
func (c *Client) Schedule(ctx context.Context, namespace string) (Schedule, error) {
	return call[Schedule](ctx, c, "GET /v1/schedule", url.Values{"namespace": {namespace}}, nil)
}

// SetSchedule replaces the schedule of snapshots.
func (c *Client) SetSchedule(ctx context.Context, s Schedule) error {
	return c.do(ctx, "POST /v1/schedule", nil, s, nil)
}

// History lists the versions of a path in a portal, oldest first.
func (c *Client) History(ctx context.Context, portal string, path string) ([]Version, error) {
	return call[[]Version](ctx, c, "GET /v1/history", url.Values{"portal": {portal}, "path": {path}}, nil)
}

// Restore copies a file or tree out of a snapshot. No data moves: the new files share the snapshot's content.
func (c *Client) Restore(ctx context.Context, r Restore) error {
	return c.do(ctx, "POST /v1/restore", nil, r, nil)
}

// PreviewRestore returns what a restore would replace, and changes nothing.
func (c *Client) PreviewRestore(ctx context.Context, r Restore) (RestorePreview, error) {
	return call[RestorePreview](ctx, c, "POST /v1/restore/preview", nil, r)
}

// Spokes lists the spokes and their grants.
func (c *Client) Spokes(ctx context.Context) ([]system.Spoke, error) {
	return call[[]system.Spoke](ctx, c, "GET /v1/spokes", nil, nil)
}

// SetGrant replaces or withdraws one grant of a spoke. It creates the spoke if necessary.
func (c *Client) SetGrant(ctx context.Context, g Grant) error {
	return c.do(ctx, "POST /v1/spokes/grant", nil, g, nil)
}

// Token creates a join token for a spoke, and adds the given grants to it. Without grants the spoke must already exist.
// An existing grant keeps its limits, and stays read-only. A revoked spoke is readmitted with only the given grants.
func (c *Client) Token(ctx context.Context, j Join) (string, error) {
	return call[string](ctx, c, "POST /v1/tokens", nil, j)
}

// Revoke ends a spoke's sessions, and stops renewing its certificates.
func (c *Client) Revoke(ctx context.Context, spoke string) error {
	return c.do(ctx, "POST /v1/spokes/revoke", nil, spoke, nil)
}

// RemoveSpoke forgets a revoked spoke.
func (c *Client) RemoveSpoke(ctx context.Context, spoke string) error {
	return c.do(ctx, "POST /v1/spokes/remove", nil, spoke, nil)
}

// Drain prepares a spoke node's removal.
func (c *Client) Drain(ctx context.Context) (Drained, error) {
	return call[Drained](ctx, c, "POST /v1/drain", nil, struct{}{})
}

// NFSClients returns the NFS clients that the node serves.
func (c *Client) NFSClients(ctx context.Context) ([]NFSClient, error) {
	return call[[]NFSClient](ctx, c, "GET /v1/nfs/clients", nil, nil)
}

// EndNFSClients frees the opens and locks of some NFS clients of the node, and returns those clients.
func (c *Client) EndNFSClients(ctx context.Context, id NFSClientID) ([]NFSClient, error) {
	return call[[]NFSClient](ctx, c, "POST /v1/nfs/end", nil, id)
}

// Usage asks the node's hub how much a namespace holds.
func (c *Client) Usage(ctx context.Context, namespace string) (fabric.Usage, error) {
	return call[fabric.Usage](ctx, c, "GET /v1/usage", url.Values{"namespace": {namespace}}, nil)
}

// PublishWrites returns when the hub has the node's writes to a namespace, or with "" to all.
func (c *Client) PublishWrites(ctx context.Context, namespace string) error {
	return c.do(ctx, "POST /v1/publish", nil, namespace, nil)
}

// Tenants lists the tenants. A tenant's user sees only that tenant.
func (c *Client) Tenants(ctx context.Context) ([]Tenant, error) {
	return call[[]Tenant](ctx, c, "GET /v1/tenants", nil, nil)
}

// SetTenant creates a tenant or replaces its limits. It returns Quota for limits that the tenant already exceeds.
func (c *Client) SetTenant(ctx context.Context, t Tenant) error {
	return c.do(ctx, "POST /v1/tenants", nil, t, nil)
}

// RemoveTenant removes a tenant with its users, groups and S3 keys. It returns NotEmpty while the tenant has a
// namespace.
func (c *Client) RemoveTenant(ctx context.Context, name string) error {
	return c.do(ctx, "POST /v1/tenants/remove", nil, name, nil)
}

// Totals returns what directories contain, without walking them.
func (c *Client) Totals(ctx context.Context, r TotalsRequest) ([]Total, error) {
	return call[[]Total](ctx, c, "POST /v1/totals", nil, r)
}

// DiskUsage walks a directory at the hub, and divides its files by subdirectory and by owner.
func (c *Client) DiskUsage(ctx context.Context, r DiskUsageRequest) (DiskUsage, error) {
	return call[DiskUsage](ctx, c, "POST /v1/disk-usage", nil, r)
}

// Sample picks bytes of a tree at the hub.
func (c *Client) Sample(ctx context.Context, s Subtree) (Sample, error) {
	return call[Sample](ctx, c, "POST /v1/sample", nil, s)
}

// Probe looks the points of a sample up in this node's cache.
func (c *Client) Probe(ctx context.Context, s Sample) ([]PointState, error) {
	return call[[]PointState](ctx, c, "POST /v1/probe", nil, s)
}
