package gateway

import (
	"net/http"
	"slices"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/access/audit"
)

// Place says which node runs a route.
type Place int

// The places.
const (
	AnyHubNode Place = iota // the hub node that the request names, or else the one that received it
	Leader                  // the hub node that leads the namespace
	AnyNode                 // as AnyHubNode, but the request may also name a spoke node
)

// Rule says who may use a route of package admin, where it runs and how it is audited. A route without a rule is served
// only on the admin socket, and is not audited.
type Rule struct {
	Route  string      // method and path
	Action string      // its name in the audit log
	Role   system.Role // that it needs; "" for a route that only the admin socket serves
	// PerNamespace lets the role in the request's namespace suffice. Otherwise it is needed in the whole hub.
	PerNamespace bool
	// PerTenant lets the role in the caller's whole tenant suffice. The route must heed admin.TenantOf.
	PerTenant bool
	At        Place
	Audit     audit.Class // "" for a route that changes nothing
	// Parse finds the request's namespace, and its arguments for the audit log.
	Parse parser
	// Filter admits callers who have the role in only some namespaces, and reduces the answer to those.
	Filter func(c *call, answer []byte) (any, error)
	// Streams allows a spoke an answer of any size, because no caller holds it in memory.
	Streams bool
	// WithoutQuorum serves the route while the hub has no leader, by the tokens that this node last knew.
	WithoutQuorum bool
}

const (
	viewer, operator, adminRole = system.Viewer, system.Operator, system.Admin
	change, file                = audit.Change, audit.File
)

// Rules returns the table of routes. To serve one more route remotely, add a row.
func Rules() []Rule {
	return slices.Concat(basicRules(), tenantRules(), residencyRules(), consoleRules(), dataRules())
}

