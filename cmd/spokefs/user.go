package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/spokefs/spokefs/fabric/access/password"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/system"
)

type userCmd struct {
	Create      userCreate      `cmd:"" help:"Create a user of the admin API."`
	Update      userUpdate      `cmd:"" help:"Change a user. What is not given stays."`
	Password    userPassword    `cmd:"" help:"Set or remove a user's password, and end the user's sessions."`
	SSHKey      userSSHKeyCmd   `cmd:"" name:"ssh-key" help:"Manage the keys with which a user signs in to SFTP."`
	SMBPassword userSMBPassword `cmd:"" name:"smb-password" help:"Generate a user's password for SMB."`
	List        userList        `cmd:"" help:"List the users."`
	Show        userShow        `cmd:"" help:"Show all that a user can reach, and with which credentials."`
	Remove      userRemove      `cmd:"" help:"Remove a user, with the user's tokens and S3 keys."`
}

// parseRoles accepts ROLE and ROLE:NAMESPACE. An empty item gives no role, so that --role "" clears a list.
func parseRoles(items []string) (roles system.Roles, err error) {
	for _, item := range nonEmpty(items) {
		name, namespace, scoped := strings.Cut(item, ":")
		b := system.RoleBinding{Role: system.Role(strings.ToLower(strings.TrimSpace(name))), Namespace: strings.TrimSpace(namespace)}
		if !b.Role.Valid() || scoped && b.Namespace == "" { // "admin:$UNSET" must not mean the whole hub
			return nil, fmt.Errorf("--role must be viewer, operator or admin, optionally followed by :NAMESPACE, got %q", item)
		}
		roles = append(roles, b)
	}
	return roles, nil
}

func nonEmpty(items []string) []string {
	return slices.DeleteFunc(trimmed(items), func(item string) bool { return item == "" })
}

func rolesText(roles system.Roles) string {
	return cmp.Or(strings.Join(each(roles, system.RoleBinding.String), ","), "no role")
}

// userFlags are the settings of a user. A flag that is not given is nil.
type userFlags struct {
	Name     string         `arg:"" help:"1 to 63 characters from a-z, 0-9 and _.@+-."`
	Role     *[]string      `clears:"update" placeholder:"ROLE[:NAMESPACE],..." help:"The user's roles: viewer, operator or admin, in the whole hub or tenant, or in one namespace."`
	Group    *[]string      `clears:"update" placeholder:"GROUP,..." help:"The user's groups."`
	UID      *uint32        `name:"uid" placeholder:"ID" help:"The user's POSIX user ID. Without one the user cannot use SMB, SFTP, FTP or HTTP."`
	GIDs     *[]uint32      `clears:"update" name:"gids" placeholder:"ID,..." help:"The user's POSIX group IDs, the primary one first."`
	Portals  *[]string      `placeholder:"PORTAL,..." help:"The portals whose files the user may use. Default: those of the namespaces in which the user has a role, or all for a user without roles."`
	ReadOnly *bool          `negatable:"read-write" help:"Refuse the user's changes to files over SMB, SFTP, FTP and HTTP, and with the user's S3 keys."`
	Home     *string        `clears:"update" placeholder:"PORTAL:/DIR" help:"The user's home directory, in which SFTP and FTP begin. If it is missing, it is created for the user alone."`
	OIDC     *string        `clears:"update" name:"oidc" placeholder:"NAME" help:"The name under which the identity provider knows the user, usually an e-mail address."`
	TTL      *time.Duration `placeholder:"DURATION" help:"Disable the user after this long, such as 90d; 0s for never."`
	Disabled *bool          `negatable:"enabled" help:"Refuse the user's password, tokens and keys."`
}

func (f *userFlags) apply(u *admin.User) (err error) {
	if f.Role != nil {
		u.Roles, err = parseRoles(*f.Role)
	}
	if f.Group != nil {
		u.Groups = nonEmpty(*f.Group)
	}
	if f.Portals != nil {
		u.Portals = trimmed(*f.Portals)
	}
	if f.Home != nil {
		u.Home = homePath(*f.Home)
	}
	if f.TTL != nil {
		if u.Expires = (time.Time{}); *f.TTL != 0 {
			u.Expires = time.Now().Add(*f.TTL)
		}
	}
	u.UID = cmp.Or(f.UID, u.UID)
	u.GIDs = *cmp.Or(f.GIDs, &u.GIDs)
	u.OIDC = *cmp.Or(f.OIDC, &u.OIDC)
	u.ReadOnly = *cmp.Or(f.ReadOnly, &u.ReadOnly)
	u.Disabled = *cmp.Or(f.Disabled, &u.Disabled)
	return err
}

