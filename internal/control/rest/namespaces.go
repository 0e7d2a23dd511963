package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

var quotaPathParameter = Parameter{Name: "path", Type: "string", Help: "The directory. Default: the whole namespace."}

func namespaceRoutes() []Route {
	const ns = "/namespaces/{namespace}"
	return []Route{
		collection("GET /namespaces", "Namespaces", "GET /v1/namespaces", "List the namespaces.", namespaces, namespaceName),
		item("GET "+ns, "Namespace", "GET /v1/namespaces", "Get a namespace.", namespaces, namespaceName),
		route("PUT "+ns, "PutNamespace", "POST /v1/namespaces", "Create an empty namespace, unless it exists. No portal exports it yet.", putNamespace).creates().with(
			Parameter{Name: "chunk_size", Type: "integer", Help: "The mean size of its chunks in bytes: a power of two from 16384 to 1048576. Default 65536."},
			Parameter{Name: "tenant", Type: "string", Help: "The tenant that owns it. Default: the caller's."},
			Parameter{Name: "bytes", Type: "integer", Help: "The quota of a tenant's new namespace. Default: a part of the tenant's limit, if it has one."}),
		job("DELETE "+ns, "RemoveNamespace", "POST /v1/namespaces/remove", "Remove a namespace. The job's result is a RemovedNamespace.", removeNamespace).with(
			Parameter{Name: "force", Type: "boolean", Help: "Also remove its portals. Otherwise the answer is 409 while there are any."},
			Parameter{Name: "purge", Type: "boolean", Help: "Also delete its objects from the bucket."}),

		collection("GET "+ns+"/snapshots", "Snapshots", "GET /v1/snapshots", "List the snapshots, oldest first.", snapshots,
			func(s api.Snapshot) string { return fmt.Sprintf("%020d%s", s.Taken.UnixNano(), s.Name) }),
		item("GET "+ns+"/snapshots/{snapshot}", "Snapshot", "GET /v1/snapshots", "Get a snapshot.", snapshots, snapshotName),
		route("PUT "+ns+"/snapshots/{snapshot}", "PutSnapshot", "POST /v1/snapshots", "Take a snapshot, unless one of that name and path exists.", putSnapshot).creates(),
		route("DELETE "+ns+"/snapshots/{snapshot}", "RemoveSnapshot", "POST /v1/snapshots/remove", "Remove a snapshot.", func(r *request, _ none) (none, error) {
			return none{}, r.node.DropSnapshot(r.ctx, admin.Snapshot{Namespace: r.namespace(), Name: r.PathValue("snapshot")})
		}),
		route("GET "+ns+"/snapshot-schedule", "Schedule", "GET /v1/schedule", "Get the schedule of snapshots.", schedule),
		route("PUT "+ns+"/snapshot-schedule", "PutSchedule", "POST /v1/schedule", "Replace the schedule of snapshots. One without tiers turns it off.",
			func(r *request, s api.Schedule) (api.Schedule, error) {
				tiers := convert(s.Tiers, func(t api.Tier) namespace.Tier { return namespace.Tier(t) })
				if err := r.node.SetSchedule(r.ctx, admin.Schedule{Namespace: r.namespace(), Tiers: tiers}); err != nil {
					return s, err
				}
				return schedule(r, none{})
			}),

		collection("GET "+ns+"/quotas", "Quotas", "GET /v1/quotas", "List the quotas and their usage.",
			func(r *request) ([]api.Quota, error) { return r.node.Quotas(r.ctx, r.namespace()) }, func(q api.Quota) string { return q.Path }),
		route("PUT "+ns+"/quota", "PutQuota", "POST /v1/quotas", "Limit a directory tree. The answer comes once its files have been counted.", putQuota).with(quotaPathParameter),
		route("DELETE "+ns+"/quota", "RemoveQuota", "POST /v1/quotas/remove", "Remove a quota.", func(r *request, _ none) (none, error) {
			return none{}, r.node.RemoveQuota(r.ctx, admin.Quota{Namespace: r.namespace(), Path: r.path()})
		}).with(quotaPathParameter),

		collection("GET "+ns+"/imports", "Imports", "POST /v1/imports/list", "List the imports and their progress.", imports, importID),
		item("GET "+ns+"/imports/{import}", "Import", "POST /v1/imports/list", "Get an import and its progress.", imports, importID),
		route("POST "+ns+"/imports", "StartImport", "POST /v1/imports", "Start, resume or repeat the import of a source to a path.", startImport).answers(http.StatusAccepted),
		route("POST "+ns+"/imports/{import}/pause", "PauseImport", "POST /v1/imports", "Pause an import until it is started again.", pauseImport),

		route("GET "+ns+"/garbage", "Garbage", "POST /v1/garbage", "Account for every byte of the namespace in the bucket.",
			func(r *request, _ none) (api.Garbage, error) { return r.node.Garbage(r.ctx, r.namespace()) }),
		job("POST "+ns+"/collections", "Collect", "POST /v1/garbage/collect", "Collect garbage. The job's result is a Garbage.", collect),
		job("POST "+ns+"/scrubs", "Scrub", "POST /v1/scrub/heal", "Verify all packs, and repair the damaged ones. The job's result is a ScrubResult.", scrub),
		route("POST "+ns+"/undeletions", "Undelete", "POST /v1/garbage/undelete", "Recover condemned packs that have not been deleted yet.",
			func(r *request, u api.UndeleteRequest) (done api.Undeleted, err error) {
				done.Recovered, err = r.node.Undelete(r.ctx, admin.Undelete{Namespace: r.namespace(), Packs: u.Packs})
				return done, err
			}),
		route("POST "+ns+"/releases", "Release", "POST /v1/held/revoke", "Release files that are held for an unreachable spoke, without their last writes.",
			func(r *request, what api.ReleaseRequest) (done api.Released, err error) {
				if !what.AcceptLoss {
					return done, invalid("accept_loss must be true")
				}
				done.Files, err = r.node.AcceptLoss(r.ctx, admin.Loss{Namespace: r.namespace(), Path: what.Path})
				return done, err
			}),
	}
}

