package gateway

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

// Parser reads a request's arguments into the call.
type Parser func(c *call, w http.ResponseWriter) error

// body parses a JSON argument. scope, if not nil, says what it concerns, and may erase secrets from it.
func body[T any](scope func(c *call, arg *T)) Parser {
	return func(c *call, w http.ResponseWriter) (err error) {
		arg := new(T)
		d := json.NewDecoder(http.MaxBytesReader(w, c.request.Body, MaxBody))
		d.DisallowUnknownFields()
		if err = d.Decode(arg); err == nil {
			c.body, err = json.Marshal(arg)
		}
		if err != nil {
			return &fabric.Error{Op: "request", Code: fabric.Invalid, Err: err}
		}
		if c.details = arg; scope != nil {
			scope(c, arg)
		}
		return nil
	}
}

// InNamespace parses a JSON argument that concerns one namespace.
func InNamespace[T any](name func(*T) string) Parser {
	return body(func(c *call, arg *T) { c.namespace = name(arg) })
}

// InPortal parses a JSON argument that concerns the namespace of one portal.
func InPortal[T any](name func(*T) string) Parser {
	return body(func(c *call, arg *T) { c.usePortal(name(arg)) })
}

// Itself is the name of an argument that is nothing but a name.
func Itself(name *string) string { return *name }

// Body parses a JSON argument that concerns the whole hub.
func Body[T any]() Parser { return body[T](nil) }

// Scope is what an argument concerns. The audit log shows its entry to the admins of that tenant, or of the user's.
type Scope struct {
	Namespace, Tenant, User string
	NoDetails               bool // leave the argument out of the audit log
	// Action replaces the rule's in the audit log, if the argument makes the call a preview or a removal.
	Action string
}

// Scoped parses a JSON argument. scope gets the copy that goes to the audit log, and may erase secrets from it.
func Scoped[T any](scope func(*T) Scope) Parser {
	return body(func(c *call, arg *T) {
		s := scope(arg)
		c.namespace = s.Namespace
		c.tenant = s.Tenant
		c.action = s.Action
		if s.User != "" {
			c.concernsUser(s.User)
		}
		if s.NoDetails {
			c.details = nil
		}
	})
}

// NamespaceParameter parses a request that names its namespace in the query.
func NamespaceParameter(c *call, _ http.ResponseWriter) error {
	c.namespace = c.request.URL.Query().Get("namespace")
	return nil
}

// PortalParameter parses a request that names a portal and a path in the query.
func PortalParameter(c *call, _ http.ResponseWriter) error {
	q := c.request.URL.Query()
	c.details = admin.Subtree{Portal: q.Get("portal"), Path: q.Get("path")}
	c.usePortal(q.Get("portal"))
	return nil
}

// Filter reduces an answer to what the caller may see.
type Filter func(c *call, answer []byte) (any, error)

// filter builds a Filter from a function that reduces an answer of type T.
func filter[T any](reduce func(c *call, answer T) T) Filter {
	return func(c *call, body []byte) (any, error) {
		var answer T
		if err := json.Unmarshal(body, &answer); err != nil {
			return nil, fmt.Errorf("malformed answer to %s: %w", c.rule.Action, err)
		}
		return reduce(c, answer), nil
	}
}

// Only builds a Filter for a list. It keeps the items in whose namespace the caller has the role.
func Only[T any](namespace func(item T) string) Filter {
	return filter(func(c *call, all []T) []T {
		return slices.DeleteFunc(all, func(item T) bool { return !c.sees(namespace(item)) })
	})
}