func basicRules() []Rule {
	none := body[struct{}](nil)
	quota := inNamespace(func(q *admin.Quota) string { return q.Namespace })
	snapshot := inNamespace(func(s *admin.Snapshot) string { return s.Namespace })
	subtree := inPortal(func(s *admin.Subtree) string { return s.Portal })
	return []Rule{
		{Route: "GET /v1/status", Action: "status", Role: viewer, PerNamespace: true, At: AnyNode, Filter: filter(visibleStatus), WithoutQuorum: true},
		{Route: "GET /v1/fabric", Action: "status.fabric", Role: viewer, WithoutQuorum: true},
		{Route: "GET /v1/activity", Action: "activity", Role: operator, At: AnyNode}, // it names files
		{Route: "GET /v1/audit", Action: "audit.read", Role: adminRole, PerTenant: true, PerNamespace: true, At: AnyNode, Parse: auditQuery},

		{Route: "GET /v1/namespaces", Action: "namespace.list", Role: viewer, PerNamespace: true, Filter: only(func(_ *call, n admin.NamespaceInfo) string { return n.Name })},
		{Route: "POST /v1/namespaces", Action: "namespace.create", Role: adminRole, PerTenant: true, Audit: change, Parse: inNamespace(itself)},
		{Route: "POST /v1/namespaces/create", Action: "namespace.create", Role: adminRole, PerTenant: true, Audit: change, Parse: body(func(c *call, n *admin.NewNamespace) { c.namespace, c.tenant = n.Name, n.Tenant })},
		{Route: "POST /v1/namespaces/remove", Action: "namespace.remove", Role: adminRole, PerTenant: true, Audit: change, Parse: inExistingNamespace(func(r *admin.NamespaceRemoval) string { return r.Name })},

		{Route: "GET /v1/portals", Action: "portal.list", Role: viewer, PerNamespace: true, Filter: only(func(_ *call, p system.Portal) string { return p.Namespace })},
		{Route: "POST /v1/portals", Action: "portal.set", Role: adminRole, PerNamespace: true, Audit: change, Parse: body(setPortal)},
		{Route: "POST /v1/portals/remove", Action: "portal.remove", Role: adminRole, PerNamespace: true, Audit: change, Parse: inPortal(itself)},

		// A spoke gets the S3 keys of the whole hub or tenant, so no role in one namespace can admit one.
		{Route: "GET /v1/spokes", Action: "spoke.list", Role: viewer, PerNamespace: true, Filter: filter(visibleSpokes)},
		{Route: "POST /v1/tokens", Action: "spoke.token", Role: adminRole, Audit: change, Parse: body[admin.Join](nil)},
		{Route: "POST /v1/spokes/grant", Action: "spoke.grant", Role: adminRole, Audit: change, Parse: inNamespace(func(g *admin.Grant) string { return g.Grant.Namespace })},
		{Route: "POST /v1/spokes/revoke", Action: "spoke.revoke", Role: adminRole, Audit: change, Parse: body[string](nil)},

		{Route: "GET /v1/keys", Action: "key.list", Role: viewer, PerTenant: true},
		{Route: "POST /v1/keys", Action: "key.set", Role: adminRole, PerTenant: true, Audit: change, Parse: body(func(c *call, k *system.Key) { k.Secret, c.tenant = "", k.Tenant })},
		{Route: "POST /v1/keys/remove", Action: "key.remove", Role: adminRole, PerTenant: true, Audit: change, Parse: body[string](nil)},

		{Route: "GET /v1/members", Action: "hub.nodes", Role: viewer, WithoutQuorum: true},
		{Route: "POST /v1/members/token", Action: "hub.token", Role: adminRole, Audit: change, Parse: body[time.Duration](nil)},
		{Route: "POST /v1/members/remove", Action: "hub.remove", Role: adminRole, Audit: change, Parse: body[string](nil)},
		{Route: "POST /v1/raise", Action: "hub.raise", Role: adminRole, Audit: change, Parse: none},
		{Route: "GET /v1/backups", Action: "backup.list", Role: viewer},
		{Route: "POST /v1/backup", Action: "backup.create", Role: operator, Audit: change, Parse: none},
		{Route: "POST /v1/confirm", Action: "hub.confirm", Role: adminRole, Audit: change, Parse: none},
		{Route: "POST /v1/encryption", Action: "encryption.list", Role: viewer, PerTenant: true, Parse: none},
		{Route: "POST /v1/encryption/rotate", Action: "encryption.rotate", Role: adminRole, PerTenant: true, At: Leader, Audit: change, Parse: body(rotation)},
		{Route: "POST /v1/encryption/rewrap", Action: "encryption.rewrap", Role: adminRole, Audit: change, Parse: none},

		{Route: "GET /v1/quotas", Action: "quota.list", Role: viewer, PerNamespace: true, Parse: namespaceParameter},
		{Route: "POST /v1/quotas", Action: "quota.set", Role: operator, PerNamespace: true, At: Leader, Audit: change, Parse: quota},
		{Route: "POST /v1/quotas/remove", Action: "quota.remove", Role: operator, PerNamespace: true, At: Leader, Audit: change, Parse: quota},

		{Route: "GET /v1/snapshots", Action: "snapshot.list", Role: viewer, PerNamespace: true, Parse: namespaceParameter},
		{Route: "POST /v1/snapshots", Action: "snapshot.create", Role: operator, PerNamespace: true, At: Leader, Audit: change, Parse: snapshot},
		{Route: "POST /v1/snapshots/remove", Action: "snapshot.remove", Role: operator, PerNamespace: true, At: Leader, Audit: change, Parse: snapshot},
		{Route: "GET /v1/schedule", Action: "schedule.get", Role: viewer, PerNamespace: true, Parse: namespaceParameter},
		{Route: "POST /v1/schedule", Action: "schedule.set", Role: operator, PerNamespace: true, At: Leader, Audit: change, Parse: inNamespace(func(s *admin.Schedule) string { return s.Namespace })},
		{Route: "POST /v1/restore", Action: "snapshot.restore", Role: adminRole, PerNamespace: true, At: AnyNode, Audit: change, Parse: inPortal(func(r *admin.Restore) string { return r.Portal })},

		// An import reads any bucket that the hub's credentials can read.
		{Route: "POST /v1/imports", Action: "import.start", Role: adminRole, At: Leader, Audit: change, Parse: inNamespace(func(r *admin.ImportRequest) string { return r.Namespace })},
		{Route: "POST /v1/imports/list", Action: "import.list", Role: viewer, PerNamespace: true, At: Leader, Parse: inNamespace(itself)},

		{Route: "POST /v1/fsck", Action: "fsck", Role: operator, PerNamespace: true, Audit: change, Parse: body(fsck)},
		{Route: "POST /v1/garbage", Action: "gc.report", Role: operator, PerNamespace: true, Parse: inNamespace(itself)},
		{Route: "POST /v1/garbage/collect", Action: "gc.collect", Role: operator, PerNamespace: true, At: Leader, Audit: change, Parse: inNamespace(itself)},
		{Route: "POST /v1/garbage/undelete", Action: "gc.undelete", Role: operator, PerNamespace: true, At: Leader, Audit: change, Parse: inNamespace(func(u *admin.Undelete) string { return u.Namespace })},
		{Route: "POST /v1/scrub/verify", Action: "scrub.verify", Role: operator, PerNamespace: true, At: Leader, Parse: inNamespace(func(s *admin.ScrubStep) string { return s.Namespace })},
		{Route: "POST /v1/scrub/heal", Action: "scrub.heal", Role: operator, PerNamespace: true, At: Leader, Audit: change, Parse: inNamespace(itself)},
		{Route: "POST /v1/held/revoke", Action: "held.release", Role: adminRole, PerNamespace: true, At: Leader, Audit: change, Parse: inNamespace(func(l *admin.Loss) string { return l.Namespace })},
		{Route: "POST /v1/outcome", Action: "outcome", Role: viewer, PerNamespace: true, Parse: inNamespace(namespaceOfOp)},

		{Route: "GET /v1/list", Action: "file.list", Role: operator, PerNamespace: true, At: AnyNode, Parse: portalParameter},
		{Route: "GET /v1/history", Action: "file.history", Role: operator, PerNamespace: true, At: AnyNode, Parse: portalParameter},
		{Route: "GET /v1/file", Action: "file.read", Role: adminRole, PerNamespace: true, At: AnyNode, Streams: true, Parse: portalParameter},
		{Route: "PUT /v1/file", Action: "file.write", Role: adminRole, PerNamespace: true, At: AnyNode, Audit: file, Parse: portalParameter},
		{Route: "PUT /v1/dir", Action: "file.mkdir", Role: adminRole, PerNamespace: true, At: AnyNode, Audit: file, Parse: portalParameter},
		{Route: "POST /v1/tree/remove", Action: "file.remove", Role: adminRole, PerNamespace: true, At: AnyNode, Audit: change, Parse: inPortal(func(r *admin.TreeRemoval) string { return r.Portal })},
		{Route: "POST /v1/access", Action: "file.access", Role: adminRole, PerNamespace: true, At: AnyNode, Audit: change, Parse: inPortal(func(a *admin.Access) string { return a.Portal })},

		{Route: "GET /v1/warm", Action: "warm.list", Role: viewer, PerNamespace: true, At: AnyNode, Filter: only(func(c *call, j admin.WarmJob) string { return c.g.namespaceOf(j.Portal) })},
		{Route: "POST /v1/warm", Action: "warm.start", Role: operator, PerNamespace: true, At: AnyNode, Audit: change, Parse: inPortal(func(r *admin.WarmRequest) string { return r.Portal })},
		{Route: "POST /v1/warm/cancel", Action: "warm.cancel", Role: operator, PerNamespace: true, At: AnyNode, Audit: change, Parse: body(warmJob)},
		{Route: "POST /v1/warm/resume", Action: "warm.resume", Role: operator, PerNamespace: true, At: AnyNode, Audit: change, Parse: body(warmJob)},
		{Route: "POST /v1/unpin", Action: "warm.unpin", Role: operator, PerNamespace: true, At: AnyNode, Audit: change, Parse: subtree},
		{Route: "POST /v1/evict", Action: "warm.evict", Role: operator, PerNamespace: true, At: AnyNode, Audit: change, Parse: subtree},
		{Route: "GET /v1/jobs", Action: "prefetch.jobs", Role: viewer, PerNamespace: true, At: AnyNode, Filter: only(func(_ *call, r admin.PrefetchReport) string { return r.Namespace })},
		{Route: "GET /v1/explain", Action: "prefetch.explain", Role: operator, PerNamespace: true, At: AnyNode, Parse: portalParameter},
		{Route: "GET /v1/trace", Action: "prefetch.trace", Role: operator, PerNamespace: true, At: AnyNode, Streams: true, Parse: portalParameter},
		{Route: "POST /v1/plans", Action: "prefetch.plan", Role: operator, At: AnyNode},

		{Route: "POST /v1/drain", Action: "spoke.drain", Role: operator, At: AnyNode, Audit: change, Parse: none},
		// A hub must not make a node connect to other places.
		{Route: "POST /v1/hubs/attach", Action: "spoke.attach", Audit: change, Parse: body(func(_ *call, a *admin.Attach) { a.Token = "" })},
		{Route: "POST /v1/hubs/detach", Action: "spoke.detach", Audit: change, Parse: body[admin.Detach](nil)},

		{Route: "POST /v1/mounts", Action: "mount", Audit: change, Parse: inPortal(func(m *admin.Mount) string { return m.Portal })},
		{Route: "POST /v1/mounts/remove", Action: "unmount", Audit: change, Parse: body[string](nil)},

		{Route: "GET /v1/users", Action: "user.list", Role: adminRole, PerTenant: true},
		{Route: "POST /v1/users", Action: "user.set", Role: adminRole, PerTenant: true, Audit: change, Parse: body(func(c *call, u *admin.User) { c.tenant = u.Tenant })},
		{Route: "POST /v1/users/remove", Action: "user.remove", Role: adminRole, PerTenant: true, Audit: change, Parse: body(func(c *call, name *string) { c.concernsUser(*name) })},
		{Route: "POST /v1/users/password", Action: "user.password", Role: adminRole, PerTenant: true, Audit: change, Parse: body(setPassword)},
		{Route: "POST /v1/users/smb-password", Action: "user.smb-password", Role: adminRole, PerTenant: true, Audit: change, Parse: ofUser(func(r *admin.SMBPasswordRequest) string { return r.User })},
		{Route: "GET /v1/ssh-keys", Action: "ssh-key.list", Role: adminRole, PerTenant: true, Parse: userParameter},
		{Route: "POST /v1/ssh-keys", Action: "ssh-key.add", Role: adminRole, PerTenant: true, Audit: change, Parse: body(addSSHKey)},
		{Route: "POST /v1/ssh-keys/remove", Action: "ssh-key.remove", Role: adminRole, PerTenant: true, Audit: change, Parse: ofUser(func(k *admin.SSHKeyName) string { return k.User })},
		{Route: "GET /v1/groups", Action: "group.list", Role: adminRole, PerTenant: true},
		{Route: "POST /v1/groups", Action: "group.set", Role: adminRole, PerTenant: true, Audit: change, Parse: body(func(c *call, g *admin.UserGroup) { c.tenant = g.Tenant })},
		{Route: "POST /v1/groups/remove", Action: "group.remove", Role: adminRole, PerTenant: true, Audit: change, Parse: body[string](nil)},
		{Route: "GET /v1/api-tokens", Action: "token.list", Role: adminRole, PerTenant: true, Parse: userParameter},
		{Route: "POST /v1/api-tokens", Action: "token.create", Role: adminRole, PerTenant: true, Audit: change, Parse: ofUser(func(r *admin.TokenRequest) string { return r.User })},
		{Route: "POST /v1/api-tokens/remove", Action: "token.remove", Role: adminRole, PerTenant: true, Audit: change, Parse: body(removeToken)},
	}
}

