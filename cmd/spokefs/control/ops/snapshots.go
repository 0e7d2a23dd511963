package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// snapshotOps take snapshots and read from them.
func snapshotOps() []Op {
	return []Op{
		{
			Call: "Snapshots(namespace string) []Snapshot",
			Doc:  "lists a namespace's snapshots.",
			Rule: gateway.Rule{
				Route: "GET /v1/snapshots", Action: "snapshot.list",
				Role: viewer, PerNamespace: true,
				Parse: gateway.NamespaceParameter,
			},
			REST: []rest.Route{
				rest.List("GET /namespaces/{namespace}/snapshots", "Snapshots(namespace string) []Snapshot",
					"List the snapshots, oldest first.",
					snapshots,
					func(s api.Snapshot) string { return fmt.Sprintf("%020d%s", s.Taken.UnixNano(), s.Name) }),
				rest.Item("GET /namespaces/{namespace}/snapshots/{snapshot}", "Snapshot(namespace, snapshot string) Snapshot",
					"Get a snapshot.",
					snapshots, snapshotName),
				rest.Handle("POST /namespaces/{namespace}/snapshot-schedule/previews",
					"PreviewSchedule(namespace string, s Schedule) SchedulePreview",
					"Get the snapshots that a schedule would remove now. This changes nothing.",
					previewSchedule),
			},
		},
		{
			Call: "ListSnapshot(l SnapshotListing) []File",
			Doc:  "lists a directory of a portal as a snapshot has it, also if it was removed since.",
			Rule: gateway.Rule{
				Route: "POST /v1/snapshots/list", Action: "snapshot.browse",
				Role: operator, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.InPortal(func(l *admin.SnapshotListing) string { return l.Portal }),
			},
			REST: []rest.Route{
				rest.Handle("GET /portals/{portal}/snapshots/{snapshot}/entries", "SnapshotEntries(portal, snapshot, path string) []Entry",
					"List a directory as a snapshot has it, by name. It may have been removed since.",
					snapshotEntries).With(listingParameters...),
			},
		},
		{
			Call: "TakeSnapshot(s Snapshot)",
			Doc:  "takes a snapshot of a directory.",
			Rule: gateway.Rule{
				Route: "POST /v1/snapshots", Action: "snapshot.create", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(func(s *admin.Snapshot) string { return s.Namespace }),
			},
			REST: []rest.Route{
				rest.Handle("PUT /namespaces/{namespace}/snapshots/{snapshot}",
					"PutSnapshot(namespace, snapshot string, r SnapshotRequest) Snapshot",
					"Take a snapshot, unless one of that name and path exists.",
					putSnapshot).Creates(),
			},
		},
		{
			Call: "DropSnapshot(s Snapshot)",
			Doc:  "removes a snapshot.",
			Rule: gateway.Rule{
				Route: "POST /v1/snapshots/remove", Action: "snapshot.remove", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(func(s *admin.Snapshot) string { return s.Namespace }),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /namespaces/{namespace}/snapshots/{snapshot}", "RemoveSnapshot(namespace, snapshot string)",
					"Remove a snapshot.",
					func(r *request, _ none) (none, error) {
						return none{}, r.Node.DropSnapshot(r.Ctx, admin.Snapshot{Namespace: r.Namespace(), Name: r.PathValue("snapshot")})
					}),
			},
		},
		{
			Call: "Schedule(namespace string) Schedule",
			Doc:  "returns when a namespace's snapshots are taken.",
			Rule: gateway.Rule{
				Route: "GET /v1/schedule", Action: "schedule.get",
				Role: viewer, PerNamespace: true,
				Parse: gateway.NamespaceParameter,
			},
			REST: []rest.Route{
				rest.Handle("GET /namespaces/{namespace}/snapshot-schedule", "Schedule(namespace string) Schedule",
					"Get the schedule of snapshots.",
					schedule),
			},
		},
		{
			Call: "SetSchedule(s Schedule)",
			Doc:  "replaces the schedule of snapshots.",
			Rule: gateway.Rule{
				Route: "POST /v1/schedule", Action: "schedule.set", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(func(s *admin.Schedule) string { return s.Namespace }),
			},
			REST: []rest.Route{
				rest.Handle("PUT /namespaces/{namespace}/snapshot-schedule", "PutSchedule(namespace string, s Schedule) Schedule",
					"Replace the schedule of snapshots. One without tiers turns it off.",
					func(r *request, s api.Schedule) (api.Schedule, error) {
						if err := r.Node.SetSchedule(r.Ctx, admin.Schedule{Namespace: r.Namespace(), Tiers: tiersOf(s)}); err != nil {
							return s, err
						}
						return schedule(r, none{})
					}),
			},
		},
		{
			Call: "History(portal, path string) []Version",
			Doc:  "lists the versions of a path in a portal, oldest first.",
			Rule: gateway.Rule{
				Route: "GET /v1/history", Action: "file.history",
				Role: operator, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.PortalParameter,
			},
			REST: []rest.Route{
				rest.Sequence("GET /portals/{portal}/history", "History(portal, path string) []Entry",
					"List the versions of a file in snapshots, oldest first.",
					history).With(pathParameter),
			},
		},
		{
			Call: "Restore(r Restore)",
			Doc:  "copies a file or tree out of a snapshot. No data moves: the new files share the snapshot's content.",
			Rule: gateway.Rule{
				Route: "POST /v1/restore", Action: "snapshot.restore", Audit: change,
				Role: adminRole, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.InPortal(func(r *admin.Restore) string { return r.Portal }),
			},
			REST: []rest.Route{
				rest.Job("POST /portals/{portal}/restores", "Restore(portal string, r RestoreRequest) Job",
					"Copy a file or tree out of a snapshot.",
					restore),
			},
		},
		{
			Call: "PreviewRestore(r Restore) RestorePreview",
			Doc:  "returns what a restore would replace, and changes nothing.",
			Rule: gateway.Rule{
				Route: "POST /v1/restore/preview", Action: "snapshot.preview-restore",
				Role: adminRole, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.InPortal(func(r *admin.Restore) string { return r.Portal }),
			},
			REST: []rest.Route{
				rest.Handle("POST /portals/{portal}/restores/previews",
					"PreviewRestore(portal string, r RestoreRequest) admin.RestorePreview",
					"Get what a restore would replace. This changes nothing.",
					func(r *request, what api.RestoreRequest) (admin.RestorePreview, error) {
						return r.Node.PreviewRestore(r.Ctx, restoreOf(r.Portal(), what))
					}),
			},
		},
	}
}