// homePath returns /PORTAL/DIR for that, PORTAL/DIR or PORTAL:/DIR.
func homePath(text string) string {
	if p, ok := parsePortalPath(text); ok {
		text = p.portal + "/" + p.path
	}
	if text == "" {
		return ""
	}
	return "/" + strings.Join(fsutil.Split(text), "/")
}

// resolveHome gives a --home on a mount the form PORTAL:/DIR, unless it begins with the name of a portal.
func (f *userFlags) resolveHome(ctx context.Context, t target) error {
	if f.Home == nil || !strings.Contains(*f.Home, "/") || strings.Contains(*f.Home, ":") {
		return nil
	}
	if _, mounted := findMount(physicalPath(*f.Home, inPortal)); !mounted {
		return nil
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(*f.Home, "/"), "/")
	portal, err := portalNamed(ctx, t.node(), first)
	if portal != nil || err != nil {
		return err
	}
	at, err := t.resolve(ctx, *f.Home, inPortal)
	*f.Home = at.String()
	return err
}

// userNamed returns a user, or nil if there is none of that name.
func userNamed(ctx context.Context, n *admin.Client, name string) (*admin.User, error) {
	all, err := n.Users(ctx)
	if i := slices.IndexFunc(all, func(u admin.User) bool { return u.Name == name }); i >= 0 {
		return &all[i], nil
	}
	return nil, err
}

type userCreate struct {
	target
	output
	userFlags
	tenantOption
	Password bool `help:"Ask for a password, or read it from standard input."`
}

// Help is shown by --help.
func (userCreate) Help() string {
	return `Make the first admin on a hub node, through its admin socket:

  spokefs user create alice --role admin
  spokefs token create laptop --user alice`
}

// Run implements the command.
func (c *userCreate) Run(ctx context.Context) error {
	n, u := c.node(), admin.User{Name: c.Name, Tenant: c.Tenant}
	if err := cmp.Or(c.resolveHome(ctx, c.target), c.apply(&u)); err != nil {
		return err
	}
	old, err := userNamed(ctx, n, c.Name)
	if err != nil {
		return err
	}
	if old != nil {
		return fmt.Errorf("user %s exists; see 'spokefs user update --help'", c.Name)
	}
	change := admin.PasswordChange{User: c.Name}
	if c.Password {
		if change.Password, err = readNewPassword(ctx); err != nil {
			return err
		}
	}
	noteUnknownPortals(ctx, n, u.Portals)
	if err := n.SetUser(ctx, u); err != nil {
		return err
	}
	if noteLostPortals(ctx, n, &u); !c.Password {
		return c.done(nil)
	}
	return c.done(n.SetPassword(ctx, change))
}

func readNewPassword(ctx context.Context) (string, error) {
	text, err := readSecret(ctx, "New password")
	if err = cmp.Or(err, password.Check(text)); err != nil || !term.IsTerminal(int(os.Stdin.Fd())) {
		return text, err
	}
	again, err := readSecret(ctx, "New password again")
	if err == nil && again != text {
		err = errors.New("the passwords differ")
	}
	return text, err
}

type userUpdate struct {
	target
	output
	userFlags
	ResetPortals bool `help:"Remove the user's list of portals."`
}

// Help is shown by --help.
func (userUpdate) Help() string {
	return `A list is replaced as a whole, and --role "" empties it. The change also applies to the user's existing tokens.`
}

// Run implements the command.
func (c *userUpdate) Run(ctx context.Context) error {
	n := c.node()
	u, err := userNamed(ctx, n, c.Name)
	if u == nil {
		return cmp.Or(err, fmt.Errorf("no user is called %q", c.Name))
	}
	if c.ResetPortals {
		u.Portals = nil
	}
	if err := cmp.Or(c.resolveHome(ctx, c.target), c.apply(u)); err != nil {
		return err
	}
	noteUnknownPortals(ctx, n, u.Portals)
	if err := n.SetUser(ctx, *u); err != nil {
		return err
	}
	noteLostPortals(ctx, n, u)
	return c.done(nil)
}

type userPassword struct {
	target
	output
	Name   string `arg:"" help:"The user."`
	Remove bool   `help:"Remove the password, so that only tokens and OIDC work."`
}