// rules is the table by route.
var rules = map[string]*Rule{}

func init() {
	for _, r := range Rules() {
		rules[r.Route] = &r
	}
}

// RuleOf returns the rule of a route.
func RuleOf(route string) (Rule, bool) {
	r, ok := rules[route]
	if !ok {
		return Rule{}, false
	}
	return *r, true
}

// need returns a refusal unless the caller has the call's role in a namespace.
func (c *call) need(namespace string) error {
	if c.sees(namespace) {
		return nil
	}
	return lacksRole(c.rule.Action, c.role, namespace)
}

// setPortal needs the role in the portal's namespace, and in that of a portal that it replaces.
func setPortal(c *call, p *system.Portal) {
	c.namespace = p.Namespace
	c.check = func() error {
		if old := c.g.namespaceOf(p.Name); old != "" && !c.sees(old) {
			return forbidden("portal %s exports a namespace in which you do not have the role %s", p.Name, c.role)
		}
		return c.need(p.Namespace)
	}
}

func fsck(c *call, f *admin.Fsck) {
	if c.namespace = f.Namespace; f.Repair {
		c.role = adminRole
	}
}

func namespaceOfOp(id *fabric.OpID) string {
	name, _, _ := namespace.ParseOpID(*id)
	return name
}

// warmJob needs the role in the namespace of the job's portal, which only the job's node knows.
func warmJob(c *call, id *int) {
	c.check = func() error {
		if c.sees("") {
			return nil
		}
		if !c.caller.somewhere(c.role) {
			return c.lacksRole()
		}
		jobs, err := c.targetClient().WarmJobs(c.request.Context())
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(jobs, func(j admin.WarmJob) bool { return j.ID == *id }); i >= 0 {
			c.usePortal(jobs[i].Portal)
		}
		if !c.sees(c.namespace) {
			return forbidden("%s needs the role %s in the namespace of job %d", c.rule.Action, c.role, *id)
		}
		return nil
	}
}

