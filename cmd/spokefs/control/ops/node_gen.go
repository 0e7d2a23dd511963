// Code generated from cmd/spokefs/control/ops by 'make generate'. DO NOT EDIT.

package ops

import (
	"context"
	"io"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/prefetch"
)

// Node has the method of every operation. It is safe for concurrent use, and its errors carry a fabric.Code.
type Node interface {
	// Users lists the users.
	Users(ctx context.Context) ([]admin.User, error)
	// SetUser creates or replaces a user. The passwords, SSH keys and tokens stay.
	SetUser(ctx context.Context, u admin.User) error
	// RemoveUser removes a user and the user's tokens.
	RemoveUser(ctx context.Context, name string) error
	// SetPassword sets or removes a password, and ends the user's sessions.
	SetPassword(ctx context.Context, p admin.PasswordChange) error
	// Groups lists the groups.
	Groups(ctx context.Context) ([]admin.UserGroup, error)
	// SetGroup creates or replaces a group.
	SetGroup(ctx context.Context, g admin.UserGroup) error
	// RemoveGroup removes a group.
	RemoveGroup(ctx context.Context, name string) error
	// WarmJobs lists the pins, the running jobs and the latest finished ones.
	WarmJobs(ctx context.Context) ([]admin.WarmJob, error)
	// Warm starts a warm-up or a pin. Pinning a subtree again refreshes its pin.
	Warm(ctx context.Context, r admin.WarmRequest) (admin.WarmJob, error)
	// CancelWarm stops a warm-up. What it has fetched stays cached.
	CancelWarm(ctx context.Context, id int) (admin.WarmJob, error)
	// ResumeWarm runs a job again, fetching only what is missing.
	ResumeWarm(ctx context.Context, id int) (admin.WarmJob, error)
	// Unpin removes the pins at and below a path, and returns them; NotExist if there is none.
	Unpin(ctx context.Context, s admin.Subtree) ([]admin.WarmJob, error)
	// Evict drops a subtree's content from the cache, except what is pinned.
	Evict(ctx context.Context, s admin.Subtree) (admin.Evicted, error)
	// Jobs returns what prefetch does for the jobs that read at the node, by namespace.
	Jobs(ctx context.Context) ([]admin.PrefetchReport, error)
	// Explain says why a file is or is not in the cache.
	Explain(ctx context.Context, portal string, path string) (prefetch.Explanation, error)
	// Trace writes the reads of a portal's namespace as CSV, for the given time or, if that is 0, until ctx ends.
	Trace(ctx context.Context, portal string, duration time.Duration, w io.Writer) error
	// SubmitPlan announces the order in which a job will read files. doc is the JSON document of docs/clients/plans.md. A
	// plan that is refused changes nothing.
	SubmitPlan(ctx context.Context, doc io.Reader) (admin.PlanResult, error)
	// SetSMBPassword generates or removes a user's password for SMB.
	SetSMBPassword(ctx context.Context, r admin.SMBPasswordRequest) (admin.SMBPassword, error)
	// SSHKeys lists a user's SSH keys.
	SSHKeys(ctx context.Context, user string) ([]system.SSHKey, error)
	// AddSSHKey lets a public key sign in as a user. It replaces the comment of a key that the user already has.
	AddSSHKey(ctx context.Context, r admin.SSHKeyRequest) (system.SSHKey, error)
	// RemoveSSHKey removes an SSH key, and ends the sessions that it has opened.
	RemoveSSHKey(ctx context.Context, name admin.SSHKeyName) error
	// APITokens lists the unexpired tokens of a user, or of all users if user is "".
	APITokens(ctx context.Context, user string) ([]admin.APIToken, error)
	// CreateAPIToken returns a new token with its secret.
	CreateAPIToken(ctx context.Context, r admin.TokenRequest) (admin.APIToken, error)
	// RemoveAPIToken removes a token or ends a session.
	RemoveAPIToken(ctx context.Context, t admin.TokenName) error
	// CreateSignInLink returns a link that signs one browser in to the console.
	CreateSignInLink(ctx context.Context, r admin.SignInLinkRequest) (admin.SignInLink, error)
	// Exports returns the progress of a namespace's exports.
	Exports(ctx context.Context, namespace string) ([]admin.Export, error)
	// StartExport begins a run of an export, in place of any that is in progress. The hub does the work in the background.
	StartExport(ctx context.Context, r admin.ExportRequest) (admin.Export, error)
	// PauseExport stops an export and its schedule until it is started again.
	PauseExport(ctx context.Context, r admin.ExportRequest) error
	// RemoveExport stops and forgets an export. What it has written stays.
	RemoveExport(ctx context.Context, r admin.ExportRequest) error
	// List lists a directory of a portal, as root.
	List(ctx context.Context, portal string, path string) ([]admin.File, error)
	// Read copies a file of a portal to w, as root.
	Read(ctx context.Context, portal string, path string, w io.Writer) error
	// Write creates or replaces a file of a portal, as root.
	Write(ctx context.Context, portal string, path string, r io.Reader) error
	// WriteEntry is Write for a "file", a "symlink" whose target is r, or a "directory". It also sets the modification
	// time, which is given as in RFC 3339. Unless source is empty, it has the permissions of what is copied, as
	// UID:GID:MODE with an octal mode.
	WriteEntry(ctx context.Context, portal string, path string, kind string, modified string, source string, r io.Reader) error
	// ReadLink copies the target of a symbolic link to w, as root.
	ReadLink(ctx context.Context, portal string, path string, w io.Writer) error
	// MakeDir creates a directory and its parents, as root.
	MakeDir(ctx context.Context, portal string, path string) error
	// RemoveTree removes a file or a tree as root, and follows no symbolic link. A missing path is no error.
	RemoveTree(ctx context.Context, r admin.TreeRemoval) error
	// Rename renames or moves a file or directory as root. It replaces nothing, and returns Exist instead.
	Rename(ctx context.Context, r admin.Renaming) error
	// SetAccess sets the owner and the mode of a file, as root.
	SetAccess(ctx context.Context, a admin.Access) error
	// Members lists the hub's nodes. A hub of one node may list none.
	Members(ctx context.Context) ([]admin.Member, error)
	// RemoveMember removes a node, which may be dead. The last node cannot be removed.
	RemoveMember(ctx context.Context, name string) error
	// HubToken creates a token with which one more node can join the hub.
	HubToken(ctx context.Context, ttl time.Duration) (string, error)
	// Raise sets the cluster version to the highest that this node supports. An Unsupported error names a node that does
	// not support it.
	Raise(ctx context.Context) error
	// HoldVersion keeps the hub from raising its cluster version by itself, until Raise is called.
	HoldVersion(ctx context.Context) error
	// Confirm accepts a restore, and lets garbage collection delete packs again.
	Confirm(ctx context.Context) error
	// ListBackups returns their names, oldest first. Each begins with its time in UTC.
	ListBackups(ctx context.Context) ([]string, error)
	// Backup saves the metadata to the bucket now, and returns the backup's name.
	Backup(ctx context.Context) (string, error)
	// Outcome looks up the result of an operation that failed with an unknown outcome.
	Outcome(ctx context.Context, id fabric.OpID) (namespace.Outcome, error)
	// DataKeys lists the keys that encrypt the bucket, without their secrets.
	DataKeys(ctx context.Context) ([]admin.DataKey, error)
	// Rotate creates a new data key for future writes.
	Rotate(ctx context.Context, r admin.Rotation) error
	// Rewrap wraps all data keys with the current master key.
	Rewrap(ctx context.Context) error
	// Imports returns the progress of a namespace's imports.
	Imports(ctx context.Context, ns string) ([]namespace.Import, error)
	// Import starts, resumes or pauses an import. The hub does the work in the background.
	Import(ctx context.Context, r admin.ImportRequest) error
	// Keys lists the S3 keys.
	Keys(ctx context.Context) ([]system.Key, error)
	// SetKey creates or replaces an S3 key.
	SetKey(ctx context.Context, k system.Key) error
	// RemoveKey removes an S3 key, if there is one.
	RemoveKey(ctx context.Context, access string) error
	// Mount mounts a portal on a directory of this machine, creating the directory if necessary. The mount lasts until
	// Unmount, or until the node stops.
	Mount(ctx context.Context, m admin.Mount) error
	// Unmount ends a mount of this node.
	Unmount(ctx context.Context, dir string) error
	// SetClaim takes or releases a claim, and can be repeated. It returns Locked if another node has the claim, and
	// ReadOnly on a read-only portal. A claim ends when its node restarts or loses its session.
	SetClaim(ctx context.Context, claim admin.Claim) error
	// AttachHub makes this node a spoke of a further hub.
	AttachHub(ctx context.Context, r admin.Attach) (admin.AttachedHub, error)
	// DetachHub undoes AttachHub.
	DetachHub(ctx context.Context, r admin.Detach) error
	// Fsck checks the metadata and the pack index. It returns the repairs that it made and the problems that remain.
	Fsck(ctx context.Context, f admin.Fsck) ([]admin.Problem, error)
	// Garbage accounts for every byte of a namespace in the bucket. It changes nothing.
	Garbage(ctx context.Context, namespace string) (admin.Garbage, error)
	// Collect finds garbage now, and deletes the garbage whose grace period is over.
	Collect(ctx context.Context, namespace string) error
	// Undelete recovers the named condemned packs, or all if none is named, and returns their number.
	Undelete(ctx context.Context, u admin.Undelete) (int, error)
	// Verify reads the next few packs and checks every blob.
	Verify(ctx context.Context, s admin.ScrubStep) (admin.Verified, error)
	// Heal copies the referenced blobs of bad packs into new packs, from any intact copy.
	Heal(ctx context.Context, namespace string) (admin.Damage, error)
	// ParkedFiles lists the oldest 10,000 entries of a namespace's park directory.
	ParkedFiles(ctx context.Context, namespace string) ([]admin.ParkedFile, error)
	// PutBack moves parked files to their original paths. It moves none if one is incomplete, or its path is taken.
	PutBack(ctx context.Context, t admin.ParkedTree) ([]admin.ParkedFile, error)
	// AcceptLoss lets all sites use held files as they were last published; NotExist if l names none.
	AcceptLoss(ctx context.Context, l admin.Loss) ([]admin.Held, error)
	// Status returns the node's state and problems.
	Status(ctx context.Context) (admin.Status, error)
	// Fabric asks every node for its status. Only a hub node can.
	Fabric(ctx context.Context) (admin.Fabric, error)
	// QuickFabric is Fabric for a view that is refreshed. A node that takes over a second has its last status, or the state
	// unknown.
	QuickFabric(ctx context.Context) (admin.Fabric, error)
	// UsageHistory returns the capacity and the traffic of the last 30 days, as this hub node has recorded them.
	UsageHistory(ctx context.Context) (admin.UsageHistory, error)
	// Activity watches the node for an interval, and returns at its end.
	Activity(ctx context.Context, interval time.Duration) (admin.Activity, error)
	// Audit returns a page of the audit log, newest entry first.
	Audit(ctx context.Context, q admin.AuditQuery) (admin.AuditPage, error)
	// SearchAccesses returns the newest entries of the access audit that match. It looks at the 24 hours before the query's
	// end, unless that has Since.
	SearchAccesses(ctx context.Context, q admin.AccessQuery) (admin.AccessPage, error)
	// ExportAccesses writes all entries of the access audit that match as JSON lines, oldest first.
	ExportAccesses(ctx context.Context, q admin.AccessQuery, w io.Writer) error
	// EgressPrice returns the price at which the console shows the cost of traffic.
	EgressPrice(ctx context.Context) (admin.EgressPrice, error)
	// SetEgressPrice sets the price at which the console shows the cost of traffic.
	SetEgressPrice(ctx context.Context, p admin.EgressPrice) error
	// Namespaces lists the namespaces.
	Namespaces(ctx context.Context) ([]admin.NamespaceInfo, error)
	// CreateNamespace creates an empty namespace, which is served when the call returns.
	CreateNamespace(ctx context.Context, name string) error
	// CreateNamespaceWith is CreateNamespace with options.
	CreateNamespaceWith(ctx context.Context, n admin.NewNamespace) error
	// RemoveNamespace ends the namespace's sessions, and deletes its metadata at every hub node. Without Force, it returns
	// NotEmpty while a portal exports the namespace. Without WithFiles or Purge, it returns Precondition if the namespace
	// has files.
	RemoveNamespace(ctx context.Context, r admin.NamespaceRemoval) (admin.RemovedNamespace, error)
	// Quotas lists a namespace's quotas and their usage.
	Quotas(ctx context.Context, namespace string) ([]admin.Quota, error)
	// SetQuota limits a directory tree, and returns once its files have been counted.
	SetQuota(ctx context.Context, q admin.Quota) error
	// RemoveQuota removes the quota of a directory.
	RemoveQuota(ctx context.Context, q admin.Quota) error
	// Portals lists the portals.
	Portals(ctx context.Context) ([]system.Portal, error)
	// SetPortal creates a portal or replaces all of its options.
	SetPortal(ctx context.Context, p system.Portal) error
	// RemovePortal removes a portal. Its files stay in the namespace.
	RemovePortal(ctx context.Context, name string) error
	// Residency returns a namespace's rule, the spokes that have had it, and the state of purges.
	Residency(ctx context.Context, namespace string) (admin.Residency, error)
	// SetResidency replaces a namespace's rule.
	SetResidency(ctx context.Context, r admin.ResidencySetting) (admin.ResidencyEffect, error)
	// DiscardWrites has the nodes of a barred spoke delete their unpublished writes to a namespace.
	DiscardWrites(ctx context.Context, p admin.PurgeTarget) error
	// WriteOff stops waiting for a node to confirm a purge, or for all nodes of a spoke.
	WriteOff(ctx context.Context, p admin.PurgeTarget) error
	// SetLabels replaces a spoke's labels.
	SetLabels(ctx context.Context, l admin.LabelSetting) (admin.ResidencyEffect, error)
	// SpokeNodes lists the nodes that have been given a disk key or were revoked.
	SpokeNodes(ctx context.Context) ([]admin.SpokeNode, error)
	// RevokeNode makes the hub refuse SPOKE/NODE for good, including its disk key.
	RevokeNode(ctx context.Context, name string) error
	// Snapshots lists a namespace's snapshots.
	Snapshots(ctx context.Context, namespace string) ([]admin.Snapshot, error)
	// ListSnapshot lists a directory of a portal as a snapshot has it, also if it was removed since.
	ListSnapshot(ctx context.Context, l admin.SnapshotListing) ([]admin.File, error)
	// TakeSnapshot takes a snapshot of a directory.
	TakeSnapshot(ctx context.Context, s admin.Snapshot) error
	// DropSnapshot removes a snapshot.
	DropSnapshot(ctx context.Context, s admin.Snapshot) error
	// Schedule returns when a namespace's snapshots are taken.
	Schedule(ctx context.Context, namespace string) (admin.Schedule, error)
	// SetSchedule replaces the schedule of snapshots.
	SetSchedule(ctx context.Context, s admin.Schedule) error
	// History lists the versions of a path in a portal, oldest first.
	History(ctx context.Context, portal string, path string) ([]admin.Version, error)
	// Restore copies a file or tree out of a snapshot. No data moves: the new files share the snapshot's content.
	Restore(ctx context.Context, r admin.Restore) error
	// PreviewRestore returns what a restore would replace, and changes nothing.
	PreviewRestore(ctx context.Context, r admin.Restore) (admin.RestorePreview, error)
	// Spokes lists the spokes and their grants.
	Spokes(ctx context.Context) ([]system.Spoke, error)
	// SetGrant replaces or withdraws one grant of a spoke. It creates the spoke if necessary.
	SetGrant(ctx context.Context, g admin.Grant) error
	// Token creates a join token for a spoke, and adds the given grants to it. Without grants the spoke must already exist.
	// An existing grant keeps its limits, and stays read-only. A revoked spoke is readmitted with only the given grants.
	Token(ctx context.Context, j admin.Join) (string, error)
	// Revoke ends a spoke's sessions, and stops renewing its certificates.
	Revoke(ctx context.Context, spoke string) error
	// RemoveSpoke forgets a revoked spoke.
	RemoveSpoke(ctx context.Context, spoke string) error
	// Drain prepares a spoke node's removal.
	Drain(ctx context.Context) (admin.Drained, error)
	// NFSClients returns the NFS clients that the node serves.
	NFSClients(ctx context.Context) ([]admin.NFSClient, error)
	// EndNFSClients frees the opens and locks of some NFS clients of the node, and returns those clients.
	EndNFSClients(ctx context.Context, id admin.NFSClientID) ([]admin.NFSClient, error)
	// Usage asks the node's hub how much a namespace holds.
	Usage(ctx context.Context, namespace string) (fabric.Usage, error)
	// PublishWrites returns when the hub has the node's writes to a namespace, or with "" to all.
	PublishWrites(ctx context.Context, namespace string) error
	// Tenants lists the tenants. A tenant's user sees only that tenant.
	Tenants(ctx context.Context) ([]admin.Tenant, error)
	// SetTenant creates a tenant or replaces its limits. It returns Quota for limits that the tenant already exceeds.
	SetTenant(ctx context.Context, t admin.Tenant) error
	// RemoveTenant removes a tenant with its users, groups and S3 keys. It returns NotEmpty while the tenant has a
	// namespace.
	RemoveTenant(ctx context.Context, name string) error
	// Totals returns what directories contain, without walking them.
	Totals(ctx context.Context, r admin.TotalsRequest) ([]admin.Total, error)
	// DiskUsage walks a directory at the hub, and divides its files by subdirectory and by owner.
	DiskUsage(ctx context.Context, r admin.DiskUsageRequest) (admin.DiskUsage, error)
	// Sample picks bytes of a tree at the hub.
	Sample(ctx context.Context, s admin.Subtree) (admin.Sample, error)
	// Probe looks the points of a sample up in this node's cache.
	Probe(ctx context.Context, s admin.Sample) ([]admin.PointState, error)
}
