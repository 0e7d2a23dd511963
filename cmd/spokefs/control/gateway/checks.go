package gateway

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// This file has the Parsers and Filters of operations for which one role in one namespace does not say enough.

// need returns a refusal unless the caller has the call's role in a namespace.
func (c *call) need(namespace string) error {
	if c.sees(namespace) {
		return nil
	}
	return lacksRole(c.rule.Action, c.role, namespace)
}

// SetPortal needs the role in the portal's namespace, and in that of a portal that it replaces.
var SetPortal = body(func(c *call, p *system.Portal) {
	c.namespace = p.Namespace
	c.check = func() error {
		if old := c.g.namespaceOf(p.Name); old != "" && !c.sees(old) {
			return forbidden("portal %s exports a namespace in which you do not have the role %s", p.Name, c.role)
		}
		return c.need(p.Namespace)
	}
})

// FsckCheck needs the role admin for a repair.
var FsckCheck = body(func(c *call, f *admin.Fsck) {
	c.namespace = f.Namespace
	if f.Repair {
		c.role = system.Admin
	}
})

// WarmJob needs the role in the namespace of the job's portal, which only the job's node knows.
var WarmJob = body(func(c *call, id *int) {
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
})

// visibleFindings keeps the findings in the caller's namespaces. One without a namespace concerns the caller too, but its text
// may name those of others.
func visibleFindings(c *call, all []admin.Finding) []admin.Finding {
	visible := []admin.Finding{}
	for _, f := range all {
		if f.Namespace == "" {
			f.Summary = spelledOut(f.Code) + " (" + f.Code + ")"
			f.Action = "Ask somebody with a role in the whole hub."
		}
		if f.Namespace == "" || c.sees(f.Namespace) {
			visible = append(visible, f)
		}
	}
	return visible
}

var wordOfCode = regexp.MustCompile(`[A-Z][a-z]+`)

// spelledOut turns a finding's code, such as SpokefsNodeUnreachable, into words.
func spelledOut(code string) string {
	words := wordOfCode.ReplaceAllStringFunc(strings.TrimPrefix(code, "Spokefs"), func(word string) string {
		return " " + strings.ToLower(word)
	})
	return strings.TrimSpace(words)
}

// VisibleFabric keeps the hub's nodes and those of the caller's spokes, without the figures that cover other namespaces.
// Like VisibleStatus, it lists the fields that it keeps.
var VisibleFabric = filter(func(c *call, f admin.Fabric) admin.Fabric {
	out := admin.Fabric{Hubs: []admin.FabricNode{}, Spokes: []admin.FabricNode{}}
	if f.Bucket.Fault != "" {
		out.Bucket.Fault = "it is failing"
	}
	shown := map[string]bool{}
	for _, n := range f.Hubs {
		shown[n.Name] = true
		out.Hubs = append(out.Hubs, admin.FabricNode{Name: n.Name, State: n.State, Version: n.Version, Up: n.Up})
	}
	for _, n := range f.Spokes {
		if c.seesSpokeOf(n.Name) {
			shown[n.Name] = true
			out.Spokes = append(out.Spokes, admin.FabricNode{
				Name: n.Name, State: n.State, Error: n.Error, Machine: n.Machine, Version: n.Version, Up: n.Up, RoundTrip: n.RoundTrip,
			})
		}
	}
	out.Findings = visibleFindings(c, slices.DeleteFunc(f.Findings, func(f admin.Finding) bool { return !shown[f.Node] }))
	return out
})

// VisibleStatus lists the fields that it keeps, so that a new field is hidden until somebody has decided about it.
var VisibleStatus = filter(func(c *call, s admin.Status) admin.Status {
	if s.Link == nil { // clients connect to the machines of spokes, and not to the hub's
		s.Machine = ""
	}
	return admin.Status{
		Findings: visibleFindings(c, s.Findings), Time: s.Time, Machine: s.Machine,
		Node: s.Node, Role: s.Role, Version: s.Version, Up: s.Up, Expires: s.Expires, Speaks: s.Speaks, Level: s.Level,
		Endpoints:  clientEndpoints(c, s.Endpoints),
		Namespaces: slices.DeleteFunc(s.Namespaces, func(n admin.Namespace) bool { return !c.sees(n.Name) }),
		Tenants:    slices.DeleteFunc(s.Tenants, func(t admin.TenantShare) bool { return t.Name == "" || t.Name != c.caller.Tenant }),
		Portals:    slices.DeleteFunc(s.Portals, func(portal string) bool { return !c.sees(c.g.namespaceOf(portal)) }),
	}
})