func (r *request) namespace() string { return r.PathValue("namespace") }

// path returns the parameter of that name as an absolute path.
func (r *request) path() string { return path.Join("/", r.param("path")) }

func namespaces(r *request) ([]api.Namespace, error) { return r.node.Namespaces(r.ctx) }

func namespaceName(n api.Namespace) string { return n.Name }

// checkNamespace refuses a job before it starts, if the caller lacks the role in scope or the namespace does not exist.
func (r *request) checkNamespace(scope string) error {
	if err := r.authorize(scope); err != nil {
		return err
	}
	_, err := find(r, "namespace", namespaces, namespaceName)
	return err
}

func putNamespace(r *request, _ none) (api.Namespace, error) {
	size, err := strconv.ParseInt(cmp.Or(r.param("chunk_size"), "0"), 10, 64)
	if err != nil {
		return api.Namespace{}, invalid("the parameter chunk_size must be a number of bytes, got %.80q", r.param("chunk_size"))
	}
	bytes, err := strconv.ParseInt(cmp.Or(r.param("bytes"), "0"), 10, 64)
	if err != nil {
		return api.Namespace{}, invalid("the parameter bytes must be a number, got %.80q", r.param("bytes"))
	}
	creating := r.node.CreateNamespaceWith(r.ctx, admin.NewNamespace{Name: r.namespace(), ChunkSize: size, Tenant: r.param("tenant"), Bytes: bytes})
	if creating == nil {
		r.status = http.StatusCreated
		r.renewRoles()
	} else if !errors.Is(creating, fabric.Exist) {
		return api.Namespace{}, creating
	}
	n, err := find(r, "namespace", namespaces, namespaceName)
	if creating != nil && (errors.Is(err, fabric.NotExist) || err == nil && n.Tenant != cmp.Or(r.param("tenant"), n.Tenant)) {
		return api.Namespace{}, creating // it is another tenant's
	}
	if err == nil && size != 0 && n.ChunkSize != size {
		err = &fabric.Error{Op: "create namespace " + n.Name, Code: fabric.Exist, Err: fmt.Errorf("it exists with a chunk size of %d", n.ChunkSize)}
	}
	return n, err
}

