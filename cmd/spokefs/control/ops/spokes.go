package ops

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// spokeOps admit spokes, and take their nodes out of service.
func spokeOps() []Op {
	return []Op{
		{
			Call: "Spokes() []system.Spoke",
			Doc:  "lists the spokes and their grants.",
			Rule: gateway.Rule{
				Route: "GET /v1/spokes", Action: "spoke.list",
				Role: viewer, PerNamespace: true,
				Filter: gateway.VisibleSpokes,
			},
			REST: []rest.Route{
				rest.List("GET /spokes", "Spokes() []Spoke",
					"List the spokes.",
					spokes, spokeName),
				rest.Item("GET /spokes/{spoke}", "Spoke(spoke string) Spoke",
					"Get a spoke.",
					spokes, spokeName),
			},
		},
		{
			Call: "SetGrant(g Grant)",
			Doc:  "replaces or withdraws one grant of a spoke. It creates the spoke if necessary.",
			Rule: gateway.Rule{
				Route: "POST /v1/spokes/grant", Action: "spoke.grant", Audit: change,
				Role:  adminRole,
				Parse: gateway.Scoped(grantScope),
			},
			REST: []rest.Route{
				rest.Handle("PUT /spokes/{spoke}/grants/{namespace}", "PutGrant(spoke string, g Grant) Grant; namespace=g.Namespace",
					"Create or replace a grant, and create the spoke if necessary.",
					putGrant).Creates(),
				rest.Handle("DELETE /spokes/{spoke}/grants/{namespace}", "RemoveGrant(spoke, namespace string)",
					"Withdraw the spoke's access to a namespace.",
					func(r *request, _ none) (none, error) {
						return none{}, r.Node.SetGrant(r.Ctx, admin.Grant{
							Spoke: r.PathValue("spoke"), Grant: system.Grant{Namespace: r.Namespace()}, Withdraw: true,
						})
					}),
			},
		},
		{
			Call: "Token(j Join) string",
			Doc: "creates a join token for a spoke, and adds the given grants to it. Without grants the spoke must already exist. " +
				"An existing grant keeps its limits, and stays read-only. A revoked spoke is readmitted with only the given grants.",
			Rule: gateway.Rule{
				// A spoke gets the S3 keys of the whole hub or tenant, so no role in one namespace can admit one.
				Route: "POST /v1/tokens", Action: "spoke.token", Audit: change,
				Role:  adminRole,
				Parse: gateway.Body[admin.Join](),
			},
			REST: []rest.Route{
				rest.Handle("POST /spokes/{spoke}/join-tokens", "CreateJoinToken(spoke string, r JoinRequest) JoinToken",
					"Create a token with which nodes join the spoke.",
					func(r *request, j api.JoinRequest) (t api.JoinToken, err error) {
						if err := cmp.Or(convert(j.Grants, checkGrant)...); err != nil {
							return t, err
						}
						t.Token, err = r.Node.Token(r.Ctx, admin.Join{
							Spoke: r.PathValue("spoke"), Grants: convert(j.Grants, grantRecord),
							TTL: cmp.Or(j.TTL, time.Hour), Uses: cmp.Or(j.Uses, 1),
						})
						return t, err
					}).Answers(http.StatusCreated),
			},
		},
		{
			Call: "Revoke(spoke string)",
			Doc:  "ends a spoke's sessions, and stops renewing its certificates.",
			Rule: gateway.Rule{
				Route: "POST /v1/spokes/revoke", Action: "spoke.revoke", Audit: change,
				Role:  adminRole,
				Parse: gateway.Body[string](),
			},
			REST: []rest.Route{
				rest.Handle("PUT /spokes/{spoke}/revocation", "RevokeSpoke(spoke string)",
					"End the spoke's sessions, and stop renewing its certificates.",
					func(r *request, _ none) (none, error) { return none{}, r.Node.Revoke(r.Ctx, r.PathValue("spoke")) }),
			},
		},
		{
			Call: "RemoveSpoke(spoke string)",
			Doc:  "forgets a revoked spoke.",
			Rule: gateway.Rule{
				Route: "POST /v1/spokes/remove", Action: "spoke.remove", Audit: change,
				Role:  adminRole,
				Parse: gateway.Body[string](),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /spokes/{spoke}", "RemoveSpoke(spoke string)",
					"Forget a revoked spoke whose sessions have ended.",
					func(r *request, _ none) (none, error) { return none{}, r.Node.RemoveSpoke(r.Ctx, r.PathValue("spoke")) }),
			},
		},
		{
			Call: "Drain() Drained",
			Doc:  "prepares a spoke node's removal.",
			Rule: gateway.Rule{
				Route: "POST /v1/drain", Action: "spoke.drain", Audit: change,
				Role: operator, At: gateway.AnyNode,
				Parse: gateway.Body[struct{}](),
			},
			REST: []rest.Route{
				rest.Handle("POST /spokes/{spoke}/drain", "Drain(node SpokeNode) admin.Drained",
					"Hand a node's share of the site's cache to the other nodes, and publish its writes.",
					func(r *request, _ none) (admin.Drained, error) { return r.Node.Drain(r.Ctx) }).AtSpoke(),
			},
		},
		{
			Call: "NFSClients() []NFSClient",
			Doc:  "returns the NFS clients that the node serves.",
			Rule: gateway.Rule{
				Route: "GET /v1/nfs/clients", Action: "nfs.clients",
				Role: viewer, At: gateway.AnyNode,
			},
			REST: []rest.Route{
				rest.List("GET /spokes/{spoke}/nfs-clients", "NFSClients(node SpokeNode) []admin.NFSClient",
					"List the NFS clients that the node serves.",
					func(r *request) ([]admin.NFSClient, error) { return r.Node.NFSClients(r.Ctx) },
					func(c admin.NFSClient) string { return c.Address + " " + c.Name }).AtSpoke(),
			},
		},
		{
			Call: "EndNFSClients(id NFSClientID) []NFSClient",
			Doc:  "frees the opens and locks of some NFS clients of the node, and returns those clients.",
			Rule: gateway.Rule{
				Route: "POST /v1/nfs/end", Action: "nfs.end", Audit: change,
				Role: operator, At: gateway.AnyNode,
				Parse: gateway.Body[admin.NFSClientID](),
			},
			REST: []rest.Route{
				rest.Handle("POST /spokes/{spoke}/nfs-clients/end", "EndNFSClients(node SpokeNode, id admin.NFSClientID)",
					"Free the opens and locks of the NFS clients at an address, if the node has any.",
					func(r *request, id admin.NFSClientID) (none, error) {
						_, err := r.Node.EndNFSClients(r.Ctx, id)
						return none{}, err
					}).AtSpoke(),
			},
		},
		{
			Call: "Usage(namespace string) fabric.Usage",
			Doc:  "asks the node's hub how much a namespace holds.",
			Rule: gateway.Rule{
				Route: "GET /v1/usage", Action: "namespace.usage",
				Role: viewer, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.NamespaceParameter,
			},
		},
		{
			Call: "PublishWrites(namespace string)",
			Doc:  `returns when the hub has the node's writes to a namespace, or with "" to all.`,
			Rule: gateway.Rule{
				Route: "POST /v1/publish", Action: "spoke.publish",
				Role: operator, At: gateway.AnyNode,
				Parse: gateway.Body[string](),
			},
		},
	}
}