// visibleStatus lists the fields that it keeps, so that a new field is hidden until somebody has decided about it.
func visibleStatus(c *call, s admin.Status) admin.Status {
	findings := []admin.Finding{}
	for _, f := range s.Findings {
		if f.Namespace == "" { // it concerns the caller too, but its text may name other namespaces
			f.Summary, f.Action = "the node has the problem "+f.Code, "Ask somebody with a role in the whole hub."
		}
		if f.Namespace == "" || c.sees(f.Namespace) {
			findings = append(findings, f)
		}
	}
	return admin.Status{
		Findings: findings, Time: s.Time,
		Node: s.Node, Role: s.Role, Version: s.Version, Up: s.Up, Expires: s.Expires, Speaks: s.Speaks, Level: s.Level,
		Namespaces: slices.DeleteFunc(s.Namespaces, func(n admin.Namespace) bool { return !c.sees(n.Name) }),
		Tenants:    slices.DeleteFunc(s.Tenants, func(t admin.TenantShare) bool { return t.Name == "" || t.Name != c.caller.Tenant }),
		Portals:    slices.DeleteFunc(s.Portals, func(portal string) bool { return !c.sees(c.g.namespaceOf(portal)) }),
	}
}

func visibleSpokes(c *call, all []system.Spoke) []system.Spoke {
	visible := []system.Spoke{}
	for _, s := range all {
		if s.Grants = slices.DeleteFunc(s.Grants, func(g system.Grant) bool { return !c.sees(g.Namespace) }); len(s.Grants) > 0 {
			visible = append(visible, s)
		}
	}
	return visible
}

