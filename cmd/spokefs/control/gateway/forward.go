package gateway

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/internal/notice"
)

// These headers tell the node that runs a request which portal it uses, and for which namespace it was authorized.
const portalHeader, namespaceHeader = "Spokefs-Portal", "Spokefs-Namespace"

const (
	// refreshTimeout bounds the wait for a portal that this node does not serve yet.
	refreshTimeout = 5 * time.Second
	// leaderTries is how many leaders in a row a request may find to have just stepped down.
	leaderTries = 5
)

// runHeld runs a call whose answer can be taken back, and so repeats one that a former leader has turned down.
func (g *Gateway) runHeld(w *heldResponse, c *call) {
	if c.rule.At != Leader || c.target != "" || c.namespace == "" || g.deps.Hub == nil {
		g.run(w, c)
		return
	}
	find := func() (*hubnode.Link, string, error) { return g.deps.Hub.Leadership(c.request.Context(), c.namespace) }
	followLeader(w, find, func(link *hubnode.Link) {
		if link == nil || g.forward(w, c, link) != nil {
			// If the leader cannot be reached, the route works here after all or says where to run the command.
			g.runOn(w, c, nil)
		}
	})
}

// followLeader calls run, which answers to w, and calls it again if an election has made it fail.
func followLeader(w *heldResponse, find func() (*hubnode.Link, string, error), run func(*hubnode.Link)) {
	previous := "none"
	for range leaderTries {
		link, leadership, err := find()
		if err == nil && leadership == previous {
			return // the failure had another reason
		}
		if w.reset(); err != nil {
			sendError(w, err)
			return
		}
		run(link)
		if !errors.Is(w.err(), fabric.Unavailable) {
			return
		}
		previous = leadership
	}
}

// run runs a call at the node that it names, or else here.
func (g *Gateway) run(w http.ResponseWriter, c *call) {
	link, err := c.link()
	if err != nil {
		sendError(w, err)
		return
	}
	g.runOn(w, c, link)
}

// link returns the link to the call's target, or nil for this node.
func (c *call) link() (*hubnode.Link, error) {
	invalid := func(text string) error {
		return &fabric.Error{Op: c.rule.Action, Code: fabric.Invalid, Err: errors.New(text)}
	}
	switch {
	case c.target == "":
		return nil, nil
	case c.g.deps.Hub == nil:
		return nil, invalid("only a hub node can reach other nodes")
	case c.rule.Role == "":
		return nil, invalid("it is available only on the admin socket of the node itself")
	}
	link, err := c.g.linkTo(c.request.Context(), c.target)
	if link != nil && link.Spoke == "" && c.caller.Tenant != "" { // it has a spoke's name, and would not know the tenant
		return nil, invalid("a tenant's user can name only spoke nodes")
	}
	if link != nil && link.Spoke != "" && c.rule.At != AnyNode {
		return nil, invalid("it runs at the hub, and " + link.Name + " is a spoke node")
	}
	return link, err
}

// runOn runs a call over a link, or here if that is nil.
func (g *Gateway) runOn(w http.ResponseWriter, c *call, link *hubnode.Link) {
	if link != nil {
		if err := g.forward(w, c, link); err != nil {
			sendError(w, err)
		}
		return
	}
	r := c.outgoing()
	if g.deps.Hub == nil { // a spoke's own socket must not wait for the hub
		g.deps.Local.ServeHTTP(w, r)
		return
	}
	g.runHere(w, r, r.Header.Get(portalHeader), r.Header.Get(namespaceHeader))
}

// outgoing returns the request as the route gets it: without the caller's headers, and above all without the token.
func (c *call) outgoing() *http.Request {
	in := c.request
	out := &http.Request{
		Method: in.Method, URL: &url.URL{Scheme: "http", Host: "node", Path: in.URL.Path, RawQuery: in.URL.RawQuery}, Host: "node",
		Header: http.Header{"Accept": in.Header["Accept"]}, Body: in.Body, ContentLength: in.ContentLength,
	}
	out.Header.Set(callerHeader, c.caller.header())
	if c.body != nil {
		out.Body, out.ContentLength = io.NopCloser(bytes.NewReader(c.body)), int64(len(c.body))
	} else if in.Method == http.MethodGet || in.Body == nil {
		out.Body, out.ContentLength = http.NoBody, 0
	}
	if c.portal != "" && c.rule.At == AnyNode {
		out.Header.Set(portalHeader, url.QueryEscape(c.portal))
		if !c.caller.local {
			out.Header.Set(namespaceHeader, c.namespace)
		}
	}
	return out.WithContext(in.Context())
}