// VisibleHistory keeps the caller's namespaces. It leaves out traffic, which includes that of others, and removed
// namespaces, whose names may have passed to the caller.
var VisibleHistory = filter(func(c *call, h admin.UsageHistory) admin.UsageHistory {
	return admin.UsageHistory{
		Node: h.Node, Today: h.Today, Spokes: []admin.SpokeHistory{},
		Namespaces: slices.DeleteFunc(h.Namespaces, func(n admin.NamespaceHistory) bool { return n.Removed || !c.sees(n.Name) }),
	}
})

// clientEndpoints returns the addresses that clients connect to. The directory of a mount may name the portals of others, so it
// keeps only the mounts of the caller's portals at /mnt/PORTAL.
func clientEndpoints(c *call, all []admin.Endpoint) (visible []admin.Endpoint) {
	for _, e := range all {
		portal := strings.TrimPrefix(e.Note, "portal ")
		if e.Protocol == "fuse" && e.Address == "/mnt/"+portal && c.sees(c.g.namespaceOf(portal)) {
			visible = append(visible, e)
		}
		if e.Protocol == "portmap" || e.Protocol != "fuse" && slices.Contains(fabric.Protocols(), e.Protocol) {
			visible = append(visible, admin.Endpoint{Protocol: e.Protocol, Address: e.Address, Note: clientNote(e.Note)})
		}
	}
	return visible
}

// clientNote keeps of an endpoint's note only what a client needs in order to trust the server.
func clientNote(note string) string {
	switch {
	case strings.HasPrefix(note, "host key "):
		return note
	case strings.HasPrefix(note, "self-signed "):
		return "self-signed"
	}
	return ""
}

// VisibleSpokes keeps the spokes and grants of the caller's namespaces.
var VisibleSpokes = filter(func(c *call, all []system.Spoke) []system.Spoke {
	visible := []system.Spoke{}
	for _, s := range all {
		if s.Grants = slices.DeleteFunc(s.Grants, func(g system.Grant) bool { return !c.sees(g.Namespace) }); len(s.Grants) > 0 {
			visible = append(visible, s)
		}
	}
	return visible
})

// VisibleWarmJobs keeps the jobs in the portals of the caller's namespaces.
var VisibleWarmJobs = filter(func(c *call, all []admin.WarmJob) []admin.WarmJob {
	return slices.DeleteFunc(all, func(j admin.WarmJob) bool { return !c.sees(c.g.namespaceOf(j.Portal)) })
})

// ownAccount admits an admin of the hub, and the user themselves. A token that is narrower than its user must not make
// a wider one or set a password, so it has no say in the account.
func (c *call) ownAccount(user string) error {
	if user == c.caller.User && !c.caller.Narrowed {
		return nil
	}
	return c.need("")
}

// UserParameter admits whoever may manage the account that the query names.
func UserParameter(c *call, _ http.ResponseWriter) error {
	c.check = func() error { return c.ownAccount(c.request.URL.Query().Get("user")) }
	return nil
}

// OfUser admits whoever may manage the account that the body names.
func OfUser[T any](user func(*T) string) Parser {
	return body(func(c *call, r *T) {
		c.concernsUser(user(r))
		c.check = func() error { return c.ownAccount(user(r)) }
	})
}

// AddSSHKey audits only the key's fingerprint, because the text may be a private key that was sent by mistake.
var AddSSHKey = body(func(c *call, r *admin.SSHKeyRequest) {
	details := map[string]any{"user": r.User}
	if key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(r.Key)); err == nil {
		details["fingerprint"] = ssh.FingerprintSHA256(key)
	}
	c.details = details
	c.concernsUser(r.User)
	c.check = func() error { return c.ownAccount(r.User) }
})

// RemoveToken also lets every token remove itself.
var RemoveToken = body(func(c *call, t *admin.TokenName) {
	c.concernsUser(t.User)
	c.check = func() error {
		if t.User == c.caller.User && t.Name == c.caller.Token {
			return nil
		}
		return c.ownAccount(t.User)
	}
})

// SetSMBPassword is OfUser, and audits a removal as one.
var SetSMBPassword = body(func(c *call, r *admin.SMBPasswordRequest) {
	if r.Remove {
		c.action = "user.remove-smb-password"
	}
	c.concernsUser(r.User)
	c.check = func() error { return c.ownAccount(r.User) }
})

// SetPassword asks users for their current password, so that a stolen token does not yield a lasting one. An admin's
// invitation stands in for it.
var SetPassword = body(func(c *call, p *admin.PasswordChange) {
	c.details = map[string]any{"user": p.User, "removed": p.Password == ""}
	if p.Password == "" {
		c.action = "user.remove-password"
	}
	c.concernsUser(p.User)
	c.check = func() error {
		if err := c.ownAccount(p.User); err != nil || c.sees("") || c.caller.Invited {
			return err
		}
		return c.g.checkPassword(c.request.Context(), c.caller.From, p.User, p.Current)
	}
})
