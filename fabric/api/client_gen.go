// Code generated from cmd/spokefs/control/ops by 'make generate'. DO NOT EDIT.

package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/prefetch"
)

// Users sends GET /users. List the users.
func (c *Client) Users(ctx context.Context) ([]User, error) {
	return list[User](ctx, c, at("/users"))
}

// User sends GET /users/{user}. Get a user.
func (c *Client) User(ctx context.Context, user string) (User, error) {
	return call[User](ctx, c, http.MethodGet, at("/users/%s", user), nil)
}

// PutUser sends PUT /users/{user}. Create or replace a user. The passwords, SSH keys and tokens stay.
func (c *Client) PutUser(ctx context.Context, u User) (User, error) {
	return call[User](ctx, c, http.MethodPut, at("/users/%s", u.Name), u)
}

// RemoveUser sends DELETE /users/{user}. Remove a user and the user's tokens.
func (c *Client) RemoveUser(ctx context.Context, user string) error {
	return c.do(ctx, http.MethodDelete, at("/users/%s", user), nil)
}

// PutPassword sends PUT /users/{user}/password. Set or remove a password, and end the user's sessions. Users may change
// their own.
func (c *Client) PutPassword(ctx context.Context, user string, p PasswordChange) error {
	return c.do(ctx, http.MethodPut, at("/users/%s/password", user), p)
}

// Groups sends GET /groups. List the groups.
func (c *Client) Groups(ctx context.Context) ([]Group, error) {
	return list[Group](ctx, c, at("/groups"))
}

// Group sends GET /groups/{group}. Get a group.
func (c *Client) Group(ctx context.Context, group string) (Group, error) {
	return call[Group](ctx, c, http.MethodGet, at("/groups/%s", group), nil)
}

// PutGroup sends PUT /groups/{group}. Create or replace a group.
func (c *Client) PutGroup(ctx context.Context, g Group) (Group, error) {
	return call[Group](ctx, c, http.MethodPut, at("/groups/%s", g.Name), g)
}

// RemoveGroup sends DELETE /groups/{group}. Remove a group.
func (c *Client) RemoveGroup(ctx context.Context, group string) error {
	return c.do(ctx, http.MethodDelete, at("/groups/%s", group), nil)
}

// WarmJobs sends GET /spokes/{spoke}/warm-jobs. List the pins, the running warm-ups and the latest finished ones.
func (c *Client) WarmJobs(ctx context.Context, node SpokeNode) ([]WarmJob, error) {
	return list[WarmJob](ctx, c, at("/spokes/%s/warm-jobs", node.Spoke).with("node", node.Node))
}

// WarmJob sends GET /spokes/{spoke}/warm-jobs/{job}. Get a warm-up or pin and its progress.
func (c *Client) WarmJob(ctx context.Context, node SpokeNode, job int) (WarmJob, error) {
	return call[WarmJob](ctx, c, http.MethodGet, at("/spokes/%s/warm-jobs/%s", node.Spoke, fmt.Sprint(job)).with("node", node.Node), nil)
}

// Pins sends GET /spokes/{spoke}/pins. List the pins.
func (c *Client) Pins(ctx context.Context, node SpokeNode) ([]WarmJob, error) {
	return list[WarmJob](ctx, c, at("/spokes/%s/pins", node.Spoke).with("node", node.Node))
}

// Warm sends POST /spokes/{spoke}/warm-jobs. Start to fetch a subtree into the cache.
func (c *Client) Warm(ctx context.Context, node SpokeNode, r WarmRequest) (WarmJob, error) {
	return call[WarmJob](ctx, c, http.MethodPost, at("/spokes/%s/warm-jobs", node.Spoke).with("node", node.Node), r)
}

// PutPin sends PUT /spokes/{spoke}/pins. Pin a subtree, or refresh its pin.
func (c *Client) PutPin(ctx context.Context, node SpokeNode, s Subtree) (WarmJob, error) {
	return call[WarmJob](ctx, c, http.MethodPut, at("/spokes/%s/pins", node.Spoke).with("portal", s.Portal).with("path", s.Path).with("node", node.Node), nil)
}

// CancelWarm sends POST /spokes/{spoke}/warm-jobs/{job}/cancel. Stop a warm-up. What it has fetched stays cached.
func (c *Client) CancelWarm(ctx context.Context, node SpokeNode, job int) (WarmJob, error) {
	return call[WarmJob](ctx, c, http.MethodPost, at("/spokes/%s/warm-jobs/%s/cancel", node.Spoke, fmt.Sprint(job)).with("node", node.Node), nil)
}

// ResumeWarm sends POST /spokes/{spoke}/warm-jobs/{job}/resume. Run a warm-up again, fetching only what is missing.
func (c *Client) ResumeWarm(ctx context.Context, node SpokeNode, job int) (WarmJob, error) {
	return call[WarmJob](ctx, c, http.MethodPost, at("/spokes/%s/warm-jobs/%s/resume", node.Spoke, fmt.Sprint(job)).with("node", node.Node), nil)
}

// RemovePins sends DELETE /spokes/{spoke}/pins. Remove the pins at and below a path.
func (c *Client) RemovePins(ctx context.Context, node SpokeNode, s Subtree) error {
	return c.do(ctx, http.MethodDelete, at("/spokes/%s/pins", node.Spoke).with("portal", s.Portal).with("path", s.Path).with("node", node.Node), nil)
}