// runHere runs a request at this node. Nodes learn of portals with a delay, so if the request uses one, runHere first
// makes sure that the node has it, and serves it from the namespace for which the request was authorized.
func (g *Gateway) runHere(w http.ResponseWriter, r *http.Request, portal, namespace string) {
	differs := func() bool {
		served := g.deps.PortalNamespace(portal)
		return namespace != "" && served != "" && served != namespace
	}
	if portal != "" && (g.deps.PortalNamespace(portal) == "" || differs()) {
		ctx, cancel := context.WithTimeout(r.Context(), refreshTimeout)
		g.deps.Refresh(ctx) // if that fails, the route reports the missing portal
		if cancel(); differs() {
			sendError(w, &fabric.Error{Op: "portal " + portal, Code: fabric.Unavailable, Err: errors.New("it was just changed")})
			return
		}
	}
	g.deps.Local.ServeHTTP(w, r)
}

// forward runs a call at another node. It returns an error only if the request was not sent, and has then written
// nothing.
func (g *Gateway) forward(w http.ResponseWriter, c *call, link *hubnode.Link) error {
	resp, err := link.Transport.RoundTrip(c.outgoing())
	if errors.Is(err, fabric.Unavailable) {
		return err
	}
	if err != nil {
		code := fabric.Unavailable
		if c.rule.Audit != "" {
			code = fabric.Unknown
		}
		sendError(w, &fabric.Error{Op: c.rule.Action, Code: code, Err: fmt.Errorf("node %s did not answer: %v", link.Name, err)})
		return nil
	}
	defer resp.Body.Close()
	if link.Spoke == "" {
		notice.Send(c.request.Context(), resp.Header.Values(notice.Header)...)
	}
	// A spoke is not trusted with warnings, the size, the status, or a type that a browser would run.
	if link.Spoke != "" && !c.rule.Streams {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxHeld)
	}
	kind, status := resp.Header.Get("Content-Type"), resp.StatusCode
	if kind != jsonType && !strings.HasSuffix(kind, "ndjson") {
		kind = "application/octet-stream"
	}
	if status != http.StatusOK && (status < http.StatusBadRequest || status == http.StatusUnauthorized) {
		status = http.StatusBadGateway
	}
	w.Header().Set("Content-Type", kind)
	w.WriteHeader(status)
	var out io.Writer = w
	if kind != jsonType {
		out = flushing{w}
	}
	if _, err := io.Copy(out, resp.Body); err != nil {
		panic(http.ErrAbortHandler) // the status has been sent, so abort the response to signal the error
	}
	return nil
}

// flushing sends each write to the client at once.
type flushing struct{ w http.ResponseWriter }

func (f flushing) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if err == nil {
		err = http.NewResponseController(f.w).Flush()
	}
	return n, err
}

// targetClient returns a client of the call's node that is neither authorized nor audited.
func (c *call) targetClient() *admin.Client {
	return admin.NewClient(handlerTransport(func(w http.ResponseWriter, r *http.Request) {
		c.g.run(w, &call{g: c.g, rule: c.rule, caller: c.caller, request: r, target: c.target})
	}))
}

// Client returns a client whose calls go through the gateway as those of caller. node is as in admin.NodeHeader, or "".
func (g *Gateway) Client(caller Caller, node string) *admin.Client {
	return admin.NewClient(handlerTransport(func(w http.ResponseWriter, r *http.Request) { g.serve(w, r, caller) })).At(node)
}

// OnBehalfOf returns a client for a further step of the call that ctx belongs to. The call's own rule must cover that step,
// which is audited and forwarded, but not authorized again.
func (g *Gateway) OnBehalfOf(ctx context.Context) *admin.Client {
	return g.Client(Caller{User: Origin(ctx).User, From: "a step of another call", local: true}, "")
}
