package rest

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

var pathParameter = Parameter{Name: "path", Type: "string", Help: "A path in the portal. Default: its root."}

func portalRoutes() []Route {
	const portal = "/portals/{portal}"
	return []Route{
		collection("GET /portals", "Portals", "GET /v1/portals", "List the portals.", portals, portalName),
		item("GET "+portal, "Portal", "GET /v1/portals", "Get a portal.", portals, portalName),
		route("PUT "+portal, "PutPortal", "POST /v1/portals", "Create or replace a portal.", putPortal).creates(),
		route("DELETE "+portal, "RemovePortal", "POST /v1/portals/remove", "Remove a portal. Its files stay in the namespace.",
			func(r *request, _ none) (none, error) {
				return removeExisting(r, "portal", portals, portalName, r.node.RemovePortal)
			}),

		collection("GET "+portal+"/history", "History", "GET /v1/history", "List the versions of a file in snapshots, oldest first.", history,
			func(v version) string { return fmt.Sprintf("%010d", v.position) }).with(pathParameter),
		route("GET "+portal+"/file", "ReadFile", "GET /v1/file", "Read a file, as root.", func(r *request, _ none) (stream, error) {
			return stream{}, r.node.Read(r.ctx, r.portal(), r.path(), r)
		}).with(pathParameter),
		route("PUT "+portal+"/file", "PutFile", "PUT /v1/file", "Create or replace a file, as root.", func(r *request, _ stream) (none, error) {
			return none{}, r.node.Write(r.ctx, r.portal(), r.path(), r.Body)
		}).with(pathParameter),
		route("PUT "+portal+"/directory", "PutDirectory", "PUT /v1/dir", "Create a directory and its parents, as root.", func(r *request, _ none) (none, error) {
			return none{}, r.node.MakeDir(r.ctx, r.portal(), r.path())
		}).with(pathParameter),
		route("DELETE "+portal+"/tree", "RemoveTree", "POST /v1/tree/remove", "Remove a file, or a directory and everything below it, as root.", func(r *request, _ none) (none, error) {
			return none{}, r.node.RemoveTree(r.ctx, admin.TreeRemoval{Portal: r.portal(), Path: r.path()})
		}).with(Parameter{Name: "path", Type: "string", Help: "A path in the portal, other than its root."}),
		route("PUT "+portal+"/access", "PutAccess", "POST /v1/access", "Set the owner and the mode of a file or directory.", putAccess).with(pathParameter),
		job("POST "+portal+"/restores", "Restore", "POST /v1/restore", "Copy a file or tree out of a snapshot.", restore),
	}
}

func (r *request) portal() string { return r.PathValue("portal") }

func portals(r *request) ([]api.Portal, error) {
	all, err := r.node.Portals(r.ctx)
	return convert(all, func(p system.Portal) api.Portal {
		durable := "hub"
		if p.DurableAtSpoke {
			durable = "spoke"
		}
		return api.Portal{
			Name: p.Name, Namespace: p.Namespace, Path: p.Path, ReadOnly: p.ReadOnly, Protocols: p.Protocols, Clients: p.Clients,
			NoRootSquash: p.NoRootSquash, PrivilegedPorts: p.PrivilegedPorts, SquashUID: p.SquashUID, SquashGID: p.SquashGID, Durable: durable,
			HoldMax: p.HoldMax, StaleOK: p.StaleOK, FailAfter: p.FailAfter, SyncOnClose: p.SyncOnClose, OrphanHold: p.OrphanHold, Prefetch: p.Prefetch, Audit: p.Audit,
		}
	}), err
}

func portalName(p api.Portal) string { return p.Name }

func putPortal(r *request, p api.Portal) (api.Portal, error) {
	if err := cmp.Or(r.authorize(p.Namespace), r.named("portal", &p.Name)); err != nil {
		return p, err
	}
	if p.Durable != "" && p.Durable != "hub" && p.Durable != "spoke" {
		return p, invalid("durable must be hub or spoke, got %.80q", p.Durable)
	}
	if p.Namespace == "" {
		return p, invalid("namespace is required")
	}
	return upsert(r, "portal", portals, portalName, func() error {
		return r.node.SetPortal(r.ctx, system.Portal{
			Name: p.Name, Namespace: p.Namespace, Path: path.Join("/", p.Path), ReadOnly: p.ReadOnly, Protocols: p.Protocols, Clients: p.Clients,
			NoRootSquash: p.NoRootSquash, PrivilegedPorts: p.PrivilegedPorts, SquashUID: p.SquashUID, SquashGID: p.SquashGID, DurableAtSpoke: p.Durable == "spoke",
			HoldMax: p.HoldMax, StaleOK: p.StaleOK, FailAfter: p.FailAfter, SyncOnClose: p.SyncOnClose, OrphanHold: p.OrphanHold, Prefetch: p.Prefetch, Audit: p.Audit,
		})
	})
}

var typeNames = map[fabric.Type]string{
	fabric.TypeFile: "file", fabric.TypeDir: "directory", fabric.TypeSymlink: "symlink", fabric.TypeFifo: "fifo",
	fabric.TypeSocket: "socket", fabric.TypeChar: "character device", fabric.TypeBlock: "block device",
}

func describeEntry(f admin.File) api.Entry {
	a := f.Attr
	e := api.Entry{Name: f.Name, Type: typeNames[a.Type], Mode: fmt.Sprintf("%04o", a.Mode), Links: a.Nlink, UID: a.UID, GID: a.GID, Size: a.Size, Modified: timeOf(a.Mtime)}
	if !utf8.ValidString(f.Name) {
		e.RawName = []byte(f.Name)
	}
	return e
}

// version is an entry with its place in a history, by which that is paged.
type version struct {
	api.Entry
	position int
}

func history(r *request) (out []version, err error) {
	all, err := r.node.History(r.ctx, r.portal(), r.path())
	for i, v := range all {
		out = append(out, version{describeEntry(admin.File{Attr: v.Attr}), i})
		out[i].Snapshots = v.Snapshots
	}
	return out, err
}

func putAccess(r *request, a api.Access) (none, error) {
	mode, err := strconv.ParseUint(strings.TrimPrefix(a.Mode, "0o"), 8, 12)
	if err != nil {
		return none{}, invalid(`mode must be octal, such as "755" or "2775", got %.80q`, a.Mode)
	}
	return none{}, r.node.SetAccess(r.ctx, admin.Access{Portal: r.portal(), Path: r.path(), UID: a.UID, GID: a.GID, Mode: uint16(mode)})
}

func restore(r *request, what api.RestoreRequest) (task, error) {
	p, missing := find(r, "portal", portals, portalName)
	if err := cmp.Or(r.authorize(p.Namespace), missing); err != nil {
		return task{}, err
	}
	if what.Snapshot == "" || what.Path == "" {
		return task{}, invalid("snapshot and path are required")
	}
	return task{kind: "restore", namespace: p.Namespace, run: func(ctx context.Context, report func(api.Progress)) (any, error) {
		report(step("restoring", 0, 1))
		return nil, r.node.Restore(ctx, admin.Restore{Portal: p.Name, Path: what.Path, Snapshot: what.Snapshot, To: what.To})
	}}, nil
}