// Evict sends POST /spokes/{spoke}/evictions. Drop a subtree from the cache, except what is pinned.
func (c *Client) Evict(ctx context.Context, node SpokeNode, s Subtree) (Evicted, error) {
	return call[Evicted](ctx, c, http.MethodPost, at("/spokes/%s/evictions", node.Spoke).with("node", node.Node), s)
}

// PrefetchReports sends GET /spokes/{spoke}/prefetch. List what prefetch does for the jobs that read at the node, by
// namespace.
func (c *Client) PrefetchReports(ctx context.Context, node SpokeNode) ([]admin.PrefetchReport, error) {
	return list[admin.PrefetchReport](ctx, c, at("/spokes/%s/prefetch", node.Spoke).with("node", node.Node))
}

// HubNodePrefetchReports sends GET /hub/nodes/{node}/prefetch. List what prefetch does for the jobs that read at a hub
// node. It needs the role in the whole hub.
func (c *Client) HubNodePrefetchReports(ctx context.Context, node string) ([]admin.PrefetchReport, error) {
	return list[admin.PrefetchReport](ctx, c, at("/hub/nodes/%s/prefetch", node))
}

// Explain sends GET /spokes/{spoke}/explanation. Explain why a file is or is not in the cache.
func (c *Client) Explain(ctx context.Context, node SpokeNode, s Subtree) (prefetch.Explanation, error) {
	return call[prefetch.Explanation](ctx, c, http.MethodGet, at("/spokes/%s/explanation", node.Spoke).with("portal", s.Portal).with("path", s.Path).with("node", node.Node), nil)
}

// Trace sends GET /spokes/{spoke}/trace. Record the reads of the portal's namespace, as CSV.
func (c *Client) Trace(ctx context.Context, node SpokeNode, portal string, d time.Duration, w io.Writer) error {
	return c.download(ctx, http.MethodGet, at("/spokes/%s/trace", node.Spoke).with("node", node.Node).with("portal", portal).with("for", d.String()), w)
}

// SubmitPlan sends POST /spokes/{spoke}/plans. Announce the order in which a job will read files. The body is a plan.
func (c *Client) SubmitPlan(ctx context.Context, node SpokeNode, plan io.Reader) (admin.PlanResult, error) {
	return call[admin.PlanResult](ctx, c, http.MethodPost, at("/spokes/%s/plans", node.Spoke).with("node", node.Node), plan)
}

// CreateSMBPassword sends POST /users/{user}/smb-password. Generate a password for SMB, in place of the previous one.
// Only this answer has it. Users may generate their own.
func (c *Client) CreateSMBPassword(ctx context.Context, user string) (SMBPassword, error) {
	return call[SMBPassword](ctx, c, http.MethodPost, at("/users/%s/smb-password", user), nil)
}

// RemoveSMBPassword sends DELETE /users/{user}/smb-password. Remove a password for SMB. Users may remove their own.
func (c *Client) RemoveSMBPassword(ctx context.Context, user string) error {
	return c.do(ctx, http.MethodDelete, at("/users/%s/smb-password", user), nil)
}

// SSHKeys sends GET /users/{user}/ssh-keys. List a user's SSH keys. Users may list their own.
func (c *Client) SSHKeys(ctx context.Context, user string) ([]SSHKey, error) {
	return list[SSHKey](ctx, c, at("/users/%s/ssh-keys", user))
}

// AddSSHKey sends POST /users/{user}/ssh-keys. Let a public key sign in to SFTP as a user. Users may add their own.
func (c *Client) AddSSHKey(ctx context.Context, user string, key NewSSHKey) (SSHKey, error) {
	return call[SSHKey](ctx, c, http.MethodPost, at("/users/%s/ssh-keys", user), key)
}

// RemoveSSHKey sends DELETE /users/{user}/ssh-keys/{fingerprint}. Remove an SSH key. Users may remove their own.
func (c *Client) RemoveSSHKey(ctx context.Context, user string, fingerprint string) error {
	return c.do(ctx, http.MethodDelete, at("/users/%s/ssh-keys/%s", user, fingerprint), nil)
}

// AllTokens sends GET /tokens. List the tokens and sessions of all users.
func (c *Client) AllTokens(ctx context.Context) ([]Token, error) {
	return list[Token](ctx, c, at("/tokens"))
}

// Tokens sends GET /users/{user}/tokens. List a user's tokens and sessions. Users may list their own.
func (c *Client) Tokens(ctx context.Context, user string) ([]Token, error) {
	return list[Token](ctx, c, at("/users/%s/tokens", user))
}

// CreateToken sends POST /users/{user}/tokens. Create an API token. Only this answer has its secret. Users may create
// their own.
func (c *Client) CreateToken(ctx context.Context, user string, r TokenRequest) (Token, error) {
	return call[Token](ctx, c, http.MethodPost, at("/users/%s/tokens", user), r)
}

// RemoveToken sends DELETE /users/{user}/tokens/{token}. Remove a token or end a session. Users may remove their own.
func (c *Client) RemoveToken(ctx context.Context, user string, token string) error {
	return c.do(ctx, http.MethodDelete, at("/users/%s/tokens/%s", user, token), nil)
}

// Exports sends GET /namespaces/{namespace}/exports. List the exports and their progress.
func (c *Client) Exports(ctx context.Context, namespace string) ([]admin.Export, error) {
	return list[admin.Export](ctx, c, at("/namespaces/%s/exports", namespace))
}

