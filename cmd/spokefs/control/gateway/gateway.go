// Package gateway stands between the callers of a node's admin API and the routes of package admin. For each request
// it finds the route's rule, checks the caller's roles, writes the audit log, and runs the request here or
// at the node that it concerns. The admin socket, remote commands and the REST API all go through it.
package gateway

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/internal/keylimit"
	"github.com/spokefs/spokefs/internal/notice"
)

// MaxBody bounds a request that is not a file's content or a plan, in bytes.
const MaxBody = 64 << 10

// Deps are the dependencies of a Gateway.
type Deps struct {
	Rules []Rule
	// Local serves the routes of package admin at this node.
	Local http.Handler
	// Hub is nil at a spoke.
	Hub   *hubnode.Hub
	Audit *audit.Log
	// PortalNamespace returns the namespace from which this node serves a portal, or "".
	PortalNamespace func(portal string) string
	// Refresh makes this node serve the hub's current portals.
	Refresh func(context.Context) error
	// Machines returns the host names of a hub's nodes and spoke nodes. The caller must not change the map.
	Machines func(context.Context) map[string]string
	Now      func() time.Time
	Log      *slog.Logger
}

// Gateway is safe for concurrent use.
type Gateway struct {
	deps                 Deps
	rules                map[string]*Rule // by route
	perAddress, perLogin keylimit.Limiter // of failed sign-ins
}

// New returns the gateway of a node.
func New(deps Deps) *Gateway {
	rules := map[string]*Rule{}
	for _, r := range deps.Rules {
		rules[r.Route] = &r
	}
	deps.Local = withOrigins(deps.Local)
	return &Gateway{
		deps:       deps,
		rules:      rules,
		perAddress: keylimit.Limiter{Burst: 10, Every: 6 * time.Second},
		perLogin:   keylimit.Limiter{Burst: 20, Every: 30 * time.Second},
	}
}

// Caller is who makes a request.
type Caller struct {
	admin.Identity
	From  string // an address, or a process of this machine
	local bool   // it opened the admin socket, and may do everything

	secret string // the token that it has shown, if any
}

// Refusal is the error of a request that the gateway did not let through. It unwraps to fabric.Denied.
type Refusal struct {
	Status     int // 401, 403 or 429
	Reason     string
	RetryAfter time.Duration // with 429
}

func (r *Refusal) Error() string { return r.Reason }
func (r *Refusal) Unwrap() error { return fabric.Denied }

func forbidden(format string, args ...any) *Refusal {
	return &Refusal{Status: http.StatusForbidden, Reason: fmt.Sprintf(format, args...)}
}

// SetHeaders adds the headers that go with the refusal's status.
func (r *Refusal) SetHeaders(h http.Header) {
	switch r.Status {
	case http.StatusUnauthorized:
		h.Set("WWW-Authenticate", `Bearer realm="spokefs"`)
	case http.StatusTooManyRequests:
		h.Set("Retry-After", fmt.Sprint(int(r.RetryAfter/time.Second)+1))
	}
}

// withStatus replaces the status of a response.
type withStatus struct {
	http.ResponseWriter
	status int
}

func (w withStatus) WriteHeader(int) { w.ResponseWriter.WriteHeader(w.status) }

func sendError(w http.ResponseWriter, err error) {
	if refusal, ok := errors.AsType[*Refusal](err); ok {
		refusal.SetHeaders(w.Header())
		w = withStatus{w, refusal.Status}
	}
	admin.SendError(w, err)
}

// Socket returns the handler of the admin socket. Each connection's remote address must be "USER, PROCESS".
func (g *Gateway) Socket() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, process, _ := strings.Cut(r.RemoteAddr, ", ")
		g.serve(w, notice.ToResponse(w, r), Caller{User: "local:" + user, From: process, local: true})
	})
}

// Remote returns the handler that serves the socket's routes to the bearers of API tokens.
func (g *Gateway) Remote() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rule := g.rules[routeOf(r)]
		caller, err := g.Authenticate(w, r, rule != nil && rule.WithoutQuorum)
		if err != nil {
			sendError(w, err)
			return
		}
		g.serve(w, notice.ToResponse(w, r), caller)
	})
}

// Fabric returns the handler for requests that a hub node has already authorized and audited.
func (g *Gateway) Fabric() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rule := g.rules[routeOf(r)]
		switch atHub := g.deps.Hub != nil; {
		case atHub && audit.IsMirrorPath(r.URL.Path):
			g.deps.Audit.ServeHTTP(w, r)
		case !atHub && (rule == nil || rule.Role == "" || rule.At != AnyNode):
			// Above all, the hub must not mount anything on the spoke's machine.
			sendError(w, forbidden("%.200s is available only on the admin socket of this spoke", routeOf(r)))
		default:
			g.runHere(w, notice.ToResponse(w, r), r.Header.Get(portalHeader), r.Header.Get(namespaceHeader))
		}
	})
}