func snapshots(r *request) ([]api.Snapshot, error) {
	all, err := r.Node.Snapshots(r.Ctx, r.Namespace())
	return convert(all, func(s admin.Snapshot) api.Snapshot {
		return api.Snapshot{Name: s.Name, Path: s.Path, Taken: timeOf(s.Taken), Auto: s.Auto}
	}), err
}

func timeOf(t fabric.Time) time.Time { return time.Unix(0, int64(t)).UTC() }

func snapshotName(s api.Snapshot) string { return s.Name }

func putSnapshot(r *request, want api.SnapshotRequest) (api.Snapshot, error) {
	dir := path.Join("/", want.Path)
	taking := r.Node.TakeSnapshot(r.Ctx,
		admin.Snapshot{Namespace: r.Namespace(), Name: r.PathValue("snapshot"), Path: dir, Crash: want.Crash})
	if taking == nil {
		r.Status = http.StatusCreated
	} else if !errors.Is(taking, fabric.Exist) {
		return api.Snapshot{}, taking
	}
	s, err := rest.Find(r, "snapshot", snapshots, snapshotName)
	if err == nil && s.Path != dir {
		return s, taking
	}
	return s, err
}

func schedule(r *request, _ none) (api.Schedule, error) {
	s, err := r.Node.Schedule(r.Ctx, r.Namespace())
	return api.Schedule{Tiers: convert(s.Tiers, func(t namespace.Tier) api.Tier { return api.Tier(t) })}, err
}

func tiersOf(s api.Schedule) []namespace.Tier {
	return convert(s.Tiers, func(t api.Tier) namespace.Tier { return namespace.Tier(t) })
}

func previewSchedule(r *request, s api.Schedule) (api.SchedulePreview, error) {
	all, err := r.Node.Snapshots(r.Ctx, r.Namespace())
	stored := convert(all, func(s admin.Snapshot) namespace.Snapshot {
		return namespace.Snapshot{Name: s.Name, Taken: s.Taken, Auto: s.Auto}
	})
	return api.SchedulePreview{Removed: namespace.Unkept(tiersOf(s), stored, fabric.Time(time.Now().UnixNano()))}, err
}

func snapshotEntries(r *request, _ none) (api.Page[api.Entry], error) {
	files, next, err := pageOfFiles(r, func(from string, limit int) ([]admin.File, error) {
		return r.Node.ListSnapshot(r.Ctx, admin.SnapshotListing{
			Portal: r.Portal(), Path: r.Path(), Snapshot: r.PathValue("snapshot"), From: []byte(from), Limit: limit,
		})
	})
	return api.Page[api.Entry]{Items: convert(files, describeEntry), Next: next}, err
}

func history(r *request) ([]api.Entry, error) {
	all, err := r.Node.History(r.Ctx, r.Portal(), r.Path())
	return convert(all, func(v admin.Version) api.Entry {
		e := describeEntry(admin.File{Attr: v.Attr})
		e.Snapshots = v.Snapshots
		return e
	}), err
}

func restoreOf(portal string, what api.RestoreRequest) admin.Restore {
	return admin.Restore{Portal: portal, Path: what.Path, Snapshot: what.Snapshot, To: what.To, WithAccess: what.WithAccess}
}

func restore(r *request, what api.RestoreRequest) (rest.Task, error) {
	p, missing := rest.Find(r, "portal", portals, portalName)
	if err := cmp.Or(r.Authorize(p.Namespace), missing); err != nil {
		return rest.Task{}, err
	}
	if what.Snapshot == "" || what.Path == "" {
		return rest.Task{}, rest.Invalid("snapshot and path are required")
	}
	return rest.Task{Kind: "restore", Namespace: p.Namespace, Run: func(ctx context.Context, report func(api.Progress)) (any, error) {
		report(rest.Step("restoring", 0, 1))
		return nil, r.Node.Restore(ctx, restoreOf(p.Name, what))
	}}, nil
}
