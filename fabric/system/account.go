package system

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Limits of accounts.
const (
	MaxUsers         = 4096
	MaxGroups        = 1024
	MaxAPITokens     = 8192
	MaxTokensPerUser = 64  // including sessions
	MaxBindings      = 256 // roles of one user, group or token; also the groups and group IDs of one user
	maxOIDCName      = 255 // bytes
)

// ExternalPrefix begins the user name of a session of somebody who signed in through OIDC and has no user record.
const ExternalPrefix = "oidc:"

// User is somebody who can sign in to the admin API.
type User struct {
	Name     string
	Roles    Roles       `json:",omitempty"`
	Groups   []string    `json:",omitempty"`
	UID      *uint32     `json:",omitempty"`
	GIDs     []uint32    `json:",omitempty"` // the primary group first
	Disabled bool        `json:",omitempty"`
	Expires  fabric.Time `json:",omitempty"` // 0: never
	OIDC     string      `json:",omitempty"` // the name under which the identity provider knows the user
	// Password is a salted hash, or empty. Only SetPassword changes it.
	Password string `json:",omitempty"`

	Portals  []string `json:",omitempty"` // the only ones in which the user may use files; if empty, see RoleNamespaces
	ReadOnly bool     `json:",omitempty"` // the user cannot change files
	Home     string   `json:",omitempty"` // where SFTP and FTP sessions begin, as /PORTAL/DIR
	SSHKeys  []SSHKey `json:",omitempty"` // only AddSSHKey and RemoveSSHKey change them
	NTHash   string   `json:",omitempty"` // of the SMB password; only SetSMBPassword changes it

	// Tenant confines the user: a role without a namespace is one in the whole tenant.
	Tenant string `json:",omitempty"`
}

// Active reports whether the user may sign in.
func (u *User) Active(now fabric.Time) bool {
	return !u.Disabled && (u.Expires == 0 || now < u.Expires)
}

// Group gives roles to its members.
type Group struct {
	Name  string
	Roles Roles  `json:",omitempty"`
	OIDC  string `json:",omitempty"` // members of this group at the identity provider belong to it

	Tenant string `json:",omitempty"` // of all its members
}

// APIToken lets its bearer act as a user. Its secret is not stored.
type APIToken struct {
	Hash    string // SHA-256 of the token's text, in hexadecimal
	User    string
	Name    string   // unique among the user's tokens
	Roles   Roles    `json:",omitempty"` // if not empty, the token allows no more than these
	Groups  []string `json:",omitempty"` // the user's groups at the identity provider, by their OIDC names
	Session bool     `json:",omitempty"` // made by signing in
	Created fabric.Time
	Expires fabric.Time
}

// Password sets the hash of a user's password, or removes it.
type Password struct {
	User string
	Hash string `json:",omitempty"`
}

// Users lists the users by name.
func Users(v kv.View) iter.Seq[User] { return list[User](v, kindUser) }

// Groups lists the groups by name.
func Groups(v kv.View) iter.Seq[Group] { return list[Group](v, kindGroup) }

// APITokens lists the API tokens by hash. Some may have expired.
func APITokens(v kv.View) iter.Seq[APIToken] { return list[APIToken](v, kindAPIToken) }

// GetUser reads one user.
func GetUser(v kv.View, name string) (User, bool) { return get[User](v, kindUser, name) }

// GetGroup reads one group.
func GetGroup(v kv.View, name string) (Group, bool) { return get[Group](v, kindGroup, name) }

// GetAPIToken reads the token with that hash, even if it has expired.
func GetAPIToken(v kv.View, hash string) (APIToken, bool) {
	return get[APIToken](v, kindAPIToken, hash)
}

// Bearer is who has an API token, and what it allows.
type Bearer struct {
	Token APIToken
	Roles Roles // for a tenant's user, all are bound to namespaces
	// TenantRole is the role in the whole of Tenant, if any.
	Tenant     string
	TenantRole Role
}

// Authenticate is Identify without the tenant.
func Authenticate(v kv.View, hash string, now fabric.Time) (t APIToken, roles Roles, ok bool) {
	b, ok := Identify(v, hash, now)
	return b.Token, b.Roles, ok
}

// Identify returns the token with that hash and what it allows now. ok is false if the token is unknown or has
// expired, or if its user is disabled or has expired.
func Identify(v kv.View, hash string, now fabric.Time) (b Bearer, ok bool) {
	if b.Token, ok = GetAPIToken(v, hash); !ok || b.Token.Expires <= now {
		return Bearer{}, false
	}
	groups := claimedGroups(v, b.Token.Groups)
	if name, external := strings.CutPrefix(b.Token.User, ExternalPrefix); external {
		if OIDCNameDisabled(v, name, now) {
			return Bearer{}, false
		}
		b.Tenant = tenantOfGroups(groups)
	} else {
		u, ok := GetUser(v, b.Token.User)
		if !ok || !u.Active(now) {
			return Bearer{}, false
		}
		b.Tenant, b.Roles = u.Tenant, allRoles(v, &u)
	}
	for _, g := range groups {
		if g.Tenant == b.Tenant {
			b.Roles = append(b.Roles, g.Roles...)
		}
	}
	if len(b.Token.Roles) > 0 {
		b.Roles = b.Roles.Intersect(b.Token.Roles)
	}
	if b.Tenant != "" {
		b.Roles, b.TenantRole = tenantRoles(v, b.Tenant, b.Roles)
	}
	return b, true
}