func routeOf(r *http.Request) string { return r.Method + " " + r.URL.Path }

func (g *Gateway) serve(w http.ResponseWriter, r *http.Request, caller Caller) {
	rule := g.rules[routeOf(r)]
	if rule == nil && caller.local && r.Header.Get(admin.NodeHeader) == "" {
		g.deps.Local.ServeHTTP(w, r)
		return
	}
	if rule == nil {
		refusal := forbidden("this hub does not serve %.200s remotely; is it older than this program?", routeOf(r))
		sendError(w, g.refuse(caller, admin.AuditEntry{Action: routeOf(r)}, refusal))
		return
	}
	c, err := g.admit(w, r, caller, rule)
	if err != nil {
		sendError(w, err)
		return
	}
	w = c.guardTransfer(w)
	audited := rule.Audit != "" && !(caller.local && rule.Audit == audit.File)
	if !audited && !c.filtered() && rule.At != Leader {
		g.run(w, c) // as a stream
		return
	}
	entry := c.entry()
	if audited {
		if err := g.begin(rule.Audit, &entry, caller); err != nil {
			sendError(w, err)
			return
		}
	}
	held := &heldResponse{out: w, streams: !c.filtered()}
	g.runHeld(held, c)
	if audited {
		g.finish(rule.Audit, &entry, held.err())
	}
	if c.filtered() && held.err() == nil {
		held.rewrite(func(body []byte) (any, error) { return rule.Filter(c, body) })
	}
	held.release()
}

// admit reads a request's arguments and decides whether the caller may make it.
func (g *Gateway) admit(w http.ResponseWriter, r *http.Request, caller Caller, rule *Rule) (*call, error) {
	if caller.Tenant != "" {
		r = r.WithContext(admin.ForTenant(r.Context(), caller.Tenant))
	}
	c := &call{g: g, rule: rule, caller: caller, request: r, role: rule.Role, target: r.Header.Get(admin.NodeHeader)}
	if rule.Parse != nil {
		if err := rule.Parse(c, w); err != nil {
			return nil, err
		}
	}
	err := c.authorize()
	if refusal, ok := errors.AsType[*Refusal](err); ok {
		return nil, g.refuse(caller, c.entry(), refusal)
	}
	return c, err
}

// Authorize checks that a caller has the role that a route needs in a namespace, and records a refusal. It is for
// callers that must answer before they use the route.
func (g *Gateway) Authorize(caller Caller, rule Rule, namespace string) error {
	if rule.PerTenant && caller.InTenant(rule.Role) {
		return nil
	}
	if !rule.PerNamespace {
		namespace = ""
	}
	return g.Require(caller, rule.Action, rule.Role, namespace)
}

// refuse records a refusal, and returns it. The caller is known unless it has no token.
func (g *Gateway) refuse(caller Caller, e admin.AuditEntry, refusal *Refusal) error {
	e.Outcome, e.Error = admin.AuditRefused, refusal.Reason
	g.attribute(&e, caller)
	if err := g.deps.Audit.Refuse(e, caller.Token != "" || caller.local); err != nil {
		g.deps.Log.Error("cannot record a refusal", "action", e.Action, "from", e.From, "err", err)
	}
	return refusal
}

// begin records that a change is about to be made. A change that cannot be recorded is not made, except on a spoke's
// socket, where the operator may need it to free the disk.
func (g *Gateway) begin(class audit.Class, e *admin.AuditEntry, caller Caller) error {
	g.attribute(e, caller)
	e.Outcome = admin.AuditStarted
	err := g.deps.Audit.Record(class, e)
	if err == nil {
		return nil
	}
	g.deps.Log.Error("cannot record a change", "action", e.Action, "err", err)
	if g.deps.Hub == nil {
		return nil
	}
	return &fabric.Error{Op: e.Action, Code: fabric.Unavailable, Err: fmt.Errorf("nothing was changed: %w", err)}
}

// finish records the result of a change.
func (g *Gateway) finish(class audit.Class, e *admin.AuditEntry, result error) {
	if e.Outcome = admin.AuditOK; result != nil {
		e.Outcome, e.Error = admin.AuditFailed, result.Error()
	}
	if err := g.deps.Audit.Record(class, e); err != nil {
		g.deps.Log.Error("cannot record the result of a change", "action", e.Action, "outcome", e.Outcome, "err", err)
	}
}

// Audited makes a change that has no route of its own between two records in the audit log. change may complete e.
func (g *Gateway) Audited(caller Caller, e *admin.AuditEntry, change func() error) error {
	if err := g.begin(audit.Change, e, caller); err != nil {
		return err
	}
	err := change()
	g.finish(audit.Change, e, err)
	return err
}