// Export sends GET /namespaces/{namespace}/exports/{export}. Get an export and its progress.
func (c *Client) Export(ctx context.Context, namespace string, id string) (admin.Export, error) {
	return call[admin.Export](ctx, c, http.MethodGet, at("/namespaces/%s/exports/%s", namespace, id), nil)
}

// StartExport sends POST /namespaces/{namespace}/exports. Start or repeat the export of a path to a target.
func (c *Client) StartExport(ctx context.Context, namespace string, spec admin.ExportSpec) (admin.Export, error) {
	return call[admin.Export](ctx, c, http.MethodPost, at("/namespaces/%s/exports", namespace), spec)
}

// PauseExport sends POST /namespaces/{namespace}/exports/{export}/pause. Pause an export until it is started again.
func (c *Client) PauseExport(ctx context.Context, namespace string, id string) error {
	return c.do(ctx, http.MethodPost, at("/namespaces/%s/exports/%s/pause", namespace, id), nil)
}

// RemoveExport sends DELETE /namespaces/{namespace}/exports/{export}. Remove an export. What it has written stays.
func (c *Client) RemoveExport(ctx context.Context, namespace string, id string) error {
	return c.do(ctx, http.MethodDelete, at("/namespaces/%s/exports/%s", namespace, id), nil)
}

// Entries sends GET /portals/{portal}/entries. List a directory, by name.
func (c *Client) Entries(ctx context.Context, portal string, path string) ([]Entry, error) {
	return list[Entry](ctx, c, at("/portals/%s/entries", portal).with("path", path))
}

// ReadFile sends GET /portals/{portal}/file. Read a file, as root.
func (c *Client) ReadFile(ctx context.Context, portal string, path string, w io.Writer) error {
	return c.download(ctx, http.MethodGet, at("/portals/%s/file", portal).with("path", path), w)
}

// Download sends POST /portals/{portal}/download. Read a file as root, for a browser to save. The body may be a form
// whose `csrf_token` replaces the header.
func (c *Client) Download(ctx context.Context, portal string, path string, w io.Writer) error {
	return c.download(ctx, http.MethodPost, at("/portals/%s/download", portal).with("path", path), w)
}

// PutFile sends PUT /portals/{portal}/file. Create or replace a file, as root.
func (c *Client) PutFile(ctx context.Context, portal string, path string, content io.Reader) error {
	return c.do(ctx, http.MethodPut, at("/portals/%s/file", portal).with("path", path), content)
}

// PutEntry sends PUT /portals/{portal}/entry. Put a file, a symbolic link or a directory with its modification time, as
// root. A link's body is its target.
func (c *Client) PutEntry(ctx context.Context, portal string, path string, kind string, modified string, content io.Reader) error {
	return c.do(ctx, http.MethodPut, at("/portals/%s/entry", portal).with("path", path).with("kind", kind).with("modified", modified), content)
}

// ReadLink sends GET /portals/{portal}/link. Read the target of a symbolic link, as root.
func (c *Client) ReadLink(ctx context.Context, portal string, path string, w io.Writer) error {
	return c.download(ctx, http.MethodGet, at("/portals/%s/link", portal).with("path", path), w)
}

// PutDirectory sends PUT /portals/{portal}/directory. Create a directory and its parents, as root.
func (c *Client) PutDirectory(ctx context.Context, portal string, path string) error {
	return c.do(ctx, http.MethodPut, at("/portals/%s/directory", portal).with("path", path), nil)
}

// RemoveTree sends DELETE /portals/{portal}/tree. Remove a file, or a directory and everything below it, as root.
func (c *Client) RemoveTree(ctx context.Context, portal string, path string) error {
	return c.do(ctx, http.MethodDelete, at("/portals/%s/tree", portal).with("path", path), nil)
}

// Rename sends POST /portals/{portal}/renames. Rename or move a file or directory, as root. The answer is 409 if the
// new path exists.
func (c *Client) Rename(ctx context.Context, portal string, r RenameRequest) error {
	return c.do(ctx, http.MethodPost, at("/portals/%s/renames", portal), r)
}

// PutAccess sends PUT /portals/{portal}/access. Set the owner and the mode of a file or directory.
func (c *Client) PutAccess(ctx context.Context, portal string, path string, a Access) error {
	return c.do(ctx, http.MethodPut, at("/portals/%s/access", portal).with("path", path), a)
}

// HubNodes sends GET /hub/nodes. List the hub's nodes.
func (c *Client) HubNodes(ctx context.Context) ([]HubNode, error) {
	return list[HubNode](ctx, c, at("/hub/nodes"))
}

// RemoveHubNode sends DELETE /hub/nodes/{node}. Remove a node from the hub, whether or not it is running.
func (c *Client) RemoveHubNode(ctx context.Context, node string) error {
	return c.do(ctx, http.MethodDelete, at("/hub/nodes/%s", node), nil)
}

// CreateHubJoinToken sends POST /hub/join-tokens. Create a token with which one node joins the hub.
func (c *Client) CreateHubJoinToken(ctx context.Context, r HubJoinRequest) (JoinToken, error) {
	return call[JoinToken](ctx, c, http.MethodPost, at("/hub/join-tokens"), r)
}

// FinalizeUpgrade sends POST /hub/finalize-upgrade. Raise the cluster version. It cannot be undone.
func (c *Client) FinalizeUpgrade(ctx context.Context) error {
	return c.do(ctx, http.MethodPost, at("/hub/finalize-upgrade"), nil)
}