// ownAccount admits an admin of the hub, and the user themselves. A token that is narrower than its user must not make
// a wider one or set a password, so it has no say in the account.
func (c *call) ownAccount(user string) error {
	if user == c.caller.User && !c.caller.Narrowed {
		return nil
	}
	return c.need("")
}

// userParameter admits whoever may manage the account that the query names.
func userParameter(c *call, _ http.ResponseWriter) error {
	c.check = func() error { return c.ownAccount(c.request.URL.Query().Get("user")) }
	return nil
}

// ofUser admits whoever may manage the account that the body names.
func ofUser[T any](user func(*T) string) parser {
	return body(func(c *call, r *T) {
		c.concernsUser(user(r))
		c.check = func() error { return c.ownAccount(user(r)) }
	})
}

// addSSHKey audits only the key's fingerprint, because the text may be a private key that was sent by mistake.
func addSSHKey(c *call, r *admin.SSHKeyRequest) {
	details := map[string]any{"user": r.User}
	if key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(r.Key)); err == nil {
		details["fingerprint"] = ssh.FingerprintSHA256(key)
	}
	c.details = details
	c.concernsUser(r.User)
	c.check = func() error { return c.ownAccount(r.User) }
}

// removeToken also lets every token remove itself.
func removeToken(c *call, t *admin.TokenName) {
	c.concernsUser(t.User)
	c.check = func() error {
		if t.User == c.caller.User && t.Name == c.caller.Token {
			return nil
		}
		return c.ownAccount(t.User)
	}
}

// setPassword asks users for their current password, so that a stolen token does not yield a lasting one.
func setPassword(c *call, p *admin.PasswordChange) {
	c.details = map[string]any{"user": p.User, "removed": p.Password == ""}
	c.concernsUser(p.User)
	c.check = func() error {
		if err := c.ownAccount(p.User); err != nil || c.sees("") {
			return err
		}
		return c.g.checkPassword(c.request.Context(), c.caller.From, p.User, p.Current)
	}
}
