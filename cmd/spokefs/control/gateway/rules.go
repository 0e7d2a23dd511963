package gateway

import (
	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/system"
)

// Place says which node runs a route.
type Place int

// The places.
const (
	AnyHubNode Place = iota // the hub node that the request names, or else the one that received it
	Leader                  // the hub node that leads the namespace
	AnyNode                 // as AnyHubNode, but the request may also name a spoke node
)

// Rule says who may use a route of package admin, where it runs and how it is audited. Package ops has the rules.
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
	Parse Parser
	// Filter admits callers who have the role in only some namespaces, and reduces the answer to those.
	Filter Filter
	// Streams allows a spoke an answer of any size, because no caller holds it in memory.
	Streams bool
	// WithoutQuorum serves the route while the hub has no leader, by the tokens that this node last knew.
	WithoutQuorum bool
}