// HoldUpgrade sends POST /hub/hold-upgrade. Keep the hub at its cluster version until the upgrade is finalized.
func (c *Client) HoldUpgrade(ctx context.Context) error {
	return c.do(ctx, http.MethodPost, at("/hub/hold-upgrade"), nil)
}

// ConfirmRestore sends POST /hub/confirm-restore. Confirm a restore, and let garbage collection delete packs again.
func (c *Client) ConfirmRestore(ctx context.Context) error {
	return c.do(ctx, http.MethodPost, at("/hub/confirm-restore"), nil)
}

// Backups sends GET /backups. List the backups of the metadata, oldest first.
func (c *Client) Backups(ctx context.Context) ([]Backup, error) {
	return list[Backup](ctx, c, at("/backups"))
}

// CreateBackup sends POST /backups. Back up the metadata. The job's result is a Backup.
func (c *Client) CreateBackup(ctx context.Context) (Job, error) {
	return call[Job](ctx, c, http.MethodPost, at("/backups"), nil)
}

// Outcome sends GET /outcomes/{id}. Look up the result of an interrupted operation.
func (c *Client) Outcome(ctx context.Context, id string) (Outcome, error) {
	return call[Outcome](ctx, c, http.MethodGet, at("/outcomes/%s", id), nil)
}

// DataKeys sends GET /encryption/keys. List the keys that encrypt the bucket.
func (c *Client) DataKeys(ctx context.Context) ([]DataKey, error) {
	return list[DataKey](ctx, c, at("/encryption/keys"))
}

// RotateDataKey sends POST /encryption/keys. Give a namespace a new data key, or the backups if none is named.
func (c *Client) RotateDataKey(ctx context.Context, r Rotation) error {
	return c.do(ctx, http.MethodPost, at("/encryption/keys"), r)
}

// RewrapDataKeys sends POST /encryption/rewrap. Wrap all data keys with the current master key.
func (c *Client) RewrapDataKeys(ctx context.Context) error {
	return c.do(ctx, http.MethodPost, at("/encryption/rewrap"), nil)
}

// Imports sends GET /namespaces/{namespace}/imports. List the imports and their progress.
func (c *Client) Imports(ctx context.Context, namespace string) ([]Import, error) {
	return list[Import](ctx, c, at("/namespaces/%s/imports", namespace))
}

// Import sends GET /namespaces/{namespace}/imports/{import}. Get an import and its progress.
func (c *Client) Import(ctx context.Context, namespace string, id string) (Import, error) {
	return call[Import](ctx, c, http.MethodGet, at("/namespaces/%s/imports/%s", namespace, id), nil)
}

// StartImport sends POST /namespaces/{namespace}/imports. Start, resume or repeat the import of a source to a path.
func (c *Client) StartImport(ctx context.Context, namespace string, r ImportRequest) (Import, error) {
	return call[Import](ctx, c, http.MethodPost, at("/namespaces/%s/imports", namespace), r)
}

// PauseImport sends POST /namespaces/{namespace}/imports/{import}/pause. Pause an import until it is started again.
func (c *Client) PauseImport(ctx context.Context, namespace string, id string) (Import, error) {
	return call[Import](ctx, c, http.MethodPost, at("/namespaces/%s/imports/%s/pause", namespace, id), nil)
}

// Keys sends GET /keys. List the S3 keys, without secrets.
func (c *Client) Keys(ctx context.Context) ([]Key, error) {
	return list[Key](ctx, c, at("/keys"))
}

// CreateKey sends POST /keys. Generate an S3 key. Only this answer has its secret.
func (c *Client) CreateKey(ctx context.Context, k Key) (Key, error) {
	return call[Key](ctx, c, http.MethodPost, at("/keys"), k)
}

// PutKey sends PUT /keys/{key}. Create or replace an S3 key with a given secret.
func (c *Client) PutKey(ctx context.Context, k Key) (Key, error) {
	return call[Key](ctx, c, http.MethodPut, at("/keys/%s", k.ID), k)
}

// RemoveKey sends DELETE /keys/{key}. Remove an S3 key.
func (c *Client) RemoveKey(ctx context.Context, key string) error {
	return c.do(ctx, http.MethodDelete, at("/keys/%s", key), nil)
}

// Check sends POST /checks. Check the metadata and the pack index, as fsck does. A repair needs admin. The job's result
// is a CheckResult.
func (c *Client) Check(ctx context.Context, r CheckRequest) (Job, error) {
	return call[Job](ctx, c, http.MethodPost, at("/checks"), r)
}

// Garbage sends GET /namespaces/{namespace}/garbage. Account for every byte of the namespace in the bucket.
func (c *Client) Garbage(ctx context.Context, namespace string) (Garbage, error) {
	return call[Garbage](ctx, c, http.MethodGet, at("/namespaces/%s/garbage", namespace), nil)
}

// Collect sends POST /namespaces/{namespace}/collections. Collect garbage. The job's result is a Garbage.
func (c *Client) Collect(ctx context.Context, namespace string) (Job, error) {
	return call[Job](ctx, c, http.MethodPost, at("/namespaces/%s/collections", namespace), nil)
}

// Undelete sends POST /namespaces/{namespace}/undeletions. Recover condemned packs that have not been deleted yet.
func (c *Client) Undelete(ctx context.Context, namespace string, r UndeleteRequest) (Undeleted, error) {
	return call[Undeleted](ctx, c, http.MethodPost, at("/namespaces/%s/undeletions", namespace), r)
}