// renewRoles gives a tenant's user the role in the namespace that the request has created.
func (r *request) renewRoles() {
	if r.caller.Tenant != "" {
		r.caller.Roles = append(r.caller.Roles, api.RoleBinding{Role: r.caller.TenantRole, Namespace: r.namespace()})
		r.node = r.server.gateway.Client(r.caller, "")
	}
}

func removeNamespace(r *request, _ none) (task, error) {
	removal := admin.NamespaceRemoval{Name: r.namespace(), Force: r.flag("force"), Purge: r.flag("purge")}
	if err := r.checkNamespace(""); err != nil {
		return task{}, err
	}
	all, err := portals(r)
	if i := slices.IndexFunc(all, func(p api.Portal) bool { return p.Namespace == removal.Name }); i >= 0 && !removal.Force {
		err = &fabric.Error{Op: "remove namespace " + removal.Name, Code: fabric.NotEmpty, Err: fmt.Errorf("portal %s exports it; remove its portals first, or set force", all[i].Name)}
	}
	return task{kind: "remove-namespace", namespace: removal.Name, hubWide: true, run: func(ctx context.Context, report func(api.Progress)) (any, error) {
		report(step("removing", 0, 1))
		return r.node.RemoveNamespace(context.WithoutCancel(ctx), removal) // it cannot be stopped halfway
	}}, err
}

func snapshots(r *request) ([]api.Snapshot, error) {
	all, err := r.node.Snapshots(r.ctx, r.namespace())
	return convert(all, func(s admin.Snapshot) api.Snapshot {
		return api.Snapshot{Name: s.Name, Path: s.Path, Taken: timeOf(s.Taken), Auto: s.Auto}
	}), err
}

func timeOf(t fabric.Time) time.Time { return time.Unix(0, int64(t)).UTC() }

func snapshotName(s api.Snapshot) string { return s.Name }

func putSnapshot(r *request, want api.SnapshotRequest) (api.Snapshot, error) {
	dir := path.Join("/", want.Path)
	taking := r.node.TakeSnapshot(r.ctx, admin.Snapshot{Namespace: r.namespace(), Name: r.PathValue("snapshot"), Path: dir, Crash: want.Crash})
	if taking == nil {
		r.status = http.StatusCreated
	} else if !errors.Is(taking, fabric.Exist) {
		return api.Snapshot{}, taking
	}
	s, err := find(r, "snapshot", snapshots, snapshotName)
	if err == nil && s.Path != dir {
		return s, taking
	}
	return s, err
}

func schedule(r *request, _ none) (api.Schedule, error) {
	s, err := r.node.Schedule(r.ctx, r.namespace())
	return api.Schedule{Tiers: convert(s.Tiers, func(t namespace.Tier) api.Tier { return api.Tier(t) })}, err
}

func putQuota(r *request, l api.QuotaLimits) (api.Quota, error) {
	q := admin.Quota{Namespace: r.namespace(), Path: r.path(), Bytes: l.Bytes, Inodes: l.Inodes}
	if min(l.Bytes, l.Inodes) < 0 || l == (api.QuotaLimits{}) {
		return q, invalid("bytes or inodes is required, and neither may be negative")
	}
	if err := r.node.SetQuota(r.ctx, q); err != nil {
		return q, err
	}
	all, err := r.node.Quotas(r.ctx, q.Namespace)
	if i := slices.IndexFunc(all, func(other api.Quota) bool { return other.Path == q.Path }); i >= 0 {
		q = all[i]
	}
	return q, err
}