// Help is shown by --help.
func (userPassword) Help() string {
	return `Asks for the password, or reads it from standard input. Users who are not admins of the hub or of their tenant can
change only their own, and are first asked for the current one.`
}

// Run implements the command.
func (c *userPassword) Run(ctx context.Context) error {
	change := admin.PasswordChange{User: c.Name}
	who, err := c.identity(ctx)
	if err == errNotLoggedIn {
		err = nil
	} else if err == nil && who.User == c.Name && !managesAccounts(who) {
		change.Current, err = readSecret(ctx, "Current password")
	}
	if err == nil && !c.Remove {
		change.Password, err = readNewPassword(ctx)
	}
	if err != nil {
		return err
	}
	absent := c.Remove && c.knownToLack(ctx, c.Name, func(u admin.User) bool { return u.HasPassword })
	return c.withdrawn(c.node().SetPassword(ctx, change), !absent,
		"user %s has no password; 'spokefs user show' lists the other credentials", c.Name)
}

type userList struct {
	target
	output
}

// Run implements the command.
func (c *userList) Run(ctx context.Context) error {
	all, err := c.node().Users(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"USER", "ROLES", "GROUPS", "UID", "GIDS", "PASSWORD", "OIDC", "PORTALS", "STATE"}}
	for _, u := range all {
		uid, hasPassword := "-", "no"
		if u.UID != nil {
			uid = fmt.Sprint(*u.UID)
		}
		if u.HasPassword {
			hasPassword = "yes"
		}
		gids := strings.Join(each(u.GIDs, func(id uint32) string { return fmt.Sprint(id) }), ",")
		rows = append(rows, []string{u.Name, rolesText(u.Roles), cmp.Or(strings.Join(u.Groups, ","), "-"),
			uid, cmp.Or(gids, "-"), hasPassword, cmp.Or(u.OIDC, "-"),
			portalsText(u), userState(u)})
	}
	return c.show(all, func() { table(withTenants(rows, all, func(u admin.User) string { return u.Tenant })) })
}

func portalsText(u admin.User) string {
	if len(u.Namespaces) > 0 {
		return "those of " + strings.Join(u.Namespaces, ",")
	}
	return cmp.Or(strings.Join(u.Portals, ","), "all")
}

// noteLostPortals warns if a user's roles keep the user from all portals.
func noteLostPortals(ctx context.Context, n *admin.Client, wanted *admin.User) {
	u, _ := userNamed(ctx, n, wanted.Name)
	if u == nil || len(wanted.Portals) > 0 {
		return
	}
	if len(u.Portals) > 0 {
		notef("%s has no role left, and so reaches no files; 'spokefs user update' changes that with --portals or --reset-portals", u.Name)
	}
}

func userState(u admin.User) string {
	state := "active"
	switch {
	case u.Disabled:
		return "disabled"
	case u.Expires.After(time.Now()):
		state = "active until " + localTime(u.Expires)
	case !u.Expires.IsZero():
		return "expired"
	}
	if u.ReadOnly {
		state += ", read-only"
	}
	return state
}

type userRemove struct {
	target
	output
	Name string `arg:"" help:"The user."`
}

// Run implements the command.
func (c *userRemove) Run(ctx context.Context) error { return c.done(c.node().RemoveUser(ctx, c.Name)) }

// knownToLack reports whether the caller can see a user, and has is false for that user.
func (t target) knownToLack(ctx context.Context, name string, has func(admin.User) bool) bool {
	return slices.ContainsFunc(t.visibleUsers(ctx), func(u admin.User) bool { return u.Name == name && !has(u) })
}

func isActive(u admin.User) bool {
	return !u.Disabled && (u.Expires.IsZero() || u.Expires.After(time.Now()))
}

// visibleUsers returns the users, for hints. It does not ask for a caller who may not, as the refusal would be audited.
func (t target) visibleUsers(ctx context.Context) []admin.User {
	who, err := t.identity(ctx)
	if err != errNotLoggedIn && who.TenantRole != system.Admin && !slices.Contains(who.Roles, system.RoleBinding{Role: system.Admin}) {
		return nil
	}
	all, _ := t.node().Users(ctx)
	return all
}

// noteInactiveUser warns that a new credential does not work yet.
func (t target) noteInactiveUser(ctx context.Context, name string) {
	if name == "" {
		return
	}
	for _, u := range t.visibleUsers(ctx) {
		if u.Name == name && !isActive(u) {
			notef("this does not work while the user %s is %s", name, userState(u))
		}
	}
}
