package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

type userShow struct {
	target
	output
	Name string `arg:"" help:"The user."`
}

// reach is all that a user can use, and with what.
type reach struct {
	user    admin.User
	roles   system.Roles // the user's own, and those of the groups
	portals []system.Portal
	sshKeys []system.SSHKey
	tokens  []admin.APIToken
	keys    []system.Key
}

// Run implements the command.
func (c *userShow) Run(ctx context.Context) error {
	r, err := reachOf(ctx, c.node(), c.Name)
	if err != nil {
		return err
	}
	portals := each(r.portals, func(p system.Portal) object {
		return object{"name": p.Name, "read_only": p.ReadOnly, "protocols": orEmpty(p.Protocols)}
	})
	return c.show(object{
		"user": r.user, "roles": orEmpty(r.roles), "portals": portals,
		"ssh_keys": orEmpty(r.sshKeys), "tokens": orEmpty(r.tokens), "s3_keys": each(r.keys, keyJSON),
	}, r.print)
}

func reachOf(ctx context.Context, n *admin.Client, name string) (*reach, error) {
	u, err := userNamed(ctx, n, name)
	if u == nil {
		return nil, cmp.Or(err, fmt.Errorf("no user is called %q", name))
	}
	groups, errGroups := n.Groups(ctx)
	namespaces, errNamespaces := n.Namespaces(ctx)
	portals, errPortals := n.Portals(ctx)
	sshKeys, errSSH := n.SSHKeys(ctx, name)
	tokens, errTokens := n.APITokens(ctx, name)
	keys, errKeys := n.Keys(ctx)
	r := &reach{user: *u, roles: u.Roles, portals: portalsOf(u, portals, namespaces), sshKeys: sshKeys, tokens: tokens}
	r.keys = slices.DeleteFunc(keys, func(k system.Key) bool { return k.Owner != name })
	for _, g := range groups {
		if slices.Contains(u.Groups, g.Name) {
			r.roles = slices.Concat(r.roles, g.Roles)
		}
	}
	return r, cmp.Or(errGroups, errNamespaces, errPortals, errSSH, errTokens, errKeys)
}

// portalsOf returns the portals that admit a user, each with the protocols that do, and read-only if the user is.
func portalsOf(u *admin.User, all []system.Portal, namespaces []admin.NamespaceInfo) (own []system.Portal) {
	if u.UID == nil {
		return nil
	}
	for _, p := range all {
		inTenant := slices.ContainsFunc(namespaces, func(n admin.NamespaceInfo) bool {
			return n.Name == p.Namespace && n.Tenant == u.Tenant
		})
		policy := p.Policy()
		p.Protocols = slices.DeleteFunc([]string{"s3", "smb", "sftp", "ftp", "http"}, func(name string) bool {
			return !policy.Allows(name)
		})
		p.ReadOnly = p.ReadOnly || u.ReadOnly
		listed := len(u.Portals) == 0 || slices.Contains(u.Portals, p.Name)
		if inTenant && listed && len(p.Protocols) > 0 && (len(u.Namespaces) == 0 || slices.Contains(u.Namespaces, p.Namespace)) {
			own = append(own, p)
		}
	}
	return own
}

func (r *reach) print() {
	u := r.user
	rows := [][]string{{"user", u.Name + ", " + userState(u)}}
	add := func(title string, values ...string) {
		for _, value := range values {
			if value != "" {
				rows = append(rows, []string{title, value})
			}
		}
	}
	add("tenant", u.Tenant)
	add("groups", strings.Join(u.Groups, ","))
	add("roles", rolesText(r.roles))
	if u.UID != nil {
		add("IDs", fmt.Sprintf("uid %d, gids %v", *u.UID, u.GIDs))
	}
	add("home", u.Home)
	add("portal", each(r.portals, func(p system.Portal) string {
		return fmt.Sprintf("%s, %s, over %s", p.Name, accessText(p.ReadOnly), strings.Join(p.Protocols, ","))
	})...)
	if u.HasPassword {
		add("password", "set")
	}
	if u.HasSMBPassword {
		add("SMB password", "set")
	}
	add("OIDC name", u.OIDC)
	add("SSH key", each(r.sshKeys, func(k system.SSHKey) string { return k.Fingerprint + " " + k.Comment })...)
	add("token", each(r.tokens, func(t admin.APIToken) string { return t.Name + ", until " + localTime(t.Expires) })...)
	add("S3 key", each(r.keys, func(k system.Key) string {
		if k.LastUsed == 0 {
			return k.Access + " " + k.Name
		}
		return strings.TrimSpace(k.Access+" "+k.Name) + ", last used " + lastUseText(k)
	})...)
	table(rows)
}