func imports(r *request) ([]api.Import, error) {
	all, err := r.node.Imports(r.ctx, r.namespace())
	return convert(all, func(i namespace.Import) api.Import {
		return api.Import{
			ID:            fmt.Sprintf("%016x", uint64(i.ID())),
			ImportRequest: api.ImportRequest{Source: storage.SourceLocation(i.Bucket, i.Prefix).String(), Path: "/" + i.Path, UID: i.UID, GID: i.GID, Migrate: i.Migrate},
			Stage:         i.Stage.String(), Active: i.Active(), Paused: i.Paused, Error: i.Error, Listed: i.Listed, Bytes: i.Bytes,
			Added: i.Added, Updated: i.Updated, Removed: i.Removed, Skipped: i.Skipped, Notes: i.Notes, Archived: i.Archived,
			Migrated: i.Migrated, MigratedBytes: i.MigratedBytes, Unreadable: i.Unreadable,
		}
	}), err
}

func importID(i api.Import) string { return i.ID }

func startImport(r *request, i api.ImportRequest) (api.Import, error) { return runImport(r, i, false) }

func pauseImport(r *request, _ none) (api.Import, error) {
	if err := r.authorize(""); err != nil {
		return api.Import{}, err
	}
	i, err := find(r, "import", imports, importID)
	if err != nil {
		return i, err
	}
	return runImport(r, i.ImportRequest, true)
}

func runImport(r *request, i api.ImportRequest, pause bool) (api.Import, error) {
	from, ok := storage.ParseLocation(i.Source)
	if !ok {
		return api.Import{}, invalid("source must be %s, got %.200q", storage.LocationForms, i.Source)
	}
	asDirectory := func(p string) string {
		if p == "" {
			return p
		}
		return strings.TrimSuffix(p, "/") + "/"
	}
	spec := namespace.ImportSpec{Bucket: from.SourceName(), Prefix: asDirectory(from.Prefix), Path: asDirectory(path.Join("/", i.Path)[1:]), UID: i.UID, GID: i.GID, Migrate: i.Migrate}
	if err := r.node.Import(r.ctx, admin.ImportRequest{Namespace: r.namespace(), Spec: spec, Pause: pause}); err != nil {
		return api.Import{}, err
	}
	r.SetPathValue("import", fmt.Sprintf("%016x", uint64(spec.ID())))
	r.w.Header().Set("Location", api.Prefix+"/namespaces/"+r.namespace()+"/imports/"+r.PathValue("import"))
	return find(r, "import", imports, importID)
}

func collect(r *request, _ none) (task, error) {
	name := r.namespace()
	return task{kind: "collect", namespace: name, run: func(ctx context.Context, report func(api.Progress)) (any, error) {
		report(step("collecting", 0, 2))
		if err := r.node.Collect(ctx, name); err != nil {
			return nil, err
		}
		report(step("listing the bucket", 1, 2))
		return r.node.Garbage(ctx, name)
	}}, r.checkNamespace(name)
}

func scrub(r *request, s api.ScrubRequest) (task, error) {
	next := admin.ScrubStep{Namespace: r.namespace(), OnlyBad: s.OnlyBad}
	return task{kind: "scrub", namespace: next.Namespace, run: func(ctx context.Context, report func(api.Progress)) (any, error) {
		result, progress := api.ScrubResult{BadPacks: []string{}}, api.Progress{Stage: "verifying", Unit: "bytes"}
		for more := true; more; {
			report(progress)
			v, err := r.node.Verify(ctx, next)
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return nil, err
			}
			result.BadPacks, next.After, more = append(result.BadPacks, v.Bad...), v.Last, v.Left > 0
			progress.Done, progress.Total = progress.Done+v.Read, progress.Done+v.Read+v.Left
		}
		progress.Stage = "repairing"
		report(progress)
		left, err := r.node.Heal(ctx, next.Namespace)
		result.LostBlobs, result.AffectedFiles = left.Blobs, append([]string{}, left.Files...)
		return result, err
	}}, r.checkNamespace(next.Namespace)
}
