package ops

import (
	"context"
	"net/http"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/admin"
)

// exportOps copy a directory to ordinary objects or files. Changes need the admin of the whole hub, because an export
// writes with the hub's credentials.
func exportOps() []Op {
	inNamespace := gateway.InNamespace(func(r *admin.ExportRequest) string { return r.Namespace })
	return []Op{
		{
			Call: "Exports(namespace string) []Export",
			Doc:  "returns the progress of a namespace's exports.",
			Rule: gateway.Rule{
				Route: "GET /v1/exports", Action: "export.list",
				Role: viewer, PerNamespace: true,
				Parse: gateway.NamespaceParameter,
			},
			REST: []rest.Route{
				rest.List("GET /namespaces/{namespace}/exports", "Exports(namespace string) []admin.Export",
					"List the exports and their progress.",
					exports, exportID),
				rest.Item("GET /namespaces/{namespace}/exports/{export}", "Export(namespace, id string) admin.Export; export=id",
					"Get an export and its progress.",
					exports, exportID),
			},
		},
		{
			Call: "StartExport(r ExportRequest) Export",
			Doc:  "begins a run of an export, in place of any that is in progress. The hub does the work in the background.",
			Rule: gateway.Rule{
				Route: "POST /v1/exports", Action: "export.start", Audit: change,
				Role: adminRole, At: gateway.Leader,
				Parse: inNamespace,
			},
			REST: []rest.Route{
				rest.Handle("POST /namespaces/{namespace}/exports", "StartExport(namespace string, spec admin.ExportSpec) admin.Export",
					"Start or repeat the export of a path to a target.",
					startExport).Answers(http.StatusAccepted),
			},
		},
		{
			Call: "PauseExport(r ExportRequest)",
			Doc:  "stops an export and its schedule until it is started again.",
			Rule: gateway.Rule{
				Route: "POST /v1/exports/pause", Action: "export.pause", Audit: change,
				Role: adminRole, At: gateway.Leader,
				Parse: inNamespace,
			},
			REST: []rest.Route{
				rest.Handle("POST /namespaces/{namespace}/exports/{export}/pause", "PauseExport(namespace, id string); export=id",
					"Pause an export until it is started again.",
					func(r *request, _ none) (none, error) { return none{}, withExport(r, r.Node.PauseExport) }),
			},
		},
		{
			Call: "RemoveExport(r ExportRequest)",
			Doc:  "stops and forgets an export. What it has written stays.",
			Rule: gateway.Rule{
				Route: "POST /v1/exports/remove", Action: "export.remove", Audit: change,
				Role: adminRole, At: gateway.Leader,
				Parse: inNamespace,
			},
			REST: []rest.Route{
				rest.Handle("DELETE /namespaces/{namespace}/exports/{export}", "RemoveExport(namespace, id string); export=id",
					"Remove an export. What it has written stays.",
					func(r *request, _ none) (none, error) { return none{}, withExport(r, r.Node.RemoveExport) }),
			},
		},
	}
}

func exports(r *request) ([]admin.Export, error) { return r.Node.Exports(r.Ctx, r.Namespace()) }

func exportID(e admin.Export) string { return e.ID }

func startExport(r *request, spec admin.ExportSpec) (admin.Export, error) {
	e, err := r.Node.StartExport(r.Ctx, admin.ExportRequest{Namespace: r.Namespace(), ExportSpec: spec})
	if err == nil {
		r.SetLocation("/namespaces/" + r.Namespace() + "/exports/" + e.ID)
	}
	return e, err
}

// withExport makes a call for the export that the request's path names.
func withExport(r *request, call func(context.Context, admin.ExportRequest) error) error {
	if err := r.Authorize(""); err != nil {
		return err
	}
	e, err := rest.Find(r, "export", exports, exportID)
	if err != nil {
		return err
	}
	return call(r.Ctx, admin.ExportRequest{Namespace: r.Namespace(), ExportSpec: e.ExportSpec})
}