func spokes(r *request) ([]api.Spoke, error) {
	all, err := r.Node.Spokes(r.Ctx)
	if err != nil {
		return nil, err
	}
	machines := r.Gateway.Machines(r.Ctx)
	nodes := map[string][]string{}
	for _, l := range r.Hub.SpokeLinks() {
		nodes[l.Spoke] = append(nodes[l.Spoke], strings.TrimPrefix(l.Name, l.Spoke+"/"))
	}
	return convert(all, func(s system.Spoke) api.Spoke {
		out := api.Spoke{
			Name: s.Name, Revoked: s.Revoked, Grants: convert(s.Grants, describeGrant),
			Nodes: append([]string{}, nodes[s.Name]...), Labels: s.Labels, Machines: map[string]string{},
		}
		for _, node := range out.Nodes {
			if machine := machines[s.Name+"/"+node]; machine != "" {
				out.Machines[node] = machine
			}
		}
		for _, g := range s.Grants {
			if g.Barred {
				out.Barred = append(out.Barred, g.Namespace)
			}
		}
		return out
	}), nil
}

func grantScope(g *admin.Grant) gateway.Scope {
	s := gateway.Scope{Namespace: g.Grant.Namespace}
	if g.Withdraw {
		s.Action = "spoke.withdraw"
	}
	return s
}

func spokeName(s api.Spoke) string { return s.Name }

func describeGrant(g system.Grant) api.Grant {
	ids := func(r namespace.IDRange) api.IDRange { return api.IDRange(r) }
	return api.Grant{
		Namespace: g.Namespace, ReadOnly: g.ReadOnly, UIDs: convert(g.UIDs, ids),
		GIDs: convert(g.GIDs, ids), Bytes: g.Bytes, Protocols: g.Protocols, DirectReads: g.DirectReads, DirectWrites: g.DirectWrites,
	}
}

func grantRecord(g api.Grant) system.Grant {
	ids := func(r api.IDRange) namespace.IDRange { return namespace.IDRange(r) }
	limits := namespace.Limits{UIDs: convert(g.UIDs, ids), GIDs: convert(g.GIDs, ids), Bytes: g.Bytes}
	return system.Grant{
		Namespace: g.Namespace, ReadOnly: g.ReadOnly, Limits: limits, Protocols: g.Protocols,
		DirectReads: g.DirectReads, DirectWrites: g.DirectWrites,
	}
}

func checkGrant(g api.Grant) error {
	return cmp.Or(refuseEmpty("uids", g.UIDs), refuseEmpty("gids", g.GIDs), refuseEmpty("protocols", g.Protocols))
}

func putGrant(r *request, g api.Grant) (api.Grant, error) {
	if err := cmp.Or(r.Authorize(""), r.Named("namespace", &g.Namespace), checkGrant(g)); err != nil {
		return g, err
	}
	grants := func(r *request) ([]api.Grant, error) {
		s, err := rest.Find(r, "spoke", spokes, spokeName)
		return s.Grants, err
	}
	return rest.Upsert(r, "namespace", grants, func(g api.Grant) string { return g.Namespace }, func() error {
		return r.Node.SetGrant(r.Ctx, admin.Grant{Spoke: r.PathValue("spoke"), Grant: grantRecord(g)})
	})
}
