package ops

import (
	"fmt"
	"net/http"
	"path"
	"strings"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// importOps bring other buckets and directories into a namespace.
func importOps() []Op {
	return []Op{
		{
			Call: "Imports(ns string) []namespace.Import",
			Doc:  "returns the progress of a namespace's imports.",
			Rule: gateway.Rule{
				Route: "POST /v1/imports/list", Action: "import.list",
				Role: viewer, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(gateway.Itself),
			},
			REST: []rest.Route{
				rest.List("GET /namespaces/{namespace}/imports", "Imports(namespace string) []Import",
					"List the imports and their progress.",
					imports, importID),
				rest.Item("GET /namespaces/{namespace}/imports/{import}", "Import(namespace, id string) Import; import=id",
					"Get an import and its progress.",
					imports, importID),
			},
		},
		{
			Call: "Import(r ImportRequest)",
			Doc:  "starts, resumes or pauses an import. The hub does the work in the background.",
			Rule: gateway.Rule{
				// An import reads any bucket that the hub's credentials can read.
				Route: "POST /v1/imports", Action: "import.start", Audit: change,
				Role: adminRole, At: gateway.Leader,
				Parse: gateway.Scoped(importScope),
			},
			REST: []rest.Route{
				rest.Handle("POST /namespaces/{namespace}/imports", "StartImport(namespace string, r ImportRequest) Import",
					"Start, resume or repeat the import of a source to a path.",
					startImport).Answers(http.StatusAccepted),
				rest.Handle("POST /namespaces/{namespace}/imports/{import}/pause", "PauseImport(namespace, id string) Import; import=id",
					"Pause an import until it is started again.",
					pauseImport),
			},
		},
	}
}

func imports(r *request) ([]api.Import, error) {
	all, err := r.Node.Imports(r.Ctx, r.Namespace())
	return convert(all, func(i namespace.Import) api.Import {
		return api.Import{
			ID: fmt.Sprintf("%016x", uint64(i.ID())),
			ImportRequest: api.ImportRequest{
				Source: storage.SourceLocation(i.Bucket, i.Prefix).String(), Path: "/" + i.Path, UID: i.UID, GID: i.GID, Migrate: i.Migrate,
				Every: &i.Every, Metadata: &i.Metadata,
			},
			Stage: i.Stage.String(), Active: i.Active(), Paused: i.Paused, Error: i.Error, Listed: i.Listed, Bytes: i.Bytes,
			Added: i.Added, Updated: i.Updated, Removed: i.Removed, Skipped: i.Skipped, Notes: i.Notes, Archived: i.Archived,
			Migrated: i.Migrated, MigratedBytes: i.MigratedBytes, Unreadable: i.Unreadable,
		}
	}), err
}

func importID(i api.Import) string { return i.ID }

func startImport(r *request, i api.ImportRequest) (api.Import, error) { return runImport(r, i, false) }

func pauseImport(r *request, _ none) (api.Import, error) {
	if err := r.Authorize(""); err != nil {
		return api.Import{}, err
	}
	i, err := rest.Find(r, "import", imports, importID)
	if err != nil {
		return i, err
	}
	return runImport(r, i.ImportRequest, true)
}

func runImport(r *request, i api.ImportRequest, pause bool) (api.Import, error) {
	from, ok := storage.ParseSource(i.Source)
	if !ok {
		return api.Import{}, rest.Invalid("source must be %s, or an absolute path, got %.200q", storage.LocationForms, i.Source)
	}
	asDirectory := func(p string) string {
		if p == "" {
			return p
		}
		return strings.TrimSuffix(p, "/") + "/"
	}
	spec := namespace.ImportSpec{
		Bucket: from.SourceName(), Prefix: asDirectory(from.Prefix),
		Path: asDirectory(path.Join("/", i.Path)[1:]), UID: i.UID, GID: i.GID, Migrate: i.Migrate,
	}
	call := admin.ImportRequest{Namespace: r.Namespace(), Spec: spec, Pause: pause, Every: i.Every, Metadata: i.Metadata}
	if err := r.Node.Import(r.Ctx, call); err != nil {
		return api.Import{}, err
	}
	r.SetPathValue("import", fmt.Sprintf("%016x", uint64(spec.ID())))
	r.SetLocation("/namespaces/" + r.Namespace() + "/imports/" + r.PathValue("import"))
	return rest.Find(r, "import", imports, importID)
}

func importScope(r *admin.ImportRequest) gateway.Scope {
	s := gateway.Scope{Namespace: r.Namespace}
	if r.Finish {
		s.Action = "import.finish"
	} else if r.Pause {
		s.Action = "import.pause"
	}
	return s
}
