package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/internal/notice"
)

// namespaceOps manage namespaces and their quotas.
func namespaceOps() []Op {
	return []Op{
		{
			Call: "Namespaces() []NamespaceInfo",
			Doc:  "lists the namespaces.",
			Rule: gateway.Rule{
				Route: "GET /v1/namespaces", Action: "namespace.list",
				Role: viewer, PerNamespace: true,
				Filter: gateway.Only(func(n admin.NamespaceInfo) string { return n.Name }),
			},
			REST: []rest.Route{
				rest.List("GET /namespaces", "Namespaces() []Namespace",
					"List the namespaces.",
					namespaces, namespaceName),
				rest.Item("GET /namespaces/{namespace}", "Namespace(namespace string) Namespace",
					"Get a namespace.",
					namespaces, namespaceName),
			},
		},
		{
			Call: "CreateNamespace(name string)",
			Doc:  "creates an empty namespace, which is served when the call returns.",
			Rule: gateway.Rule{
				Route: "POST /v1/namespaces", Action: "namespace.create", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.InNamespace(gateway.Itself),
			},
			REST: []rest.Route{
				rest.Handle("PUT /namespaces/{namespace}", "PutNamespace(namespace string) Namespace",
					"Create an empty namespace, unless it exists. No portal exports it yet.",
					putNamespace).Creates().With(
					rest.Parameter{
						Name: "chunk_size", Type: "integer",
						Help: "The mean size of its chunks in bytes: a power of two from 16384 to 1048576. Default 65536.",
					},
					rest.Parameter{Name: "tenant", Type: "string", Help: "The tenant that owns it. Default: the caller's."},
					rest.Parameter{
						Name: "bytes", Type: "integer",
						Help: "The quota of a tenant's new namespace. Default: a part of the tenant's limit, if it has one.",
					}),
			},
		},
		{
			Call:   "CreateNamespaceWith(n NewNamespace)",
			Doc:    "is CreateNamespace with options.",
			ByHand: true,
			Rule: gateway.Rule{
				Route: "POST /v1/namespaces/create", Action: "namespace.create", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.Scoped(func(n *admin.NewNamespace) gateway.Scope {
					return gateway.Scope{Namespace: n.Name, Tenant: n.Tenant}
				}),
			},
		},
		{
			Call: "RemoveNamespace(r NamespaceRemoval) RemovedNamespace",
			Doc: "ends the namespace's sessions, and deletes its metadata at every hub node. Without Force, it returns NotEmpty " +
				"while a portal exports the namespace. Without WithFiles or Purge, it returns Precondition if the namespace has files.",
			Rule: gateway.Rule{
				Route: "POST /v1/namespaces/remove", Action: "namespace.remove", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.InExistingNamespace(func(r *admin.NamespaceRemoval) string { return r.Name }),
			},
			REST: []rest.Route{
				rest.Job("DELETE /namespaces/{namespace}", "RemoveNamespace(namespace string, force, purge bool) Job",
					"Remove a namespace. The job's result is a RemovedNamespace.",
					removeNamespace).With(
					rest.Parameter{
						Name: "force", Type: "boolean", Help: "Also remove its portals. Otherwise the answer is 409 while there are any.",
					},
					rest.Parameter{
						Name: "with_files", Type: "boolean",
						Help: "Also remove its files. Without this or purge, the job fails if there are any.",
					},
					rest.Parameter{Name: "purge", Type: "boolean", Help: "Also delete its objects from the bucket."}),
			},
		},
		{
			Call: "Quotas(namespace string) []Quota",
			Doc:  "lists a namespace's quotas and their usage.",
			Rule: gateway.Rule{
				Route: "GET /v1/quotas", Action: "quota.list",
				Role: viewer, PerNamespace: true,
				Parse: gateway.NamespaceParameter,
			},
			REST: []rest.Route{
				rest.List("GET /namespaces/{namespace}/quotas", "Quotas(namespace string) []Quota",
					"List the quotas and their usage.",
					func(r *request) ([]api.Quota, error) { return r.Node.Quotas(r.Ctx, r.Namespace()) },
					func(q api.Quota) string { return q.Path }),
			},
		},
		{
			Call: "SetQuota(q Quota)",
			Doc:  "limits a directory tree, and returns once its files have been counted.",
			Rule: gateway.Rule{
				Route: "POST /v1/quotas", Action: "quota.set", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(func(q *admin.Quota) string { return q.Namespace }),
			},
			REST: []rest.Route{
				rest.Handle("PUT /namespaces/{namespace}/quota", "PutQuota(namespace, path string, l QuotaLimits) Quota",
					"Limit a directory tree. The answer comes once its files have been counted.",
					putQuota).With(quotaPathParameter),
			},
		},
		{
			Call: "RemoveQuota(q Quota)",
			Doc:  "removes the quota of a directory.",
			Rule: gateway.Rule{
				Route: "POST /v1/quotas/remove", Action: "quota.remove", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(func(q *admin.Quota) string { return q.Namespace }),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /namespaces/{namespace}/quota", "RemoveQuota(namespace, path string)",
					"Remove a quota.",
					func(r *request, _ none) (none, error) {
						return none{}, r.Node.RemoveQuota(r.Ctx, admin.Quota{Namespace: r.Namespace(), Path: r.Path()})
					}).With(quotaPathParameter),
			},
		},
	}
}

