// Package ops describes each admin operation once: its types, its route on the admin socket, who may use it, where it
// runs, how it is audited, and its REST routes.
//
// To add an operation, add a row to one of the tables here, run "make generate", and give the node a method of that name.
// That writes the socket's route, [Node], the methods of admin.Client and api.Client, the OpenAPI document and the
// console's types.
//
// # Declaring calls
//
// Op.Call and the second argument of a REST route are Go signatures without the context and the error, as the package of
// the client would write them. They must be string literals, because the generator reads them from the source.
//
// On the socket, the one argument of a POST is its JSON body. Other methods send their arguments in the query, by name.
//
// In REST, an argument fills the part of the path that has its name. A SpokeNode fills {spoke} and the node. Any other
// string, number or boolean goes into the query, and a struct is the body. After a semicolon, NAME=EXPRESSION fills a part
// of the path or a query parameter; a struct that fills the query is not sent as the body. A name without a signature
// stands for a method that is written by hand.
//
// In both, a duration is the parameter "for", a type whose name ends in Query is the whole query, an io.Reader is the
// body and an io.Writer gets the answer.
package ops

import (
	"slices"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/system"
)

// Op is one admin operation.
type Op struct {
	Call string // the method of the node and of admin.Client
	Doc  string // its comment, after the name
	// ByHand means that package admin has the route and the client's method, because they do not follow the rules.
	ByHand bool
	Rule   gateway.Rule
	REST   []rest.Route // those for which Rule decides who may call them
}

// All returns every operation.
func All() []Op {
	return slices.Concat(
		accountOps(), credentialOps(), monitorOps(), hubOps(), keyOps(), namespaceOps(), snapshotOps(), importOps(), exportOps(),
		maintenanceOps(), portalOps(), fileOps(), totalOps(), spokeOps(), cacheOps(), tenantOps(), residencyOps(), localOps(),
	)
}

// Rules returns the gateway's rules.
func Rules() []gateway.Rule { return convert(All(), func(op Op) gateway.Rule { return op.Rule }) }

// Routes returns the routes of the REST API.
func Routes() []rest.Route {
	routes := rest.OwnRoutes()
	for _, op := range All() {
		for _, r := range op.REST {
			r.Rule = op.Rule
			routes = append(routes, r)
		}
	}
	return routes
}

// OpenAPI returns the OpenAPI document of the REST API.
func OpenAPI() []byte { return rest.OpenAPI(Routes()) }

// Short names for the tables.
type (
	request = rest.Request
	none    = rest.None
)

const (
	viewer, operator, adminRole = system.Viewer, system.Operator, system.Admin
	change, file                = audit.Change, audit.File
)

func convert[T, U any](all []T, f func(T) U) []U {
	out := make([]U, len(all))
	for i, v := range all {
		out[i] = f(v)
	}
	return out
}

// refuseEmpty returns an error for a limit that is given as an empty list, which would mean "all".
func refuseEmpty[T any](field string, list []T) error {
	if list != nil && len(list) == 0 {
		return rest.Invalid("%s is empty: name at least one, or leave it out for all", field)
	}
	return nil
}
