package gateway

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// call is one request, and what its rule has found out about it.
type call struct {
	g       *Gateway
	rule    *Rule
	caller  Caller
	request *http.Request
	target  string // the node that the request names, or ""

	role      system.Role // that it needs
	namespace string      // that it concerns; "" for the whole hub
	portal    string      // from which namespace was derived, or ""
	tenant    string      // that it concerns, unless that follows from the caller or the namespace
	existing  bool        // a role in the caller's tenant suffices only if namespace is one of the tenant's
	// check, if set, replaces the test of the role.
	check func() error

	body    []byte // the argument, encoded again so that the route reads exactly what was authorized; nil for a stream
	details any    // the argument without secrets
	action  string // replaces the rule's in the audit log
}

// usePortal makes the call concern a portal's namespace. An unknown portal has none, and so needs the role in the whole
// hub: the refusal is the same as for a portal of somebody else's.
func (c *call) usePortal(name string) {
	c.portal, c.namespace = name, c.g.namespaceOf(name)
}

func (g *Gateway) namespaceOf(portal string) string {
	if g.deps.Hub == nil {
		return g.deps.PortalNamespace(portal)
	}
	return g.deps.Hub.PortalNamespace(portal)
}

// sees reports whether the caller has the call's role in a namespace, or in the whole hub if that is "".
func (c *call) sees(namespace string) bool { return c.caller.Roles.Allow(c.role, namespace) }

// filtered reports whether the caller may see only a part of the answer.
func (c *call) filtered() bool { return c.rule.Filter != nil && !c.caller.local && !c.sees("") }

// authorize returns a *Refusal if the caller may not make the call.
func (c *call) authorize() error {
	switch {
	case c.caller.local:
		return nil
	case c.rule.Role == "":
		return forbidden("%s is available only on the admin socket of the node itself", c.rule.Action)
	case c.target != "" && !c.seesSpokeOf(c.target):
		return forbidden("%s: no spoke called %.140q is granted a namespace in which you have the role %s", c.rule.Action, c.target, c.role)
	case c.admitsTenant():
		return nil
	case c.check != nil:
		return c.check()
	case !c.rule.PerNamespace:
		return c.need("")
	case c.rule.Filter != nil && c.caller.somewhere(c.role), c.sees(c.namespace):
		return nil
	}
	return c.lacksRole()
}

// lacksRole returns the usual refusal. It does not name the namespace of a portal, which the caller may not know.
func (c *call) lacksRole() error {
	if c.portal != "" {
		return forbidden("%s needs the role %s in the namespace of portal %.80q", c.rule.Action, c.role, c.portal)
	}
	return lacksRole(c.rule.Action, c.role, c.namespace)
}

func lacksRole(action string, role system.Role, namespace string) *Refusal {
	if namespace == "" {
		return forbidden("%s needs the role %s in the whole hub", action, role)
	}
	return forbidden("%s needs the role %s in namespace %.80q", action, role, namespace)
}

// Require checks that a caller has a role in a namespace, or in the whole hub if that is "", and records a refusal.
func (g *Gateway) Require(caller Caller, action string, role system.Role, namespace string) error {
	if caller.Roles.Allow(role, namespace) {
		return nil
	}
	if caller.Tenant != "" && g.deps.Hub.NamespaceTenant(namespace) != caller.Tenant { // the caller may not know its name
		return g.refuse(caller, admin.AuditEntry{Action: action},
			forbidden("%s needs the role %s outside tenant %s", action, role, caller.Tenant))
	}
	return g.refuse(caller, admin.AuditEntry{Action: action, Namespace: namespace}, lacksRole(action, role, namespace))
}

// seesSpokeOf reports whether the caller may name a node. A role in one namespace reaches only its spokes.
func (c *call) seesSpokeOf(node string) bool {
	spoke, _, _ := strings.Cut(node, "/")
	return c.sees("") || slices.ContainsFunc(c.g.deps.Hub.SpokeNamespaces(spoke), c.sees)
}

func (c *call) entry() admin.AuditEntry {
	e := admin.AuditEntry{Action: cmp.Or(c.action, c.rule.Action), Namespace: c.namespace, Tenant: c.tenant, Target: c.target}
	if details, err := json.Marshal(c.details); err == nil && !slices.Contains([]string{"null", "{}"}, string(details)) {
		e.Details = details
	}
	return e
}