var quotaPathParameter = rest.Parameter{Name: "path", Type: "string", Help: "The directory. Default: the whole namespace."}

func namespaces(r *request) ([]api.Namespace, error) { return r.Node.Namespaces(r.Ctx) }

func namespaceName(n api.Namespace) string { return n.Name }

// checkNamespace refuses a job before it starts, if the caller lacks the role in scope or the namespace does not exist.
func checkNamespace(r *request, scope string) error {
	if err := r.Authorize(scope); err != nil {
		return err
	}
	_, err := rest.Find(r, "namespace", namespaces, namespaceName)
	return err
}

func putNamespace(r *request, _ none) (api.Namespace, error) {
	size, err := strconv.ParseInt(cmp.Or(r.Param("chunk_size"), "0"), 10, 64)
	if err != nil {
		return api.Namespace{}, rest.Invalid("the parameter chunk_size must be a number of bytes, got %.80q", r.Param("chunk_size"))
	}
	bytes, err := strconv.ParseInt(cmp.Or(r.Param("bytes"), "0"), 10, 64)
	if err != nil {
		return api.Namespace{}, rest.Invalid("the parameter bytes must be a number, got %.80q", r.Param("bytes"))
	}
	creating := r.Node.CreateNamespaceWith(r.Ctx,
		admin.NewNamespace{Name: r.Namespace(), ChunkSize: size, Tenant: r.Param("tenant"), Bytes: bytes})
	if creating == nil {
		r.Status = http.StatusCreated
		renewRoles(r)
		if err := r.Node.SetSchedule(r.Ctx, admin.DefaultSchedule(r.Namespace())); err != nil {
			return api.Namespace{}, fmt.Errorf("the namespace was created, but takes no snapshots: %w", err)
		}
		notice.Send(r.Ctx, "the namespace keeps hourly snapshots for a day, so whoever could read a removed file still can, "+
			"in .snapshot; an empty snapshot-schedule turns that off")
	} else if !errors.Is(creating, fabric.Exist) {
		return api.Namespace{}, creating
	}
	n, err := rest.Find(r, "namespace", namespaces, namespaceName)
	if creating != nil && (errors.Is(err, fabric.NotExist) || err == nil && n.Tenant != cmp.Or(r.Param("tenant"), n.Tenant)) {
		return api.Namespace{}, creating // it is another tenant's
	}
	if err == nil && size != 0 && n.ChunkSize != size {
		err = &fabric.Error{Op: "create namespace " + n.Name, Code: fabric.Exist,
			Err: fmt.Errorf("it exists with a chunk size of %d", n.ChunkSize)}
	}
	return n, err
}

// renewRoles gives a tenant's user the role in the namespace that the request has created.
func renewRoles(r *request) {
	if r.Caller.Tenant != "" {
		r.Caller.Roles = append(r.Caller.Roles, api.RoleBinding{Role: r.Caller.TenantRole, Namespace: r.Namespace()})
		r.Node = r.Gateway.Client(r.Caller, "")
	}
}

func removeNamespace(r *request, _ none) (rest.Task, error) {
	removal := admin.NamespaceRemoval{Name: r.Namespace(), Force: r.Flag("force"), WithFiles: r.Flag("with_files"), Purge: r.Flag("purge")}
	if err := checkNamespace(r, ""); err != nil {
		return rest.Task{}, err
	}
	all, err := portals(r)
	if i := slices.IndexFunc(all, func(p api.Portal) bool { return p.Namespace == removal.Name }); i >= 0 && !removal.Force {
		err = &fabric.Error{
			Op: "remove namespace " + removal.Name, Code: fabric.NotEmpty,
			Err: fmt.Errorf("portal %s exports it; remove its portals first, or set force", all[i].Name),
		}
	}
	return rest.Task{Kind: "remove-namespace", Namespace: removal.Name, HubWide: true,
		Run: func(ctx context.Context, report func(api.Progress)) (any, error) {
			report(rest.Step("removing", 0, 1))
			return r.Node.RemoveNamespace(context.WithoutCancel(ctx), removal) // it cannot be stopped halfway
		}}, err
}

func putQuota(r *request, l api.QuotaLimits) (api.Quota, error) {
	q := admin.Quota{Namespace: r.Namespace(), Path: r.Path(), Bytes: l.Bytes, Inodes: l.Inodes}
	if min(l.Bytes, l.Inodes) < 0 || l == (api.QuotaLimits{}) {
		return q, rest.Invalid("bytes or inodes is required, and neither may be negative")
	}
	if err := r.Node.SetQuota(r.Ctx, q); err != nil {
		return q, err
	}
	all, err := r.Node.Quotas(r.Ctx, q.Namespace)
	if i := slices.IndexFunc(all, func(other api.Quota) bool { return other.Path == q.Path }); i >= 0 {
		q = all[i]
	}
	return q, err
}