// Scrub sends POST /namespaces/{namespace}/scrubs. Verify all packs, and repair the damaged ones. The job's result is a
// ScrubResult.
func (c *Client) Scrub(ctx context.Context, namespace string, r ScrubRequest) (Job, error) {
	return call[Job](ctx, c, http.MethodPost, at("/namespaces/%s/scrubs", namespace), r)
}

// ParkedFiles sends GET /namespaces/{namespace}/parked-files. List the files whose writes could not be published in
// their place.
func (c *Client) ParkedFiles(ctx context.Context, namespace string) ([]admin.ParkedFile, error) {
	return list[admin.ParkedFile](ctx, c, at("/namespaces/%s/parked-files", namespace))
}

// Release sends POST /namespaces/{namespace}/releases. Release files that are held for an unreachable spoke, without
// their last writes.
func (c *Client) Release(ctx context.Context, namespace string, r ReleaseRequest) (Released, error) {
	return call[Released](ctx, c, http.MethodPost, at("/namespaces/%s/releases", namespace), r)
}

// Status sends GET /status. Get the status of the hub node that answers.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return call[Status](ctx, c, http.MethodGet, at("/status"), nil)
}

// HubNodeStatus sends GET /hub/nodes/{node}/status. Get the status of a hub node. It needs the role in the whole hub.
func (c *Client) HubNodeStatus(ctx context.Context, node string) (Status, error) {
	return call[Status](ctx, c, http.MethodGet, at("/hub/nodes/%s/status", node), nil)
}

// SpokeStatus sends GET /spokes/{spoke}/status. Get the status of a spoke node.
func (c *Client) SpokeStatus(ctx context.Context, node SpokeNode) (Status, error) {
	return call[Status](ctx, c, http.MethodGet, at("/spokes/%s/status", node.Spoke).with("node", node.Node), nil)
}

// Fabric sends GET /fabric. Get the state of the hub and spoke nodes, and what to do about each problem. Traffic needs
// the role in the whole hub.
func (c *Client) Fabric(ctx context.Context) (Fabric, error) {
	return call[Fabric](ctx, c, http.MethodGet, at("/fabric"), nil)
}

// QuickFabric sends GET /fabric/quick. Get the same as `/fabric` without waiting for slow nodes. After a second, such a
// node has its last status, or the state `unknown`.
func (c *Client) QuickFabric(ctx context.Context) (Fabric, error) {
	return call[Fabric](ctx, c, http.MethodGet, at("/fabric/quick"), nil)
}

// UsageHistory sends GET /usage-history. Get each namespace's size and each spoke's traffic on the last 30 days.
// Traffic needs the role in the whole hub.
func (c *Client) UsageHistory(ctx context.Context) (admin.UsageHistory, error) {
	return call[admin.UsageHistory](ctx, c, http.MethodGet, at("/usage-history"), nil)
}

// Activity sends GET /spokes/{spoke}/activity. Watch a spoke node, and get its throughput, jobs and hot paths.
func (c *Client) Activity(ctx context.Context, node SpokeNode, d time.Duration) (Activity, error) {
	return call[Activity](ctx, c, http.MethodGet, at("/spokes/%s/activity", node.Spoke).with("node", node.Node).with("for", d.String()), nil)
}

// Audit sends GET /audit. Read the audit log, newest entry first.
func (c *Client) Audit(ctx context.Context, q AuditQuery) (AuditPage, error) {
	return call[AuditPage](ctx, c, http.MethodGet, at("/audit").withAll(q.Values()), nil)
}

// SearchAccesses sends GET /access-audit. Search the access audit, newest entry first. Without `since`, it covers 24
// hours.
func (c *Client) SearchAccesses(ctx context.Context, q AccessQuery) (AccessPage, error) {
	return call[AccessPage](ctx, c, http.MethodGet, at("/access-audit").withAll(q.Values()), nil)
}

// EgressPrice sends GET /egress-price. Get the price at which the console shows the cost of traffic.
func (c *Client) EgressPrice(ctx context.Context) (EgressPrice, error) {
	return call[EgressPrice](ctx, c, http.MethodGet, at("/egress-price"), nil)
}

// PutEgressPrice sends PUT /egress-price. Set the price at which the console shows the cost of traffic.
func (c *Client) PutEgressPrice(ctx context.Context, p EgressPrice) (EgressPrice, error) {
	return call[EgressPrice](ctx, c, http.MethodPut, at("/egress-price"), p)
}

// Namespaces sends GET /namespaces. List the namespaces.
func (c *Client) Namespaces(ctx context.Context) ([]Namespace, error) {
	return list[Namespace](ctx, c, at("/namespaces"))
}

// Namespace sends GET /namespaces/{namespace}. Get a namespace.
func (c *Client) Namespace(ctx context.Context, namespace string) (Namespace, error) {
	return call[Namespace](ctx, c, http.MethodGet, at("/namespaces/%s", namespace), nil)
}

// PutNamespace sends PUT /namespaces/{namespace}. Create an empty namespace, unless it exists. No portal exports it
// yet.
func (c *Client) PutNamespace(ctx context.Context, namespace string) (Namespace, error) {
	return call[Namespace](ctx, c, http.MethodPut, at("/namespaces/%s", namespace), nil)
}

// RemoveNamespace sends DELETE /namespaces/{namespace}. Remove a namespace. The job's result is a RemovedNamespace.
func (c *Client) RemoveNamespace(ctx context.Context, namespace string, force bool, purge bool) (Job, error) {
	return call[Job](ctx, c, http.MethodDelete, at("/namespaces/%s", namespace).with("force", fmt.Sprint(force)).with("purge", fmt.Sprint(purge)), nil)
}

