package rest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
)

// Request is one call of a route.
type Request struct {
	*http.Request
	Ctx     context.Context
	Caller  gateway.Caller
	Node    *admin.Client // calls the socket's routes as the caller, at the node that the path names
	Hub     *hubnode.Hub
	Gateway *gateway.Gateway
	Status  int // of a successful answer

	w         http.ResponseWriter
	server    *Server
	route     *Route
	body      []byte // if it is JSON
	streaming bool   // a part of the answer has been sent
}

// Param returns a query parameter.
func (r *Request) Param(name string) string { return r.URL.Query().Get(name) }

// Flag returns a boolean query parameter.
func (r *Request) Flag(name string) bool { return r.Param(name) == "true" }

// Namespace returns the namespace that the URL's path names.
func (r *Request) Namespace() string { return r.PathValue("namespace") }

// Portal returns the portal that the URL's path names.
func (r *Request) Portal() string { return r.PathValue("portal") }

// Path returns the query parameter of that name as an absolute path.
func (r *Request) Path() string { return path.Join("/", r.Param("path")) }

// HasBody reports whether the request has a JSON body.
func (r *Request) HasBody() bool { return len(r.body) > 0 }

// SetLocation tells the client where to find what the request has started. path is below api.Prefix.
func (r *Request) SetLocation(path string) { r.w.Header().Set("Location", api.Prefix+path) }

// target returns the node that the request names, as admin.NodeHeader does.
func (r *Request) target() string {
	if slices.Contains(r.route.Parameters, nodeParameter) {
		return r.PathValue("spoke") + "/" + r.Param("node")
	}
	return ""
}

// checkParameters refuses what would otherwise be ignored, such as a misspelled purge.
func (r *Request) checkParameters() error {
	given, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return Invalid("%v", err)
	}
	for _, p := range r.route.Parameters {
		value := given.Get(p.Name)
		switch {
		case p.Required && value == "":
			return Invalid("the parameter %s is required", p.Name)
		case p.Type == "boolean" && given.Has(p.Name) && value != "true" && value != "false":
			return Invalid("the parameter %s must be true or false, got %.80q", p.Name, value)
		}
		given.Del(p.Name)
	}
	for name := range given {
		return Invalid("unknown parameter %.80q", name)
	}
	return nil
}

// decode reads the body into v. An empty body leaves v as it is.
func (r *Request) decode(v any) (err error) {
	if r.body, err = io.ReadAll(io.LimitReader(r.Body, gateway.MaxBody+1)); err != nil {
		return Invalid("read the body: %v", err)
	}
	if len(r.body) > gateway.MaxBody {
		return &fabric.Error{Op: "request", Code: fabric.TooBig, Err: fmt.Errorf("the body must have at most %d bytes", gateway.MaxBody)}
	}
	d := json.NewDecoder(strings.NewReader(string(r.body)))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil && err != io.EOF {
		if rest, ok := strings.CutPrefix(err.Error(), "netip.ParsePrefix("); ok { // the error has no exported type
			given, _ := strconv.QuotedPrefix(rest)
			return Invalid("%.80s is not a network: use IP addresses and no host names, as in 10.0.0.0/8 or 10.1.2.3/32", given)
		}
		return Invalid("%v", err)
	}
	if _, err := d.Token(); err != io.EOF {
		return Invalid("the body must be one JSON object")
	}
	return nil
}

// Named sets a name in the body to that in the path, and refuses one that differs.
func (r *Request) Named(parameter string, name *string) error {
	if want := r.PathValue(parameter); *name != "" && *name != want {
		return Invalid("the body names %.80q, and the path %.80q", *name, want)
	}
	*name = r.PathValue(parameter)
	return nil
}

// Authorize applies the route's rule ahead of its use, so that a refusal names the change and not a read before it.
func (r *Request) Authorize(namespace string) error {
	return r.Gateway.Authorize(r.Caller, r.route.Rule, namespace)
}

// Write sends a part of a streamed answer at once.
func (r *Request) Write(p []byte) (int, error) {
	r.streaming = true
	n, err := r.w.Write(p)
	if err == nil {
		err = http.NewResponseController(r.w).Flush()
	}
	return n, err
}
