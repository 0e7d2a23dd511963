package ops

import (
	"cmp"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

// accountOps manage users and groups.
func accountOps() []Op {
	return []Op{
		{
			Call: "Users() []User",
			Doc:  "lists the users.",
			Rule: gateway.Rule{
				Route: "GET /v1/users", Action: "user.list",
				Role: adminRole, PerTenant: true,
			},
			REST: []rest.Route{
				rest.List("GET /users", "Users() []User",
					"List the users.",
					users, userName),
				rest.Item("GET /users/{user}", "User(user string) User",
					"Get a user.",
					users, userName),
			},
		},
		{
			Call: "SetUser(u User)",
			Doc:  "creates or replaces a user. The passwords, SSH keys and tokens stay.",
			Rule: gateway.Rule{
				Route: "POST /v1/users", Action: "user.set", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.Scoped(func(u *admin.User) gateway.Scope { return gateway.Scope{Tenant: u.Tenant} }),
			},
			REST: []rest.Route{
				rest.Handle("PUT /users/{user}", "PutUser(u User) User; user=u.Name",
					"Create or replace a user. The passwords, SSH keys and tokens stay.",
					func(r *request, u api.User) (api.User, error) {
						if err := cmp.Or(r.Authorize(""), r.Named("user", &u.Name)); err != nil {
							return u, err
						}
						return rest.Upsert(r, "user", users, userName, func() error { return r.Node.SetUser(r.Ctx, u) })
					}).Creates(),
			},
		},
		{
			Call: "RemoveUser(name string)",
			Doc:  "removes a user and the user's tokens.",
			Rule: gateway.Rule{
				Route: "POST /v1/users/remove", Action: "user.remove", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.Scoped(func(name *string) gateway.Scope { return gateway.Scope{User: *name} }),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /users/{user}", "RemoveUser(user string)",
					"Remove a user and the user's tokens.",
					func(r *request, _ none) (none, error) { return none{}, r.Node.RemoveUser(r.Ctx, r.PathValue("user")) }),
			},
		},
		{
			Call: "SetPassword(p PasswordChange)",
			Doc:  "sets or removes a password, and ends the user's sessions.",
			Rule: gateway.Rule{
				Route: "POST /v1/users/password", Action: "user.password", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.SetPassword,
			},
			REST: []rest.Route{
				rest.Handle("PUT /users/{user}/password", "PutPassword(user string, p PasswordChange)",
					"Set or remove a password, and end the user's sessions. Users may change their own.",
					func(r *request, p api.PasswordChange) (none, error) {
						if !r.HasBody() {
							return none{}, rest.Invalid(`the body is required; {"password": ""} removes the password`)
						}
						return none{}, r.Node.SetPassword(r.Ctx, admin.PasswordChange{
							User: r.PathValue("user"), Password: p.Password, Current: p.Current,
						})
					}),
			},
		},
		{
			Call: "Groups() []UserGroup",
			Doc:  "lists the groups.",
			Rule: gateway.Rule{
				Route: "GET /v1/groups", Action: "group.list",
				Role: adminRole, PerTenant: true,
			},
			REST: []rest.Route{
				rest.List("GET /groups", "Groups() []Group",
					"List the groups.",
					groups, groupName),
				rest.Item("GET /groups/{group}", "Group(group string) Group",
					"Get a group.",
					groups, groupName),
			},
		},
		{
			Call: "SetGroup(g UserGroup)",
			Doc:  "creates or replaces a group.",
			Rule: gateway.Rule{
				Route: "POST /v1/groups", Action: "group.set", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.Scoped(func(g *admin.UserGroup) gateway.Scope { return gateway.Scope{Tenant: g.Tenant} }),
			},
			REST: []rest.Route{
				rest.Handle("PUT /groups/{group}", "PutGroup(g Group) Group; group=g.Name",
					"Create or replace a group.",
					func(r *request, g api.Group) (api.Group, error) {
						if err := cmp.Or(r.Authorize(""), r.Named("group", &g.Name)); err != nil {
							return g, err
						}
						return rest.Upsert(r, "group", groups, groupName, func() error { return r.Node.SetGroup(r.Ctx, g) })
					}).Creates(),
			},
		},
		{
			Call: "RemoveGroup(name string)",
			Doc:  "removes a group.",
			Rule: gateway.Rule{
				Route: "POST /v1/groups/remove", Action: "group.remove", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.Body[string](),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /groups/{group}", "RemoveGroup(group string)",
					"Remove a group.",
					func(r *request, _ none) (none, error) { return none{}, r.Node.RemoveGroup(r.Ctx, r.PathValue("group")) }),
			},
		},
	}
}

func users(r *request) ([]api.User, error) { return r.Node.Users(r.Ctx) }

func userName(u api.User) string { return u.Name }

func groups(r *request) ([]api.Group, error) { return r.Node.Groups(r.Ctx) }

func groupName(g api.Group) string { return g.Name }
