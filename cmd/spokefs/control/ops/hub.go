package ops

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage/backup"
)

// hubOps manage the hub's nodes, backups and keys.
func hubOps() []Op {
	return []Op{
		{
			Call: "Members() []Member",
			Doc:  "lists the hub's nodes. A hub of one node may list none.",
			Rule: gateway.Rule{
				Route: "GET /v1/members", Action: "hub.nodes",
				Role: viewer, WithoutQuorum: true,
			},
			REST: []rest.Route{
				rest.List("GET /hub/nodes", "HubNodes() []HubNode",
					"List the hub's nodes.",
					func(r *request) ([]api.HubNode, error) { return r.Node.Members(r.Ctx) },
					func(m api.HubNode) string { return m.Name }),
			},
		},
		{
			Call: "RemoveMember(name string)",
			Doc:  "removes a node, which may be dead. The last node cannot be removed.",
			Rule: gateway.Rule{
				Route: "POST /v1/members/remove", Action: "hub.remove", Audit: change,
				Role:  adminRole,
				Parse: gateway.Body[string](),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /hub/nodes/{node}", "RemoveHubNode(node string)",
					"Remove a node from the hub, whether or not it is running.",
					func(r *request, _ none) (none, error) { return none{}, r.Node.RemoveMember(r.Ctx, r.PathValue("node")) }),
			},
		},
		{
			Call: "HubToken(ttl time.Duration) string",
			Doc:  "creates a token with which one more node can join the hub.",
			Rule: gateway.Rule{
				Route: "POST /v1/members/token", Action: "hub.token", Audit: change,
				Role:  adminRole,
				Parse: gateway.Body[time.Duration](),
			},
			REST: []rest.Route{
				rest.Handle("POST /hub/join-tokens", "CreateHubJoinToken(r HubJoinRequest) JoinToken",
					"Create a token with which one node joins the hub.",
					func(r *request, j api.HubJoinRequest) (t api.JoinToken, err error) {
						t.Token, err = r.Node.HubToken(r.Ctx, cmp.Or(j.TTL, time.Hour))
						return t, err
					}).Answers(http.StatusCreated),
			},
		},
		{
			Call: "Raise()",
			Doc: "sets the cluster version to the highest that this node supports. An Unsupported error names a node that does not " +
				"support it.",
			Rule: gateway.Rule{
				Route: "POST /v1/raise", Action: "hub.raise", Audit: change,
				Role:  adminRole,
				Parse: gateway.Body[struct{}](),
			},
			REST: []rest.Route{
				rest.Handle("POST /hub/finalize-upgrade", "FinalizeUpgrade()",
					"Raise the cluster version. It cannot be undone.",
					func(r *request, _ none) (none, error) { return none{}, r.Node.Raise(r.Ctx) }),
			},
		},
		{
			Call: "HoldVersion()",
			Doc:  "keeps the hub from raising its cluster version by itself, until Raise is called.",
			Rule: gateway.Rule{
				Route: "POST /v1/hold-version", Action: "hub.hold", Audit: change,
				Role:  adminRole,
				Parse: gateway.Body[struct{}](),
			},
			REST: []rest.Route{
				rest.Handle("POST /hub/hold-upgrade", "HoldUpgrade()",
					"Keep the hub at its cluster version until the upgrade is finalized.",
					func(r *request, _ none) (none, error) { return none{}, r.Node.HoldVersion(r.Ctx) }),
			},
		},
		{
			Call: "Confirm()",
			Doc:  "accepts a restore, and lets garbage collection delete packs again.",
			Rule: gateway.Rule{
				Route: "POST /v1/confirm", Action: "hub.confirm", Audit: change,
				Role:  adminRole,
				Parse: gateway.Body[struct{}](),
			},
			REST: []rest.Route{
				rest.Handle("POST /hub/confirm-restore", "ConfirmRestore()",
					"Confirm a restore, and let garbage collection delete packs again.",
					func(r *request, _ none) (none, error) { return none{}, r.Node.Confirm(r.Ctx) }),
			},
		},
		{
			Call: "ListBackups() []string",
			Doc:  "returns their names, oldest first. Each begins with its time in UTC.",
			Rule: gateway.Rule{
				Route: "GET /v1/backups", Action: "backup.list",
				Role: viewer,
			},
			REST: []rest.Route{
				rest.List("GET /backups", "Backups() []Backup",
					"List the backups of the metadata, oldest first.",
					func(r *request) ([]api.Backup, error) {
						names, err := r.Node.ListBackups(r.Ctx)
						return convert(names, describeBackup), err
					},
					func(b api.Backup) string { return b.Name }),
			},
		},
		{
			Call: "Backup() string",
			Doc:  "saves the metadata to the bucket now, and returns the backup's name.",
			Rule: gateway.Rule{
				Route: "POST /v1/backup", Action: "backup.create", Audit: change,
				Role:  operator,
				Parse: gateway.Body[struct{}](),
			},
			REST: []rest.Route{
				rest.Job("POST /backups", "CreateBackup() Job",
					"Back up the metadata. The job's result is a Backup.",
					createBackup),
			},
		},
		{
			Call: "Outcome(id fabric.OpID) namespace.Outcome",
			Doc:  "looks up the result of an operation that failed with an unknown outcome.",
			Rule: gateway.Rule{
				Route: "POST /v1/outcome", Action: "outcome",
				Role: viewer, PerNamespace: true,
				Parse: gateway.InNamespace(namespaceOfOp),
			},
			REST: []rest.Route{
				rest.Handle("GET /outcomes/{id}", "Outcome(id string) Outcome",
					"Look up the result of an interrupted operation.",
					outcome),
			},
		},
		{
			Call: "DataKeys() []DataKey",
			Doc:  "lists the keys that encrypt the bucket, without their secrets.",
			Rule: gateway.Rule{
				Route: "POST /v1/encryption", Action: "encryption.list",
				Role: viewer, PerTenant: true,
				Parse: gateway.Body[struct{}](),
			},
			REST: []rest.Route{
				rest.List("GET /encryption/keys", "DataKeys() []DataKey",
					"List the keys that encrypt the bucket.",
					func(r *request) ([]api.DataKey, error) { return r.Node.DataKeys(r.Ctx) },
					func(k api.DataKey) string { return fmt.Sprintf("%s\x00%020d", k.Scope, k.Version) }),
			},
		},
		{
			Call: "Rotate(r Rotation)",
			Doc:  "creates a new data key for future writes.",
			Rule: gateway.Rule{
				Route: "POST /v1/encryption/rotate", Action: "encryption.rotate", Audit: change,
				Role: adminRole, PerTenant: true, At: gateway.Leader,
				Parse: gateway.Rotation,
			},
			REST: []rest.Route{
				rest.Handle("POST /encryption/keys", "RotateDataKey(r Rotation)",
					"Give a namespace a new data key, or the backups if none is named.",
					func(r *request, what api.Rotation) (none, error) { return none{}, r.Node.Rotate(r.Ctx, what) }),
			},
		},
		{
			Call: "Rewrap()",
			Doc:  "wraps all data keys with the current master key.",
			Rule: gateway.Rule{
				Route: "POST /v1/encryption/rewrap", Action: "encryption.rewrap", Audit: change,
				Role:  adminRole,
				Parse: gateway.Body[struct{}](),
			},
			REST: []rest.Route{
				rest.Handle("POST /encryption/rewrap", "RewrapDataKeys()",
					"Wrap all data keys with the current master key.",
					func(r *request, _ none) (none, error) { return none{}, r.Node.Rewrap(r.Ctx) }),
			},
		},
	}
}

func describeBackup(name string) api.Backup {
	taken, _ := backup.TimeOf(name)
	return api.Backup{Name: name, Taken: taken}
}

func createBackup(r *request, _ none) (rest.Task, error) {
	return rest.Task{Kind: "backup", Run: func(ctx context.Context, report func(api.Progress)) (any, error) {
		report(rest.Step("saving", 0, 1))
		name, err := r.Node.Backup(ctx)
		return describeBackup(name), err
	}}, r.Authorize("")
}

func outcome(r *request, _ none) (api.Outcome, error) {
	o, err := r.Node.Outcome(r.Ctx, fabric.OpID(r.PathValue("id")))
	status := map[namespace.OpStatus]string{namespace.Forgotten: "forgotten",
		namespace.Never: "never", namespace.Pending: "pending"}[o.Fate]
	return api.Outcome{Status: cmp.Or(status, "applied"), Codes: convert(o.Codes, api.CodeName)}, err
}

func namespaceOfOp(id *fabric.OpID) string {
	name, _, _ := namespace.ParseOpID(*id)
	return name
}
