package rest

import (
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
)

// Route is one request of the API.
type Route struct {
	Method, Path string
	ID           string // in the OpenAPI document; also the method of api.Client
	Summary      string
	// Rule is that of the operation which decides who may call the route. It is zero if any token will do.
	Rule       gateway.Rule
	Public     bool // it needs no token
	Parameters []Parameter
	Status     []int // of success; the first is the default
	In, Out    reflect.Type

	fromForm bool
	handle   func(*Request) (any, error)
}

// Parameter is a query parameter.
type Parameter struct {
	Name, Type, Help string
	Required         bool
}

// nodeParameter marks the routes that run at a spoke node.
var nodeParameter = Parameter{Name: "node", Type: "string", Help: "One of the spoke's `nodes`. Required if it has several."}

// OwnRoutes returns the routes that belong to no operation: those of sessions and jobs.
func OwnRoutes() []Route { return append(sessionRoutes(), jobRoutes()...) }

// None stands for a missing body.
type None struct{}

// Stream stands for a body that is not JSON.
type Stream struct{}

var noneType, streamType = reflect.TypeFor[None](), reflect.TypeFor[Stream]()

// Handle makes a route. pattern is a method and a path. client declares the method of api.Client that calls it, as the
// comment of package ops describes.
func Handle[In, Out any](pattern, client, summary string, handle func(*Request, In) (Out, error)) Route {
	r := Route{Summary: summary, Status: []int{http.StatusOK}, In: reflect.TypeFor[In](), Out: reflect.TypeFor[Out]()}
	r.ID, _, _ = strings.Cut(client, "(")
	r.Method, r.Path, _ = strings.Cut(pattern, " ")
	if r.Out == noneType {
		r.Status = []int{http.StatusNoContent}
	}
	r.handle = func(req *Request) (any, error) {
		var in In
		if r.In != streamType {
			if err := req.decode(&in); err != nil {
				return nil, err
			}
		}
		return handle(req, in)
	}
	return r
}

// With adds query parameters.
func (r Route) With(parameters ...Parameter) Route {
	r.Parameters = append(slices.Clip(r.Parameters), parameters...)
	return r
}

// AtSpoke makes the route run at the node that its path and the parameter "node" name.
func (r Route) AtSpoke() Route { return r.With(nodeParameter) }

// Answers sets the statuses of success.
func (r Route) Answers(status ...int) Route {
	r.Status = status
	return r
}

// Creates marks a PUT that answers 201 for a new resource.
func (r Route) Creates() Route { return r.Answers(http.StatusOK, http.StatusCreated) }

func (r Route) public() Route {
	r.Public = true
	return r
}