// OIDCNameDisabled reports whether a disabled or expired user has an OIDC name, so that no group may admit that person.
// It ignores case, because a provider may spell an e-mail address differently from the admin.
func OIDCNameDisabled(v kv.View, name string, now fabric.Time) bool {
	for u := range Users(v) {
		if !u.Active(now) && strings.EqualFold(u.OIDC, name) {
			return true
		}
	}
	return false
}

// claimedGroups returns the groups that have these names at the identity provider.
func claimedGroups(v kv.View, claimed []string) []Group {
	if len(claimed) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Collect(Groups(v)), func(g Group) bool { return g.OIDC == "" || !slices.Contains(claimed, g.OIDC) })
}

// tenantOfGroups returns the tenant that all groups have, or else "", in which case only the hub's own groups count.
func tenantOfGroups(groups []Group) string {
	if len(groups) == 0 || slices.ContainsFunc(groups, func(g Group) bool { return g.Tenant != groups[0].Tenant }) {
		return ""
	}
	return groups[0].Tenant
}

// validAccountName checks the name of a user, group or token. It admits e-mail addresses, but no colon.
func validAccountName(s string) bool {
	const first = "abcdefghijklmnopqrstuvwxyz0123456789_"
	return s != "" && len(s) <= MaxName && strings.Trim(s, first+".@+-") == "" && strings.Contains(first, s[:1])
}

func badAccountName(kind string) Result {
	return fail(fabric.Invalid,
		"the name of a %s must be 1 to %d characters from a-z, 0-9 and _.@+-, and begin with a letter, a digit or _", kind, MaxName)
}

// checkRoles checks the roles of somebody of a tenant, or of the hub itself if that is "".
func checkRoles(v kv.View, tenant string, roles Roles) Result {
	if len(roles) > MaxBindings {
		return fail(fabric.TooBig, "at most %d roles are allowed, got %d", MaxBindings, len(roles))
	}
	for _, b := range roles {
		if !b.Role.Valid() {
			return fail(fabric.Invalid, "invalid role %q: want viewer, operator or admin", b.Role)
		}
		if n, ok := GetNamespace(v, b.Namespace); b.Namespace != "" && (!ok || tenant != "" && n.Tenant != tenant) {
			return fail(fabric.NotExist, "namespace %q does not exist%s", b.Namespace, inTenant(tenant))
		}
	}
	return Result{}
}

func inTenant(tenant string) string {
	if tenant == "" {
		return ""
	}
	return " in tenant " + tenant
}

func setUser(v kv.View, u *User) Result {
	if !validAccountName(u.Name) {
		return badAccountName("user")
	}
	if len(u.Groups) > MaxBindings || len(u.GIDs) > MaxBindings || len(u.OIDC) > maxOIDCName {
		return fail(fabric.TooBig, "a user can have at most %d groups and group IDs, and an OIDC name of %d bytes",
			MaxBindings, maxOIDCName)
	}
	if r := firstFailure(admitRecord(v, kindUser, "user", *u, MaxTenantUsers), checkRoles(v, u.Tenant, u.Roles)); r.Code != fabric.OK {
		return r
	}
	if r := firstFailure(checkUserPortals(u.Portals), u.CheckHome()); r.Code != fabric.OK {
		return r
	}
	for _, name := range u.Groups {
		if g, ok := GetGroup(v, name); !ok || g.Tenant != u.Tenant {
			return fail(fabric.NotExist, "group %q does not exist%s", name, inTenant(u.Tenant))
		}
	}
	for other := range Users(v) {
		if u.OIDC != "" && other.OIDC == u.OIDC && other.Name != u.Name {
			return fail(fabric.Exist, "user %s already has the OIDC name %q", other.Name, u.OIDC)
		}
	}
	if r, ok := room(v, kindUser, u.Name, MaxUsers); !ok {
		return r
	}
	old, _ := GetUser(v, u.Name)
	u.Password, u.SSHKeys, u.NTHash = old.Password, old.SSHKeys, old.NTHash
	if r := admitSMBUser(v, u); r.Code != fabric.OK {
		return r
	}
	if old.OIDC != "" && old.OIDC != u.OIDC {
		endSessions(v, u.Name)
	}
	KeepLimited(v, u)
	v.Set(key(kindUser, u.Name), encode(u))
	return Result{}
}

// removeUser also removes the keys and tokens, which would otherwise work for a later user of that name.
func removeUser(v kv.View, name string) Result {
	for _, k := range slices.Collect(Keys(v)) {
		if k.Owner == name {
			remove(v, kindKey, k.Access)
		}
	}
	removeAPITokens(v, func(t *APIToken) bool { return t.User == name })
	return remove(v, kindUser, name)
}