// Quotas sends GET /namespaces/{namespace}/quotas. List the quotas and their usage.
func (c *Client) Quotas(ctx context.Context, namespace string) ([]Quota, error) {
	return list[Quota](ctx, c, at("/namespaces/%s/quotas", namespace))
}

// PutQuota sends PUT /namespaces/{namespace}/quota. Limit a directory tree. The answer comes once its files have been
// counted.
func (c *Client) PutQuota(ctx context.Context, namespace string, path string, l QuotaLimits) (Quota, error) {
	return call[Quota](ctx, c, http.MethodPut, at("/namespaces/%s/quota", namespace).with("path", path), l)
}

// RemoveQuota sends DELETE /namespaces/{namespace}/quota. Remove a quota.
func (c *Client) RemoveQuota(ctx context.Context, namespace string, path string) error {
	return c.do(ctx, http.MethodDelete, at("/namespaces/%s/quota", namespace).with("path", path), nil)
}

// Portals sends GET /portals. List the portals.
func (c *Client) Portals(ctx context.Context) ([]Portal, error) {
	return list[Portal](ctx, c, at("/portals"))
}

// Portal sends GET /portals/{portal}. Get a portal.
func (c *Client) Portal(ctx context.Context, portal string) (Portal, error) {
	return call[Portal](ctx, c, http.MethodGet, at("/portals/%s", portal), nil)
}

// PutPortal sends PUT /portals/{portal}. Create or replace a portal.
func (c *Client) PutPortal(ctx context.Context, p Portal) (Portal, error) {
	return call[Portal](ctx, c, http.MethodPut, at("/portals/%s", p.Name), p)
}

// RemovePortal sends DELETE /portals/{portal}. Remove a portal. Its files stay in the namespace.
func (c *Client) RemovePortal(ctx context.Context, portal string) error {
	return c.do(ctx, http.MethodDelete, at("/portals/%s", portal), nil)
}

// Residency sends GET /namespaces/{namespace}/residency. Get the residency rule, the spokes that have had the
// namespace, and the state of purges.
func (c *Client) Residency(ctx context.Context, namespace string) (Residency, error) {
	return call[Residency](ctx, c, http.MethodGet, at("/namespaces/%s/residency", namespace), nil)
}

// PutResidency sends PUT /namespaces/{namespace}/residency. Set the residency rule. Spokes that it bars lose their
// sessions and purge their caches.
func (c *Client) PutResidency(ctx context.Context, namespace string, rule ResidencyRule, dryRun bool) (ResidencyEffect, error) {
	return call[ResidencyEffect](ctx, c, http.MethodPut, at("/namespaces/%s/residency", namespace).with("dry_run", fmt.Sprint(dryRun)), rule)
}

// RemoveResidency sends DELETE /namespaces/{namespace}/residency. Remove the residency rule. The records stay.
func (c *Client) RemoveResidency(ctx context.Context, namespace string) error {
	return c.do(ctx, http.MethodDelete, at("/namespaces/%s/residency", namespace), nil)
}

// PutLabels sends PUT /spokes/{spoke}/labels. Replace the spoke's labels.
func (c *Client) PutLabels(ctx context.Context, spoke string, l Labels, dryRun bool) (ResidencyEffect, error) {
	return call[ResidencyEffect](ctx, c, http.MethodPut, at("/spokes/%s/labels", spoke).with("dry_run", fmt.Sprint(dryRun)), l)
}

// SpokeNodes sends GET /spoke-nodes. List the spoke nodes that have been given a disk key or were revoked.
func (c *Client) SpokeNodes(ctx context.Context) ([]admin.SpokeNode, error) {
	return list[admin.SpokeNode](ctx, c, at("/spoke-nodes"))
}

// RevokeNode sends PUT /spokes/{spoke}/nodes/{node}/revocation. Refuse one node for good, including its disk key.
func (c *Client) RevokeNode(ctx context.Context, node SpokeNode) error {
	return c.do(ctx, http.MethodPut, at("/spokes/%s/nodes/%s/revocation", node.Spoke, node.Node), nil)
}

// Snapshots sends GET /namespaces/{namespace}/snapshots. List the snapshots, oldest first.
func (c *Client) Snapshots(ctx context.Context, namespace string) ([]Snapshot, error) {
	return list[Snapshot](ctx, c, at("/namespaces/%s/snapshots", namespace))
}

// Snapshot sends GET /namespaces/{namespace}/snapshots/{snapshot}. Get a snapshot.
func (c *Client) Snapshot(ctx context.Context, namespace string, snapshot string) (Snapshot, error) {
	return call[Snapshot](ctx, c, http.MethodGet, at("/namespaces/%s/snapshots/%s", namespace, snapshot), nil)
}

// PreviewSchedule sends POST /namespaces/{namespace}/snapshot-schedule/previews. Get the snapshots that a schedule
// would remove now. This changes nothing.
func (c *Client) PreviewSchedule(ctx context.Context, namespace string, s Schedule) (SchedulePreview, error) {
	return call[SchedulePreview](ctx, c, http.MethodPost, at("/namespaces/%s/snapshot-schedule/previews", namespace), s)
}

