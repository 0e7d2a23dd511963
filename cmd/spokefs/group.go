package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/admin"
)

type groupCmd struct {
	Create groupCreate `cmd:"" help:"Create a group, whose members get its roles."`
	Update groupUpdate `cmd:"" help:"Change a group. What is not given stays."`
	List   groupList   `cmd:"" help:"List the groups and their members."`
	Remove groupRemove `cmd:"" help:"Remove a group."`
}

// groupFlags are the settings of a group. A flag that is not given is nil.
type groupFlags struct {
	target
	output
	Name string    `arg:"" help:"1 to 63 characters from a-z, 0-9 and _.@+-."`
	Role *[]string `clears:"update" placeholder:"ROLE[:NAMESPACE],..." help:"The group's roles: viewer, operator or admin, in the whole hub or tenant, or in one namespace."`
	OIDC *string   `clears:"update" name:"oidc" placeholder:"NAME" help:"A group at the identity provider whose members belong to this one, even without a user."`
}

func (f *groupFlags) set(ctx context.Context, create bool, tenant string) error {
	n, g := f.node(), admin.UserGroup{Name: f.Name, Tenant: tenant}
	all, err := n.Groups(ctx)
	switch i := slices.IndexFunc(all, func(g admin.UserGroup) bool { return g.Name == f.Name }); {
	case err != nil:
		return err
	case create && i >= 0:
		return fmt.Errorf("group %s exists; see 'spokefs group update --help'", f.Name)
	case !create && i < 0:
		return fmt.Errorf("no group is called %q", f.Name)
	case !create:
		g = all[i]
	}
	if g.OIDC = *cmp.Or(f.OIDC, &g.OIDC); f.Role != nil {
		if g.Roles, err = parseRoles(*f.Role); err != nil {
			return err
		}
	}
	return f.done(n.SetGroup(ctx, g))
}

type (
	groupCreate struct {
		groupFlags
		tenantOption
	}
	groupUpdate struct{ groupFlags }
)

// Run implements the command.
func (c *groupCreate) Run(ctx context.Context) error { return c.set(ctx, true, c.Tenant) }

// Run implements the command.
func (c *groupUpdate) Run(ctx context.Context) error { return c.set(ctx, false, "") }

type groupList struct {
	target
	output
}

// Run implements the command.
func (c *groupList) Run(ctx context.Context) error {
	n := c.node()
	all, err := n.Groups(ctx)
	if err != nil {
		return err
	}
	users, err := n.Users(ctx)
	if err != nil {
		return err
	}
	rows, list := [][]string{{"GROUP", "ROLES", "OIDC", "MEMBERS"}}, []object{}
	for _, g := range all {
		members := []string{}
		for _, u := range users {
			if slices.Contains(u.Groups, g.Name) {
				members = append(members, u.Name)
			}
		}
		rows = append(rows, []string{g.Name, rolesText(g.Roles), cmp.Or(g.OIDC, "-"), strings.Join(members, ",")})
		list = append(list, object{"name": g.Name, "roles": orEmpty(g.Roles), "oidc": g.OIDC, "members": members})
		if g.Tenant != "" {
			list[len(list)-1]["tenant"] = g.Tenant
		}
	}
	return c.show(list, func() { table(withTenants(rows, all, func(g admin.UserGroup) string { return g.Tenant })) })
}

type groupRemove struct {
	target
	output
	Name string `arg:"" help:"The group."`
}

// Run implements the command.
func (c *groupRemove) Run(ctx context.Context) error {
	return c.done(c.node().RemoveGroup(ctx, c.Name))
}
