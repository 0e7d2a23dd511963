package rest

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/backup"
)

// nobody is the user and group of an S3 key that names none.
const nobody uint32 = 65534

func hubRoutes() []Route {
	return []Route{
		route("GET /status", "Status", "GET /v1/status", "Get the status of the hub node that answers.",
			func(r *request, _ none) (api.Status, error) { return r.node.Status(r.ctx) }),
		route("GET /fabric", "Fabric", "GET /v1/fabric", "Get the state of all hub and spoke nodes, and what to do about each problem.",
			func(r *request, _ none) (api.Fabric, error) { return r.node.Fabric(r.ctx) }),
		route("GET /audit", "Audit", "GET /v1/audit", "Read the audit log, newest entry first.", readAudit).with(limitParameter, afterParameter,
			Parameter{Name: "user", Type: "string", Help: "Only this user's entries."},
			Parameter{Name: "namespace", Type: "string", Help: "Only this namespace's entries. An admin of one namespace must name it."},
			Parameter{Name: "refused", Type: "boolean", Help: "Only refusals."},
			Parameter{Name: "since", Type: "string", Help: "Only entries from this time on, in RFC 3339."}),

		collection("GET /hub/nodes", "HubNodes", "GET /v1/members", "List the hub's nodes.",
			func(r *request) ([]api.HubNode, error) { return r.node.Members(r.ctx) }, func(m api.HubNode) string { return m.Name }),
		route("GET /hub/nodes/{node}/status", "HubNodeStatus", "GET /v1/status", "Get the status of a hub node. It needs the role in the whole hub.",
			func(r *request, _ none) (api.Status, error) {
				if err := r.authorize(""); err != nil {
					return api.Status{}, err
				}
				return r.node.At(r.PathValue("node")).Status(r.ctx)
			}),
		route("DELETE /hub/nodes/{node}", "RemoveHubNode", "POST /v1/members/remove", "Remove a node from the hub, whether or not it is running.",
			func(r *request, _ none) (none, error) { return none{}, r.node.RemoveMember(r.ctx, r.PathValue("node")) }),
		route("POST /hub/join-tokens", "CreateHubJoinToken", "POST /v1/members/token", "Create a token with which one node joins the hub.",
			func(r *request, j api.HubJoinRequest) (t api.JoinToken, err error) {
				t.Token, err = r.node.HubToken(r.ctx, cmp.Or(j.TTL, time.Hour))
				return t, err
			}).answers(http.StatusCreated),
		route("POST /hub/finalize-upgrade", "FinalizeUpgrade", "POST /v1/raise", "Raise the cluster version. It cannot be undone.",
			func(r *request, _ none) (none, error) { return none{}, r.node.Raise(r.ctx) }),
		route("POST /hub/confirm-restore", "ConfirmRestore", "POST /v1/confirm", "Confirm a restore, and let garbage collection delete packs again.",
			func(r *request, _ none) (none, error) { return none{}, r.node.Confirm(r.ctx) }),

		collection("GET /backups", "Backups", "GET /v1/backups", "List the backups of the metadata, oldest first.", func(r *request) ([]api.Backup, error) {
			names, err := r.node.ListBackups(r.ctx)
			return convert(names, describeBackup), err
		}, func(b api.Backup) string { return b.Name }),
		job("POST /backups", "CreateBackup", "POST /v1/backup", "Back up the metadata. The job's result is a Backup.", createBackup),
		job("POST /checks", "Check", "POST /v1/fsck", "Check the metadata and the pack index, as fsck does. A repair needs admin. The job's result is a CheckResult.", check),
		route("GET /outcomes/{id}", "Outcome", "POST /v1/outcome", "Look up the result of an interrupted operation.", outcome),

		collection("GET /encryption/keys", "DataKeys", "POST /v1/encryption", "List the keys that encrypt the bucket.",
			func(r *request) ([]api.DataKey, error) { return r.node.DataKeys(r.ctx) },
			func(k api.DataKey) string { return fmt.Sprintf("%s\x00%020d", k.Scope, k.Version) }),
		route("POST /encryption/keys", "RotateDataKey", "POST /v1/encryption/rotate", "Give a namespace a new data key, or the backups if none is named.",
			func(r *request, what api.Rotation) (none, error) { return none{}, r.node.Rotate(r.ctx, what) }),
		route("POST /encryption/rewrap", "RewrapDataKeys", "POST /v1/encryption/rewrap", "Wrap all data keys with the current master key.",
			func(r *request, _ none) (none, error) { return none{}, r.node.Rewrap(r.ctx) }),

		collection("GET /keys", "Keys", "GET /v1/keys", "List the S3 keys, without secrets.", keys, keyID),
		route("POST /keys", "CreateKey", "POST /v1/keys", "Generate an S3 key. Only this answer has its secret.", createKey).answers(http.StatusCreated),
		route("PUT /keys/{key}", "PutKey", "POST /v1/keys", "Create or replace an S3 key with a given secret.", putKey).creates(),
		route("DELETE /keys/{key}", "RemoveKey", "POST /v1/keys/remove", "Remove an S3 key.", func(r *request, _ none) (none, error) {
			if err := r.authorize(""); err != nil {
				return none{}, err
			}
			return removeExisting(r, "key", keys, keyID, r.node.RemoveKey)
		}),
	}
}