// SnapshotEntries sends GET /portals/{portal}/snapshots/{snapshot}/entries. List a directory as a snapshot has it, by
// name. It may have been removed since.
func (c *Client) SnapshotEntries(ctx context.Context, portal string, snapshot string, path string) ([]Entry, error) {
	return list[Entry](ctx, c, at("/portals/%s/snapshots/%s/entries", portal, snapshot).with("path", path))
}

// PutSnapshot sends PUT /namespaces/{namespace}/snapshots/{snapshot}. Take a snapshot, unless one of that name and path
// exists.
func (c *Client) PutSnapshot(ctx context.Context, namespace string, snapshot string, r SnapshotRequest) (Snapshot, error) {
	return call[Snapshot](ctx, c, http.MethodPut, at("/namespaces/%s/snapshots/%s", namespace, snapshot), r)
}

// RemoveSnapshot sends DELETE /namespaces/{namespace}/snapshots/{snapshot}. Remove a snapshot.
func (c *Client) RemoveSnapshot(ctx context.Context, namespace string, snapshot string) error {
	return c.do(ctx, http.MethodDelete, at("/namespaces/%s/snapshots/%s", namespace, snapshot), nil)
}

// Schedule sends GET /namespaces/{namespace}/snapshot-schedule. Get the schedule of snapshots.
func (c *Client) Schedule(ctx context.Context, namespace string) (Schedule, error) {
	return call[Schedule](ctx, c, http.MethodGet, at("/namespaces/%s/snapshot-schedule", namespace), nil)
}

// PutSchedule sends PUT /namespaces/{namespace}/snapshot-schedule. Replace the schedule of snapshots. One without tiers
// turns it off.
func (c *Client) PutSchedule(ctx context.Context, namespace string, s Schedule) (Schedule, error) {
	return call[Schedule](ctx, c, http.MethodPut, at("/namespaces/%s/snapshot-schedule", namespace), s)
}

// History sends GET /portals/{portal}/history. List the versions of a file in snapshots, oldest first.
func (c *Client) History(ctx context.Context, portal string, path string) ([]Entry, error) {
	return list[Entry](ctx, c, at("/portals/%s/history", portal).with("path", path))
}

// Restore sends POST /portals/{portal}/restores. Copy a file or tree out of a snapshot.
func (c *Client) Restore(ctx context.Context, portal string, r RestoreRequest) (Job, error) {
	return call[Job](ctx, c, http.MethodPost, at("/portals/%s/restores", portal), r)
}

// PreviewRestore sends POST /portals/{portal}/restores/previews. Get what a restore would replace. This changes
// nothing.
func (c *Client) PreviewRestore(ctx context.Context, portal string, r RestoreRequest) (admin.RestorePreview, error) {
	return call[admin.RestorePreview](ctx, c, http.MethodPost, at("/portals/%s/restores/previews", portal), r)
}

// Spokes sends GET /spokes. List the spokes.
func (c *Client) Spokes(ctx context.Context) ([]Spoke, error) {
	return list[Spoke](ctx, c, at("/spokes"))
}

// Spoke sends GET /spokes/{spoke}. Get a spoke.
func (c *Client) Spoke(ctx context.Context, spoke string) (Spoke, error) {
	return call[Spoke](ctx, c, http.MethodGet, at("/spokes/%s", spoke), nil)
}

// PutGrant sends PUT /spokes/{spoke}/grants/{namespace}. Create or replace a grant, and create the spoke if necessary.
func (c *Client) PutGrant(ctx context.Context, spoke string, g Grant) (Grant, error) {
	return call[Grant](ctx, c, http.MethodPut, at("/spokes/%s/grants/%s", spoke, g.Namespace), g)
}

// RemoveGrant sends DELETE /spokes/{spoke}/grants/{namespace}. Withdraw the spoke's access to a namespace.
func (c *Client) RemoveGrant(ctx context.Context, spoke string, namespace string) error {
	return c.do(ctx, http.MethodDelete, at("/spokes/%s/grants/%s", spoke, namespace), nil)
}

// CreateJoinToken sends POST /spokes/{spoke}/join-tokens. Create a token with which nodes join the spoke.
func (c *Client) CreateJoinToken(ctx context.Context, spoke string, r JoinRequest) (JoinToken, error) {
	return call[JoinToken](ctx, c, http.MethodPost, at("/spokes/%s/join-tokens", spoke), r)
}

// RevokeSpoke sends PUT /spokes/{spoke}/revocation. End the spoke's sessions, and stop renewing its certificates.
func (c *Client) RevokeSpoke(ctx context.Context, spoke string) error {
	return c.do(ctx, http.MethodPut, at("/spokes/%s/revocation", spoke), nil)
}

// RemoveSpoke sends DELETE /spokes/{spoke}. Forget a revoked spoke whose sessions have ended.
func (c *Client) RemoveSpoke(ctx context.Context, spoke string) error {
	return c.do(ctx, http.MethodDelete, at("/spokes/%s", spoke), nil)
}

// Drain sends POST /spokes/{spoke}/drain. Hand a node's share of the site's cache to the other nodes, and publish its
// writes.
func (c *Client) Drain(ctx context.Context, node SpokeNode) (admin.Drained, error) {
	return call[admin.Drained](ctx, c, http.MethodPost, at("/spokes/%s/drain", node.Spoke).with("node", node.Node), nil)
}

// NFSClients sends GET /spokes/{spoke}/nfs-clients. List the NFS clients that the node serves.
func (c *Client) NFSClients(ctx context.Context, node SpokeNode) ([]admin.NFSClient, error) {
	return list[admin.NFSClient](ctx, c, at("/spokes/%s/nfs-clients", node.Spoke).with("node", node.Node))
}

