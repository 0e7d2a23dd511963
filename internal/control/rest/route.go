package rest

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/internal/control/gateway"
)

// Route is one operation of the API.
type Route struct {
	Method, Path string
	ID           string // in the OpenAPI document; also the method of api.Client
	Summary      string
	// Uses is the route of the admin socket whose rule decides who may call this one. It is empty if any token will do.
	Uses       string
	Public     bool // it needs no token
	Parameters []Parameter
	Status     []int // of success; the first is the default

	in, out reflect.Type
	handle  func(*request) (any, error)
}

// Parameter is a query parameter.
type Parameter struct {
	Name, Type, Help string
	Required         bool
}

// Routes returns the table of routes.
func Routes() []Route {
	return slices.Concat(accountRoutes(), hubRoutes(), namespaceRoutes(), portalRoutes(), directoryRoutes(), accessAuditRoutes(), spokeRoutes(), jobRoutes(), tenantRoutes(), residencyRoutes(), consoleRoutes())
}

// none stands for a missing body, and stream for one that is not JSON.
type (
	none   struct{}
	stream struct{}
)

var noneType, streamType = reflect.TypeFor[none](), reflect.TypeFor[stream]()

// route makes a row of the table. pattern is a method and a path.
func route[In, Out any](pattern, id, uses, summary string, handle func(*request, In) (Out, error)) Route {
	r := Route{ID: id, Uses: uses, Summary: summary, Status: []int{http.StatusOK}, in: reflect.TypeFor[In](), out: reflect.TypeFor[Out]()}
	r.Method, r.Path, _ = strings.Cut(pattern, " ")
	if r.out == noneType {
		r.Status = []int{http.StatusNoContent}
	}
	r.handle = func(req *request) (any, error) {
		var in In
		if r.in != streamType {
			if err := req.decode(&in); err != nil {
				return nil, err
			}
		}
		return handle(req, in)
	}
	return r
}