func readAudit(r *request, _ none) (api.AuditPage, error) {
	q, err := admin.ParseAuditQuery(r.URL.Query())
	if err != nil {
		return api.AuditPage{}, err
	}
	return r.node.Audit(r.ctx, q)
}

func describeBackup(name string) api.Backup {
	taken, _ := backup.TimeOf(name)
	return api.Backup{Name: name, Taken: taken}
}

func createBackup(r *request, _ none) (task, error) {
	return task{kind: "backup", run: func(ctx context.Context, report func(api.Progress)) (any, error) {
		report(step("saving", 0, 1))
		name, err := r.node.Backup(ctx)
		return describeBackup(name), err
	}}, r.authorize("")
}

func check(r *request, c api.CheckRequest) (task, error) {
	role := system.Operator
	if c.Repair {
		role = system.Admin
	}
	if err := r.server.gateway.Require(r.caller, "fsck", role, c.Namespace); err != nil {
		return task{}, err
	}
	all, err := namespaces(r)
	if c.Namespace != "" && err == nil {
		if all = slices.DeleteFunc(all, func(n api.Namespace) bool { return n.Name != c.Namespace }); len(all) == 0 {
			err = &fabric.Error{Op: fmt.Sprintf("namespace %.80q", c.Namespace), Code: fabric.NotExist}
		}
	}
	return task{kind: "check", namespace: c.Namespace, role: role, run: func(ctx context.Context, report func(api.Progress)) (any, error) {
		result := api.CheckResult{Problems: []admin.Problem{}}
		for i, n := range all {
			report(api.Progress{Stage: "checking " + n.Name, Done: int64(i), Total: int64(len(all)), Unit: "namespaces"})
			found, err := r.node.Fsck(ctx, admin.Fsck{Namespace: n.Name, Repair: c.Repair})
			if err != nil {
				return nil, err
			}
			result.Problems = append(result.Problems, found...)
		}
		result.Clean = !slices.ContainsFunc(result.Problems, func(p admin.Problem) bool { return p.Repaired == "" })
		return result, nil
	}}, err
}

func outcome(r *request, _ none) (api.Outcome, error) {
	o, err := r.node.Outcome(r.ctx, fabric.OpID(r.PathValue("id")))
	status := map[namespace.OpStatus]string{namespace.Forgotten: "forgotten", namespace.Never: "never", namespace.Pending: "pending"}[o.Fate]
	return api.Outcome{Status: cmp.Or(status, "applied"), Codes: convert(o.Codes, api.CodeName)}, err
}