// EndNFSClients sends POST /spokes/{spoke}/nfs-clients/end. Free the opens and locks of the NFS clients at an address,
// if the node has any.
func (c *Client) EndNFSClients(ctx context.Context, node SpokeNode, id admin.NFSClientID) error {
	return c.do(ctx, http.MethodPost, at("/spokes/%s/nfs-clients/end", node.Spoke).with("node", node.Node), id)
}

// Tenants sends GET /tenants. List the tenants. A tenant's user sees only that tenant.
func (c *Client) Tenants(ctx context.Context) ([]Tenant, error) {
	return list[Tenant](ctx, c, at("/tenants"))
}

// Tenant sends GET /tenants/{tenant}. Get a tenant, with its limits and usage.
func (c *Client) Tenant(ctx context.Context, tenant string) (Tenant, error) {
	return call[Tenant](ctx, c, http.MethodGet, at("/tenants/%s", tenant), nil)
}

// PutTenant sends PUT /tenants/{tenant}. Create a tenant, or replace its limits and weight.
func (c *Client) PutTenant(ctx context.Context, t Tenant) (Tenant, error) {
	return call[Tenant](ctx, c, http.MethodPut, at("/tenants/%s", t.Name), t)
}

// RemoveTenant sends DELETE /tenants/{tenant}. Remove a tenant that has no namespace, with its users, groups and S3
// keys.
func (c *Client) RemoveTenant(ctx context.Context, tenant string) error {
	return c.do(ctx, http.MethodDelete, at("/tenants/%s", tenant), nil)
}

// Total sends GET /portals/{portal}/total. Get the size and the number of files of a directory, as the hub last counted
// them.
func (c *Client) Total(ctx context.Context, portal string, path string) (Total, error) {
	return call[Total](ctx, c, http.MethodGet, at("/portals/%s/total", portal).with("path", path), nil)
}

// DiskUsage sends GET /namespaces/{namespace}/disk-usage. Count the files below a directory, by subdirectory and by
// owner.
func (c *Client) DiskUsage(ctx context.Context, namespace string, path string) (admin.DiskUsage, error) {
	return call[admin.DiskUsage](ctx, c, http.MethodGet, at("/namespaces/%s/disk-usage", namespace).with("path", path), nil)
}

// Cached sends GET /portals/{portal}/cached. Estimate how much of a directory each site has cached.
func (c *Client) Cached(ctx context.Context, portal string, path string) (Cached, error) {
	return call[Cached](ctx, c, http.MethodGet, at("/portals/%s/cached", portal).with("path", path), nil)
}

// Jobs sends GET /jobs. List the jobs that the caller could have started, at the hub nodes that are up.
func (c *Client) Jobs(ctx context.Context) ([]Job, error) {
	return list[Job](ctx, c, at("/jobs"))
}

// Job sends GET /jobs/{job}. Get a job that the caller could have started, with its progress and result.
func (c *Client) Job(ctx context.Context, job string) (Job, error) {
	return call[Job](ctx, c, http.MethodGet, at("/jobs/%s", job), nil)
}

// CancelJob sends POST /jobs/{job}/cancel. Ask a job that the caller could have started to stop.
func (c *Client) CancelJob(ctx context.Context, job string) (Job, error) {
	return call[Job](ctx, c, http.MethodPost, at("/jobs/%s/cancel", job), nil)
}

// OpenAPI sends GET /openapi.json. Get this API's OpenAPI document.
func (c *Client) OpenAPI(ctx context.Context) (json.RawMessage, error) {
	return call[json.RawMessage](ctx, c, http.MethodGet, at("/openapi.json"), nil)
}

// SignInOptions sends GET /sign-in. Get the hub's certificate authority and identity provider.
func (c *Client) SignInOptions(ctx context.Context) (SignInOptions, error) {
	return call[SignInOptions](ctx, c, http.MethodGet, at("/sign-in"), nil)
}

// SignIn sends POST /sessions. Sign in with a password or an OIDC ID token. The answer's `secret` is a bearer token.
func (c *Client) SignIn(ctx context.Context, with Credentials) (Token, error) {
	return call[Token](ctx, c, http.MethodPost, at("/sessions"), with)
}

// Identity sends GET /session. Get the caller's user and roles.
func (c *Client) Identity(ctx context.Context) (Identity, error) {
	return call[Identity](ctx, c, http.MethodGet, at("/session"), nil)
}

// SignOut sends DELETE /session. Remove the token of this request.
func (c *Client) SignOut(ctx context.Context) error {
	return c.do(ctx, http.MethodDelete, at("/session"), nil)
}

// BrowserSignIn sends POST /browser-sessions. Sign in a browser with a password, a one-time link or the code of an OIDC
// provider. Later requests need the cookie that this sets, and `csrf_token` in the header “.
func (c *Client) BrowserSignIn(ctx context.Context, with BrowserCredentials) (BrowserSession, error) {
	return call[BrowserSession](ctx, c, http.MethodPost, at("/browser-sessions"), with)
}

// StartOIDC sends POST /browser-sessions/oidc. Get the address at which a browser signs in at the identity provider.
// The hub stores nothing.
func (c *Client) StartOIDC(ctx context.Context, r OIDCStartRequest) (OIDCStart, error) {
	return call[OIDCStart](ctx, c, http.MethodPost, at("/browser-sessions/oidc"), r)
}