// collection makes the row of a list. key orders the items, and must be unique.
func collection[T any](pattern, id, uses, summary string, all func(*request) ([]T, error), key func(T) string) Route {
	return route(pattern, id, uses, summary, func(r *request, _ none) (page api.Page[T], err error) {
		after, limit, err := r.paging()
		if err != nil {
			return page, err
		}
		items, err := all(r)
		if err != nil {
			return page, err
		}
		items = slices.DeleteFunc(items, func(item T) bool { return after != "" && key(item) <= after })
		slices.SortFunc(items, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
		if page.Items = append([]T{}, items[:min(len(items), limit)]...); len(items) > limit {
			page.Next = base64.RawURLEncoding.EncodeToString([]byte(key(items[limit-1])))
		}
		return page, nil
	}).with(limitParameter, afterParameter)
}

// paging returns the key after which a page begins, and its size.
func (r *request) paging() (after string, limit int, err error) {
	limit, err = strconv.Atoi(cmp.Or(r.param("limit"), "100"))
	if err != nil || limit < 1 || limit > 1000 {
		return "", 0, invalid("limit must be from 1 to 1000, got %q", r.param("limit"))
	}
	key, err := base64.RawURLEncoding.DecodeString(r.param("after"))
	if err != nil {
		return "", 0, invalid("after must be the value of next in an earlier page")
	}
	return string(key), limit, nil
}

var (
	limitParameter = Parameter{Name: "limit", Type: "integer", Help: "Items per page, from 1 to 1000. Default 100."}
	afterParameter = Parameter{Name: "after", Type: "string", Help: "The value of `next` in the previous page."}
)

// item makes the row that reads one item of a list. The last part of the path is its key.
func item[T any](pattern, id, uses, summary string, all func(*request) ([]T, error), key func(T) string) Route {
	name := strings.Trim(pattern[strings.LastIndex(pattern, "/")+1:], "{}")
	return route(pattern, id, uses, summary, func(r *request, _ none) (T, error) { return find(r, name, all, key) })
}

// find returns the item whose key is a part of the request's path, or NotExist.
func find[T any](r *request, name string, all func(*request) ([]T, error), key func(T) string) (found T, err error) {
	items, err := all(r)
	if err != nil {
		return found, err
	}
	i := slices.IndexFunc(items, func(item T) bool { return key(item) == r.PathValue(name) })
	if i < 0 {
		return found, &fabric.Error{Op: fmt.Sprintf("%s %.80q", name, r.PathValue(name)), Code: fabric.NotExist}
	}
	return items[i], nil
}

// upsert creates or replaces an item of a list, answers 201 if it is new, and returns it as it was stored.
func upsert[T any](r *request, name string, all func(*request) ([]T, error), key func(T) string, set func() error) (T, error) {
	old, err := find(r, name, all, key)
	if errors.Is(err, fabric.NotExist) {
		r.status, err = http.StatusCreated, nil
	}
	if err == nil {
		err = set()
	}
	if err != nil {
		return old, err
	}
	return find(r, name, all, key)
}

// removeExisting removes an item with a route that also succeeds if there is none, and returns NotExist in that case.
func removeExisting[T any](r *request, name string, all func(*request) ([]T, error), key func(T) string, remove func(context.Context, string) error) (none, error) {
	_, missing := find(r, name, all, key)
	return none{}, cmp.Or(remove(r.ctx, r.PathValue(name)), missing)
}

func convert[T, U any](all []T, f func(T) U) []U {
	out := make([]U, len(all))
	for i, v := range all {
		out[i] = f(v)
	}
	return out
}

func (r Route) with(parameters ...Parameter) Route {
	r.Parameters = append(slices.Clip(r.Parameters), parameters...)
	return r
}

func (r Route) answers(status ...int) Route {
	r.Status = status
	return r
}

// creates marks a PUT that answers 201 for a new resource.
func (r Route) creates() Route { return r.answers(http.StatusOK, http.StatusCreated) }

func (r Route) public() Route {
	r.Public = true
	return r
}

// request is one call of a route.
type request struct {
	*http.Request
	ctx    context.Context
	w      http.ResponseWriter
	server *Server
	route  *Route
	caller gateway.Caller
	node   *admin.Client // calls the socket's routes as the caller, at the node that the path names

	body      []byte // if it is JSON
	status    int
	streaming bool // a part of the answer has been sent
}

func (r *request) param(name string) string { return r.URL.Query().Get(name) }

func (r *request) flag(name string) bool { return r.param(name) == "true" }

// target returns the node that the request names, as admin.NodeHeader does.
func (r *request) target() string {
	if slices.Contains(r.route.Parameters, nodeParameter) {
		return r.PathValue("spoke") + "/" + r.param("node")
	}
	return ""
}

// checkParameters refuses what would otherwise be ignored, such as a misspelled purge.
func (r *request) checkParameters() error {
	given, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return invalid("%v", err)
	}
	for _, p := range r.route.Parameters {
		value := given.Get(p.Name)
		switch {
		case p.Required && value == "":
			return invalid("the parameter %s is required", p.Name)
		case p.Type == "boolean" && given.Has(p.Name) && value != "true" && value != "false":
			return invalid("the parameter %s must be true or false, got %.80q", p.Name, value)
		}
		given.Del(p.Name)
	}
	for name := range given {
		return invalid("unknown parameter %.80q", name)
	}
	return nil
}

// decode reads the body into v. An empty body leaves v as it is.
func (r *request) decode(v any) (err error) {
	if r.body, err = io.ReadAll(io.LimitReader(r.Body, gateway.MaxBody+1)); err != nil {
		return invalid("read the body: %v", err)
	}
	if len(r.body) > gateway.MaxBody {
		return &fabric.Error{Op: "request", Code: fabric.TooBig, Err: fmt.Errorf("the body must have at most %d bytes", gateway.MaxBody)}
	}
	d := json.NewDecoder(strings.NewReader(string(r.body)))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil && err != io.EOF {
		return invalid("%v", err)
	}
	if _, err := d.Token(); err != io.EOF {
		return invalid("the body must be one JSON object")
	}
	return nil
}

// named sets a name in the body to that in the path, and refuses one that differs.
func (r *request) named(parameter string, name *string) error {
	if want := r.PathValue(parameter); *name != "" && *name != want {
		return invalid("the body names %.80q, and the path %.80q", *name, want)
	}
	*name = r.PathValue(parameter)
	return nil
}

// authorize applies the route's rule ahead of its use, so that a refusal names the change and not a read before it.
func (r *request) authorize(namespace string) error {
	return r.server.gateway.Authorize(r.caller, r.route.Uses, namespace)
}

// Write sends a part of a streamed answer at once.
func (r *request) Write(p []byte) (int, error) {
	r.streaming = true
	n, err := r.w.Write(p)
	if err == nil {
		err = http.NewResponseController(r.w).Flush()
	}
	return n, err
}
