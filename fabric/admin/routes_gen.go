// Code generated from cmd/spokefs/control/ops by 'make generate'. DO NOT EDIT.

package admin

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/prefetch"
)

func addRoutes(mux *http.ServeMux, node Node) {
	if n, ok := implementer[interface {
		Users(ctx context.Context) ([]User, error)
	}](node); ok {
		answer(mux, "GET /v1/users", func(r *http.Request) (any, error) {
			return n.Users(r.Context())
		})
	}
	if n, ok := implementer[interface {
		SetUser(ctx context.Context, u User) error
	}](node); ok {
		post(mux, "POST /v1/users", func(ctx context.Context, arg User) (any, error) {
			return nil, n.SetUser(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		RemoveUser(ctx context.Context, name string) error
	}](node); ok {
		post(mux, "POST /v1/users/remove", func(ctx context.Context, arg string) (any, error) {
			return nil, n.RemoveUser(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		SetPassword(ctx context.Context, p PasswordChange) error
	}](node); ok {
		post(mux, "POST /v1/users/password", func(ctx context.Context, arg PasswordChange) (any, error) {
			return nil, n.SetPassword(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Groups(ctx context.Context) ([]UserGroup, error)
	}](node); ok {
		answer(mux, "GET /v1/groups", func(r *http.Request) (any, error) {
			return n.Groups(r.Context())
		})
	}
	if n, ok := implementer[interface {
		SetGroup(ctx context.Context, g UserGroup) error
	}](node); ok {
		post(mux, "POST /v1/groups", func(ctx context.Context, arg UserGroup) (any, error) {
			return nil, n.SetGroup(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		RemoveGroup(ctx context.Context, name string) error
	}](node); ok {
		post(mux, "POST /v1/groups/remove", func(ctx context.Context, arg string) (any, error) {
			return nil, n.RemoveGroup(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		WarmJobs(ctx context.Context) ([]WarmJob, error)
	}](node); ok {
		answer(mux, "GET /v1/warm", func(r *http.Request) (any, error) {
			return n.WarmJobs(r.Context())
		})
	}
	if n, ok := implementer[interface {
		Warm(ctx context.Context, r WarmRequest) (WarmJob, error)
	}](node); ok {
		post(mux, "POST /v1/warm", func(ctx context.Context, arg WarmRequest) (any, error) {
			return n.Warm(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		CancelWarm(ctx context.Context, id int) (WarmJob, error)
	}](node); ok {
		post(mux, "POST /v1/warm/cancel", func(ctx context.Context, arg int) (any, error) {
			return n.CancelWarm(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		ResumeWarm(ctx context.Context, id int) (WarmJob, error)
	}](node); ok {
		post(mux, "POST /v1/warm/resume", func(ctx context.Context, arg int) (any, error) {
			return n.ResumeWarm(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Unpin(ctx context.Context, s Subtree) ([]WarmJob, error)
	}](node); ok {
		post(mux, "POST /v1/unpin", func(ctx context.Context, arg Subtree) (any, error) {
			return n.Unpin(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Evict(ctx context.Context, s Subtree) (Evicted, error)
	}](node); ok {
		post(mux, "POST /v1/evict", func(ctx context.Context, arg Subtree) (any, error) {
			return n.Evict(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Jobs(ctx context.Context) ([]PrefetchReport, error)
	}](node); ok {
		answer(mux, "GET /v1/jobs", func(r *http.Request) (any, error) {
			return n.Jobs(r.Context())
		})
	}
	if n, ok := implementer[interface {
		Explain(ctx context.Context, portal string, path string) (prefetch.Explanation, error)
	}](node); ok {
		answer(mux, "GET /v1/explain", func(r *http.Request) (any, error) {
			return n.Explain(r.Context(), r.URL.Query().Get("portal"), r.URL.Query().Get("path"))
		})
	}
	if n, ok := implementer[interface {
		Trace(ctx context.Context, portal string, duration time.Duration, w io.Writer) error
	}](node); ok {
		stream(mux, "GET /v1/trace", func(r *http.Request, w io.Writer) error {
			parsed, err := parseDuration(r.URL.Query())
			if err != nil {
				return err
			}
			return n.Trace(r.Context(), r.URL.Query().Get("portal"), parsed, w)
		})
	}
	if n, ok := implementer[interface {
		SubmitPlan(ctx context.Context, doc io.Reader) (PlanResult, error)
	}](node); ok {
		answer(mux, "POST /v1/plans", func(r *http.Request) (any, error) {
			return n.SubmitPlan(r.Context(), r.Body)
		})
	}
	if n, ok := implementer[interface {
		SetSMBPassword(ctx context.Context, r SMBPasswordRequest) (SMBPassword, error)
	}](node); ok {
		post(mux, "POST /v1/users/smb-password", func(ctx context.Context, arg SMBPasswordRequest) (any, error) {
			return n.SetSMBPassword(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		SSHKeys(ctx context.Context, user string) ([]system.SSHKey, error)
	}](node); ok {
		answer(mux, "GET /v1/ssh-keys", func(r *http.Request) (any, error) {
			return n.SSHKeys(r.Context(), r.URL.Query().Get("user"))
		})
	}
	if n, ok := implementer[interface {
		AddSSHKey(ctx context.Context, r SSHKeyRequest) (system.SSHKey, error)
	}](node); ok {
		post(mux, "POST /v1/ssh-keys", func(ctx context.Context, arg SSHKeyRequest) (any, error) {
			return n.AddSSHKey(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		RemoveSSHKey(ctx context.Context, name SSHKeyName) error
	}](node); ok {
		post(mux, "POST /v1/ssh-keys/remove", func(ctx context.Context, arg SSHKeyName) (any, error) {
			return nil, n.RemoveSSHKey(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		APITokens(ctx context.Context, user string) ([]APIToken, error)
	}](node); ok {
		answer(mux, "GET /v1/api-tokens", func(r *http.Request) (any, error) {
			return n.APITokens(r.Context(), r.URL.Query().Get("user"))
		})
	}
	if n, ok := implementer[interface {
		CreateAPIToken(ctx context.Context, r TokenRequest) (APIToken, error)
	}](node); ok {
		post(mux, "POST /v1/api-tokens", func(ctx context.Context, arg TokenRequest) (any, error) {
			return n.CreateAPIToken(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		RemoveAPIToken(ctx context.Context, t TokenName) error
	}](node); ok {
		post(mux, "POST /v1/api-tokens/remove", func(ctx context.Context, arg TokenName) (any, error) {
			return nil, n.RemoveAPIToken(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		CreateSignInLink(ctx context.Context, r SignInLinkRequest) (SignInLink, error)
	}](node); ok {
		post(mux, "POST /v1/sign-in-links", func(ctx context.Context, arg SignInLinkRequest) (any, error) {
			return n.CreateSignInLink(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Exports(ctx context.Context, namespace string) ([]Export, error)
	}](node); ok {
		answer(mux, "GET /v1/exports", func(r *http.Request) (any, error) {
			return n.Exports(r.Context(), r.URL.Query().Get("namespace"))
		})
	}
	if n, ok := implementer[interface {
		StartExport(ctx context.Context, r ExportRequest) (Export, error)
	}](node); ok {
		post(mux, "POST /v1/exports", func(ctx context.Context, arg ExportRequest) (any, error) {
			return n.StartExport(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		PauseExport(ctx context.Context, r ExportRequest) error
	}](node); ok {
		post(mux, "POST /v1/exports/pause", func(ctx context.Context, arg ExportRequest) (any, error) {
			return nil, n.PauseExport(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		RemoveExport(ctx context.Context, r ExportRequest) error
	}](node); ok {
		post(mux, "POST /v1/exports/remove", func(ctx context.Context, arg ExportRequest) (any, error) {
			return nil, n.RemoveExport(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Read(ctx context.Context, portal string, path string, w io.Writer) error
	}](node); ok {
		stream(mux, "GET /v1/file", func(r *http.Request, w io.Writer) error {
			return n.Read(r.Context(), r.URL.Query().Get("portal"), r.URL.Query().Get("path"), w)
		})
	}
	if n, ok := implementer[interface {
		Write(ctx context.Context, portal string, path string, r io.Reader) error
	}](node); ok {
		answer(mux, "PUT /v1/file", func(r *http.Request) (any, error) {
			return nil, n.Write(r.Context(), r.URL.Query().Get("portal"), r.URL.Query().Get("path"), r.Body)
		})
	}
	if n, ok := implementer[interface {
		WriteEntry(ctx context.Context, portal string, path string, kind string, modified string, source string, r io.Reader) error
	}](node); ok {
		answer(mux, "PUT /v1/entry", func(r *http.Request) (any, error) {
			return nil, n.WriteEntry(r.Context(), r.URL.Query().Get("portal"), r.URL.Query().Get("path"), r.URL.Query().Get("kind"), r.URL.Query().Get("modified"), r.URL.Query().Get("source"), r.Body)
		})
	}
	if n, ok := implementer[interface {
		ReadLink(ctx context.Context, portal string, path string, w io.Writer) error
	}](node); ok {
		stream(mux, "GET /v1/link", func(r *http.Request, w io.Writer) error {
			return n.ReadLink(r.Context(), r.URL.Query().Get("portal"), r.URL.Query().Get("path"), w)
		})
	}
	if n, ok := implementer[interface {
		MakeDir(ctx context.Context, portal string, path string) error
	}](node); ok {
		answer(mux, "PUT /v1/dir", func(r *http.Request) (any, error) {
			return nil, n.MakeDir(r.Context(), r.URL.Query().Get("portal"), r.URL.Query().Get("path"))
		})
	}
	if n, ok := implementer[interface {
		RemoveTree(ctx context.Context, r TreeRemoval) error
	}](node); ok {
		post(mux, "POST /v1/tree/remove", func(ctx context.Context, arg TreeRemoval) (any, error) {
			return nil, n.RemoveTree(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Rename(ctx context.Context, r Renaming) error
	}](node); ok {
		post(mux, "POST /v1/rename", func(ctx context.Context, arg Renaming) (any, error) {
			return nil, n.Rename(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		SetAccess(ctx context.Context, a Access) error
	}](node); ok {
		post(mux, "POST /v1/access", func(ctx context.Context, arg Access) (any, error) {
			return nil, n.SetAccess(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Members(ctx context.Context) ([]Member, error)
	}](node); ok {
		answer(mux, "GET /v1/members", func(r *http.Request) (any, error) {
			return n.Members(r.Context())
		})
	}
	if n, ok := implementer[interface {
		RemoveMember(ctx context.Context, name string) error
	}](node); ok {
		post(mux, "POST /v1/members/remove", func(ctx context.Context, arg string) (any, error) {
			return nil, n.RemoveMember(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		HubToken(ctx context.Context, ttl time.Duration) (string, error)
	}](node); ok {
		post(mux, "POST /v1/members/token", func(ctx context.Context, arg time.Duration) (any, error) {
			return n.HubToken(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Raise(ctx context.Context) error
	}](node); ok {
		post(mux, "POST /v1/raise", func(ctx context.Context, _ struct{}) (any, error) {
			return nil, n.Raise(ctx)
		})
	}
	if n, ok := implementer[interface {
		HoldVersion(ctx context.Context) error
	}](node); ok {
		post(mux, "POST /v1/hold-version", func(ctx context.Context, _ struct{}) (any, error) {
			return nil, n.HoldVersion(ctx)
		})
	}
	if n, ok := implementer[interface {
		Confirm(ctx context.Context) error
	}](node); ok {
		post(mux, "POST /v1/confirm", func(ctx context.Context, _ struct{}) (any, error) {
			return nil, n.Confirm(ctx)
		})
	}
	if n, ok := implementer[interface {
		ListBackups(ctx context.Context) ([]string, error)
	}](node); ok {
		answer(mux, "GET /v1/backups", func(r *http.Request) (any, error) {
			return n.ListBackups(r.Context())
		})
	}
	if n, ok := implementer[interface {
		Backup(ctx context.Context) (string, error)
	}](node); ok {
		post(mux, "POST /v1/backup", func(ctx context.Context, _ struct{}) (any, error) {
			return n.Backup(ctx)
		})
	}
	if n, ok := implementer[interface {
		Outcome(ctx context.Context, id fabric.OpID) (namespace.Outcome, error)
	}](node); ok {
		post(mux, "POST /v1/outcome", func(ctx context.Context, arg fabric.OpID) (any, error) {
			return n.Outcome(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		DataKeys(ctx context.Context) ([]DataKey, error)
	}](node); ok {
		post(mux, "POST /v1/encryption", func(ctx context.Context, _ struct{}) (any, error) {
			return n.DataKeys(ctx)
		})
	}
	if n, ok := implementer[interface {
		Rotate(ctx context.Context, r Rotation) error
	}](node); ok {
		post(mux, "POST /v1/encryption/rotate", func(ctx context.Context, arg Rotation) (any, error) {
			return nil, n.Rotate(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Rewrap(ctx context.Context) error
	}](node); ok {
		post(mux, "POST /v1/encryption/rewrap", func(ctx context.Context, _ struct{}) (any, error) {
			return nil, n.Rewrap(ctx)
		})
	}
	if n, ok := implementer[interface {
		Imports(ctx context.Context, ns string) ([]namespace.Import, error)
	}](node); ok {
		post(mux, "POST /v1/imports/list", func(ctx context.Context, arg string) (any, error) {
			return n.Imports(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Import(ctx context.Context, r ImportRequest) error
	}](node); ok {
		post(mux, "POST /v1/imports", func(ctx context.Context, arg ImportRequest) (any, error) {
			return nil, n.Import(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Keys(ctx context.Context) ([]system.Key, error)
	}](node); ok {
		answer(mux, "GET /v1/keys", func(r *http.Request) (any, error) {
			return n.Keys(r.Context())
		})
	}
	if n, ok := implementer[interface {
		SetKey(ctx context.Context, k system.Key) error
	}](node); ok {
		post(mux, "POST /v1/keys", func(ctx context.Context, arg system.Key) (any, error) {
			return nil, n.SetKey(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		RemoveKey(ctx context.Context, access string) error
	}](node); ok {
		post(mux, "POST /v1/keys/remove", func(ctx context.Context, arg string) (any, error) {
			return nil, n.RemoveKey(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Mount(ctx context.Context, m Mount) error
	}](node); ok {
		post(mux, "POST /v1/mounts", func(ctx context.Context, arg Mount) (any, error) {
			return nil, n.Mount(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Unmount(ctx context.Context, dir string) error
	}](node); ok {
		post(mux, "POST /v1/mounts/remove", func(ctx context.Context, arg string) (any, error) {
			return nil, n.Unmount(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		SetClaim(ctx context.Context, claim Claim) error
	}](node); ok {
		post(mux, "POST /v1/claims", func(ctx context.Context, arg Claim) (any, error) {
			return nil, n.SetClaim(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		AttachHub(ctx context.Context, r Attach) (AttachedHub, error)
	}](node); ok {
		post(mux, "POST /v1/hubs/attach", func(ctx context.Context, arg Attach) (any, error) {
			return n.AttachHub(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		DetachHub(ctx context.Context, r Detach) error
	}](node); ok {
		post(mux, "POST /v1/hubs/detach", func(ctx context.Context, arg Detach) (any, error) {
			return nil, n.DetachHub(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Fsck(ctx context.Context, f Fsck) ([]Problem, error)
	}](node); ok {
		post(mux, "POST /v1/fsck", func(ctx context.Context, arg Fsck) (any, error) {
			return n.Fsck(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Garbage(ctx context.Context, namespace string) (Garbage, error)
	}](node); ok {
		post(mux, "POST /v1/garbage", func(ctx context.Context, arg string) (any, error) {
			return n.Garbage(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Collect(ctx context.Context, namespace string) error
	}](node); ok {
		post(mux, "POST /v1/garbage/collect", func(ctx context.Context, arg string) (any, error) {
			return nil, n.Collect(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Undelete(ctx context.Context, u Undelete) (int, error)
	}](node); ok {
		post(mux, "POST /v1/garbage/undelete", func(ctx context.Context, arg Undelete) (any, error) {
			return n.Undelete(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Verify(ctx context.Context, s ScrubStep) (Verified, error)
	}](node); ok {
		post(mux, "POST /v1/scrub/verify", func(ctx context.Context, arg ScrubStep) (any, error) {
			return n.Verify(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Heal(ctx context.Context, namespace string) (Damage, error)
	}](node); ok {
		post(mux, "POST /v1/scrub/heal", func(ctx context.Context, arg string) (any, error) {
			return n.Heal(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		ParkedFiles(ctx context.Context, namespace string) ([]ParkedFile, error)
	}](node); ok {
		answer(mux, "GET /v1/parked", func(r *http.Request) (any, error) {
			return n.ParkedFiles(r.Context(), r.URL.Query().Get("namespace"))
		})
	}
	if n, ok := implementer[interface {
		PutBack(ctx context.Context, t ParkedTree) ([]ParkedFile, error)
	}](node); ok {
		post(mux, "POST /v1/parked/put-back", func(ctx context.Context, arg ParkedTree) (any, error) {
			return n.PutBack(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		AcceptLoss(ctx context.Context, l Loss) ([]Held, error)
	}](node); ok {
		post(mux, "POST /v1/held/revoke", func(ctx context.Context, arg Loss) (any, error) {
			return n.AcceptLoss(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Status(ctx context.Context) (Status, error)
	}](node); ok {
		answer(mux, "GET /v1/status", func(r *http.Request) (any, error) {
			return n.Status(r.Context())
		})
	}
	if n, ok := implementer[interface {
		Fabric(ctx context.Context) (Fabric, error)
	}](node); ok {
		answer(mux, "GET /v1/fabric", func(r *http.Request) (any, error) {
			return n.Fabric(r.Context())
		})
	}
	if n, ok := implementer[interface {
		QuickFabric(ctx context.Context) (Fabric, error)
	}](node); ok {
		answer(mux, "GET /v1/fabric/quick", func(r *http.Request) (any, error) {
			return n.QuickFabric(r.Context())
		})
	}
	if n, ok := implementer[interface {
		UsageHistory(ctx context.Context) (UsageHistory, error)
	}](node); ok {
		answer(mux, "GET /v1/usage-history", func(r *http.Request) (any, error) {
			return n.UsageHistory(r.Context())
		})
	}
	if n, ok := implementer[interface {
		Activity(ctx context.Context, interval time.Duration) (Activity, error)
	}](node); ok {
		answer(mux, "GET /v1/activity", func(r *http.Request) (any, error) {
			parsed, err := parseDuration(r.URL.Query())
			if err != nil {
				return nil, err
			}
			return n.Activity(r.Context(), parsed)
		})
	}
	if n, ok := implementer[interface {
		Audit(ctx context.Context, q AuditQuery) (AuditPage, error)
	}](node); ok {
		answer(mux, "GET /v1/audit", func(r *http.Request) (any, error) {
			parsed, err := ParseAuditQuery(r.URL.Query())
			if err != nil {
				return nil, err
			}
			return n.Audit(r.Context(), parsed)
		})
	}
	if n, ok := implementer[interface {
		SearchAccesses(ctx context.Context, q AccessQuery) (AccessPage, error)
	}](node); ok {
		answer(mux, "GET /v1/access-audit", func(r *http.Request) (any, error) {
			parsed, err := ParseAccessQuery(r.URL.Query())
			if err != nil {
				return nil, err
			}
			return n.SearchAccesses(r.Context(), parsed)
		})
	}
	if n, ok := implementer[interface {
		EgressPrice(ctx context.Context) (EgressPrice, error)
	}](node); ok {
		answer(mux, "GET /v1/egress-price", func(r *http.Request) (any, error) {
			return n.EgressPrice(r.Context())
		})
	}
	if n, ok := implementer[interface {
		SetEgressPrice(ctx context.Context, p EgressPrice) error
	}](node); ok {
		post(mux, "POST /v1/egress-price", func(ctx context.Context, arg EgressPrice) (any, error) {
			return nil, n.SetEgressPrice(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Namespaces(ctx context.Context) ([]NamespaceInfo, error)
	}](node); ok {
		answer(mux, "GET /v1/namespaces", func(r *http.Request) (any, error) {
			return n.Namespaces(r.Context())
		})
	}
	if n, ok := implementer[interface {
		CreateNamespace(ctx context.Context, name string) error
	}](node); ok {
		post(mux, "POST /v1/namespaces", func(ctx context.Context, arg string) (any, error) {
			return nil, n.CreateNamespace(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		RemoveNamespace(ctx context.Context, r NamespaceRemoval) (RemovedNamespace, error)
	}](node); ok {
		post(mux, "POST /v1/namespaces/remove", func(ctx context.Context, arg NamespaceRemoval) (any, error) {
			return n.RemoveNamespace(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Quotas(ctx context.Context, namespace string) ([]Quota, error)
	}](node); ok {
		answer(mux, "GET /v1/quotas", func(r *http.Request) (any, error) {
			return n.Quotas(r.Context(), r.URL.Query().Get("namespace"))
		})
	}
	if n, ok := implementer[interface {
		SetQuota(ctx context.Context, q Quota) error
	}](node); ok {
		post(mux, "POST /v1/quotas", func(ctx context.Context, arg Quota) (any, error) {
			return nil, n.SetQuota(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		RemoveQuota(ctx context.Context, q Quota) error
	}](node); ok {
		post(mux, "POST /v1/quotas/remove", func(ctx context.Context, arg Quota) (any, error) {
			return nil, n.RemoveQuota(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Portals(ctx context.Context) ([]system.Portal, error)
	}](node); ok {
		answer(mux, "GET /v1/portals", func(r *http.Request) (any, error) {
			return n.Portals(r.Context())
		})
	}
	if n, ok := implementer[interface {
		SetPortal(ctx context.Context, p system.Portal) error
	}](node); ok {
		post(mux, "POST /v1/portals", func(ctx context.Context, arg system.Portal) (any, error) {
			return nil, n.SetPortal(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		RemovePortal(ctx context.Context, name string) error
	}](node); ok {
		post(mux, "POST /v1/portals/remove", func(ctx context.Context, arg string) (any, error) {
			return nil, n.RemovePortal(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Residency(ctx context.Context, namespace string) (Residency, error)
	}](node); ok {
		answer(mux, "GET /v1/residency", func(r *http.Request) (any, error) {
			return n.Residency(r.Context(), r.URL.Query().Get("namespace"))
		})
	}
	if n, ok := implementer[interface {
		SetResidency(ctx context.Context, r ResidencySetting) (ResidencyEffect, error)
	}](node); ok {
		post(mux, "POST /v1/residency", func(ctx context.Context, arg ResidencySetting) (any, error) {
			return n.SetResidency(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		DiscardWrites(ctx context.Context, p PurgeTarget) error
	}](node); ok {
		post(mux, "POST /v1/residency/discard", func(ctx context.Context, arg PurgeTarget) (any, error) {
			return nil, n.DiscardWrites(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		WriteOff(ctx context.Context, p PurgeTarget) error
	}](node); ok {
		post(mux, "POST /v1/residency/write-off", func(ctx context.Context, arg PurgeTarget) (any, error) {
			return nil, n.WriteOff(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		SetLabels(ctx context.Context, l LabelSetting) (ResidencyEffect, error)
	}](node); ok {
		post(mux, "POST /v1/spokes/labels", func(ctx context.Context, arg LabelSetting) (any, error) {
			return n.SetLabels(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		SpokeNodes(ctx context.Context) ([]SpokeNode, error)
	}](node); ok {
		answer(mux, "GET /v1/spokes/nodes", func(r *http.Request) (any, error) {
			return n.SpokeNodes(r.Context())
		})
	}
	if n, ok := implementer[interface {
		RevokeNode(ctx context.Context, name string) error
	}](node); ok {
		post(mux, "POST /v1/spokes/nodes/revoke", func(ctx context.Context, arg string) (any, error) {
			return nil, n.RevokeNode(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Snapshots(ctx context.Context, namespace string) ([]Snapshot, error)
	}](node); ok {
		answer(mux, "GET /v1/snapshots", func(r *http.Request) (any, error) {
			return n.Snapshots(r.Context(), r.URL.Query().Get("namespace"))
		})
	}
	if n, ok := implementer[interface {
		ListSnapshot(ctx context.Context, l SnapshotListing) ([]File, error)
	}](node); ok {
		post(mux, "POST /v1/snapshots/list", func(ctx context.Context, arg SnapshotListing) (any, error) {
			return n.ListSnapshot(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		TakeSnapshot(ctx context.Context, s Snapshot) error
	}](node); ok {
		post(mux, "POST /v1/snapshots", func(ctx context.Context, arg Snapshot) (any, error) {
			return nil, n.TakeSnapshot(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		DropSnapshot(ctx context.Context, s Snapshot) error
	}](node); ok {
		post(mux, "POST /v1/snapshots/remove", func(ctx context.Context, arg Snapshot) (any, error) {
			return nil, n.DropSnapshot(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Schedule(ctx context.Context, namespace string) (Schedule, error)
	}](node); ok {
		answer(mux, "GET /v1/schedule", func(r *http.Request) (any, error) {
			return n.Schedule(r.Context(), r.URL.Query().Get("namespace"))
		})
	}
	if n, ok := implementer[interface {
		SetSchedule(ctx context.Context, s Schedule) error
	}](node); ok {
		post(mux, "POST /v1/schedule", func(ctx context.Context, arg Schedule) (any, error) {
			return nil, n.SetSchedule(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		History(ctx context.Context, portal string, path string) ([]Version, error)
	}](node); ok {
		answer(mux, "GET /v1/history", func(r *http.Request) (any, error) {
			return n.History(r.Context(), r.URL.Query().Get("portal"), r.URL.Query().Get("path"))
		})
	}
	if n, ok := implementer[interface {
		Restore(ctx context.Context, r Restore) error
	}](node); ok {
		post(mux, "POST /v1/restore", func(ctx context.Context, arg Restore) (any, error) {
			return nil, n.Restore(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		PreviewRestore(ctx context.Context, r Restore) (RestorePreview, error)
	}](node); ok {
		post(mux, "POST /v1/restore/preview", func(ctx context.Context, arg Restore) (any, error) {
			return n.PreviewRestore(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Spokes(ctx context.Context) ([]system.Spoke, error)
	}](node); ok {
		answer(mux, "GET /v1/spokes", func(r *http.Request) (any, error) {
			return n.Spokes(r.Context())
		})
	}
	if n, ok := implementer[interface {
		SetGrant(ctx context.Context, g Grant) error
	}](node); ok {
		post(mux, "POST /v1/spokes/grant", func(ctx context.Context, arg Grant) (any, error) {
			return nil, n.SetGrant(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Token(ctx context.Context, j Join) (string, error)
	}](node); ok {
		post(mux, "POST /v1/tokens", func(ctx context.Context, arg Join) (any, error) {
			return n.Token(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Revoke(ctx context.Context, spoke string) error
	}](node); ok {
		post(mux, "POST /v1/spokes/revoke", func(ctx context.Context, arg string) (any, error) {
			return nil, n.Revoke(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		RemoveSpoke(ctx context.Context, spoke string) error
	}](node); ok {
		post(mux, "POST /v1/spokes/remove", func(ctx context.Context, arg string) (any, error) {
			return nil, n.RemoveSpoke(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Drain(ctx context.Context) (Drained, error)
	}](node); ok {
		post(mux, "POST /v1/drain", func(ctx context.Context, _ struct{}) (any, error) {
			return n.Drain(ctx)
		})
	}
	if n, ok := implementer[interface {
		NFSClients(ctx context.Context) ([]NFSClient, error)
	}](node); ok {
		answer(mux, "GET /v1/nfs/clients", func(r *http.Request) (any, error) {
			return n.NFSClients(r.Context())
		})
	}
	if n, ok := implementer[interface {
		EndNFSClients(ctx context.Context, id NFSClientID) ([]NFSClient, error)
	}](node); ok {
		post(mux, "POST /v1/nfs/end", func(ctx context.Context, arg NFSClientID) (any, error) {
			return n.EndNFSClients(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Usage(ctx context.Context, namespace string) (fabric.Usage, error)
	}](node); ok {
		answer(mux, "GET /v1/usage", func(r *http.Request) (any, error) {
			return n.Usage(r.Context(), r.URL.Query().Get("namespace"))
		})
	}
	if n, ok := implementer[interface {
		PublishWrites(ctx context.Context, namespace string) error
	}](node); ok {
		post(mux, "POST /v1/publish", func(ctx context.Context, arg string) (any, error) {
			return nil, n.PublishWrites(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Tenants(ctx context.Context) ([]Tenant, error)
	}](node); ok {
		answer(mux, "GET /v1/tenants", func(r *http.Request) (any, error) {
			return n.Tenants(r.Context())
		})
	}
	if n, ok := implementer[interface {
		SetTenant(ctx context.Context, t Tenant) error
	}](node); ok {
		post(mux, "POST /v1/tenants", func(ctx context.Context, arg Tenant) (any, error) {
			return nil, n.SetTenant(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		RemoveTenant(ctx context.Context, name string) error
	}](node); ok {
		post(mux, "POST /v1/tenants/remove", func(ctx context.Context, arg string) (any, error) {
			return nil, n.RemoveTenant(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Totals(ctx context.Context, r TotalsRequest) ([]Total, error)
	}](node); ok {
		post(mux, "POST /v1/totals", func(ctx context.Context, arg TotalsRequest) (any, error) {
			return n.Totals(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		DiskUsage(ctx context.Context, r DiskUsageRequest) (DiskUsage, error)
	}](node); ok {
		post(mux, "POST /v1/disk-usage", func(ctx context.Context, arg DiskUsageRequest) (any, error) {
			return n.DiskUsage(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Sample(ctx context.Context, s Subtree) (Sample, error)
	}](node); ok {
		post(mux, "POST /v1/sample", func(ctx context.Context, arg Subtree) (any, error) {
			return n.Sample(ctx, arg)
		})
	}
	if n, ok := implementer[interface {
		Probe(ctx context.Context, s Sample) ([]PointState, error)
	}](node); ok {
		post(mux, "POST /v1/probe", func(ctx context.Context, arg Sample) (any, error) {
			return n.Probe(ctx, arg)
		})
	}
}