// setPassword also ends the user's sessions, which somebody else may have opened with the old password.
func setPassword(v kv.View, p *Password) Result {
	u, ok := GetUser(v, p.User)
	if !ok {
		return fail(fabric.NotExist, "user %q does not exist", p.User)
	}
	if u.Password != p.Hash {
		endSessions(v, u.Name)
	}
	u.Password = p.Hash
	v.Set(key(kindUser, u.Name), encode(u))
	return Result{}
}

func endSessions(v kv.View, user string) {
	removeAPITokens(v, func(t *APIToken) bool { return t.User == user && t.Session })
}

func setGroup(v kv.View, g *Group) Result {
	if !validAccountName(g.Name) {
		return badAccountName("group")
	}
	if len(g.OIDC) > maxOIDCName {
		return fail(fabric.TooBig, "an OIDC name can have at most %d bytes", maxOIDCName)
	}
	if r := firstFailure(admitRecord(v, kindGroup, "group", *g, MaxTenantGroups), checkRoles(v, g.Tenant, g.Roles)); r.Code != fabric.OK {
		return r
	}
	if r, ok := room(v, kindGroup, g.Name, MaxGroups); !ok {
		return r
	}
	v.Set(key(kindGroup, g.Name), encode(g))
	return Result{}
}

// removeGroup also takes its members out of it, so that a later group of that name starts empty.
func removeGroup(v kv.View, name string) Result {
	for _, u := range slices.Collect(Users(v)) {
		if slices.Contains(u.Groups, name) {
			u.Groups = slices.DeleteFunc(u.Groups, func(g string) bool { return g == name })
			v.Set(key(kindUser, u.Name), encode(u))
		}
	}
	return remove(v, kindGroup, name)
}

func createAPIToken(v kv.View, t *APIToken, now fabric.Time) Result {
	if _, ok := v.Get(key(kindAPIToken, t.Hash)); ok {
		return Result{} // the command was repeated
	}
	external := t.Session && strings.HasPrefix(t.User, ExternalPrefix) && len(t.User) <= len(ExternalPrefix)+maxOIDCName
	u, ok := GetUser(v, t.User)
	if !ok && !external {
		return fail(fabric.NotExist, "user %.80q does not exist", t.User)
	}
	if !validAccountName(t.Name) {
		return badAccountName("token")
	}
	if t.Hash == "" || t.Expires <= now {
		return fail(fabric.Invalid, "a token needs a hash and an expiry time in the future")
	}
	if r := checkRoles(v, u.Tenant, t.Roles); r.Code != fabric.OK {
		return r
	}
	var own []APIToken
	for _, other := range removeAPITokens(v, func(old *APIToken) bool { return old.Expires <= now }) {
		if other.User == t.User {
			own = append(own, other)
		}
	}
	if slices.ContainsFunc(own, func(other APIToken) bool { return other.Name == t.Name }) {
		return fail(fabric.Exist, "user %s already has a token called %s; remove it first", t.User, t.Name)
	}
	if len(own) >= MaxTokensPerUser { // the oldest session makes room
		sessions := slices.DeleteFunc(own, func(other APIToken) bool { return !other.Session })
		if len(sessions) == 0 {
			return fail(fabric.NoSpace, "a user can have at most %d tokens", MaxTokensPerUser)
		}
		remove(v, kindAPIToken, slices.MinFunc(sessions, func(a, b APIToken) int { return cmp.Compare(a.Created, b.Created) }).Hash)
	}
	if r := admitAPIToken(v, u.Tenant); r.Code != fabric.OK {
		return r
	}
	if r, ok := room(v, kindAPIToken, t.Hash, MaxAPITokens); !ok {
		return r
	}
	v.Set(key(kindAPIToken, t.Hash), encode(t))
	return Result{}
}

// removeAPITokens removes the tokens that match, and returns the others.
func removeAPITokens(v kv.View, match func(*APIToken) bool) []APIToken {
	return slices.DeleteFunc(slices.Collect(APITokens(v)), func(t APIToken) bool {
		matched := match(&t)
		if matched {
			remove(v, kindAPIToken, t.Hash)
		}
		return matched
	})
}

// removeRolesIn removes the roles in a namespace, so that a later namespace of that name does not inherit them.
func removeRolesIn(v kv.View, namespace string) {
	var changed bool
	for _, u := range slices.Collect(Users(v)) {
		if u.Roles, changed = u.Roles.without(namespace); changed {
			v.Set(key(kindUser, u.Name), encode(u))
		}
	}
	for _, g := range slices.Collect(Groups(v)) {
		if g.Roles, changed = g.Roles.without(namespace); changed {
			v.Set(key(kindGroup, g.Name), encode(g))
		}
	}
	for _, t := range slices.Collect(APITokens(v)) {
		switch t.Roles, changed = t.Roles.without(namespace); {
		case changed && len(t.Roles) == 0: // without roles it would have all of its user's
			remove(v, kindAPIToken, t.Hash)
		case changed:
			v.Set(key(kindAPIToken, t.Hash), encode(t))
		}
	}
}
