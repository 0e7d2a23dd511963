package hubnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/backup"
)

// Admin implements the operations of admin.Node that only a hub has. The zero Admin stands for a spoke, and fails
// each of them with Unsupported.
type Admin struct{ hub *Hub }

// Admin returns the hub's admin operations. They call refresh after each change of namespaces, portals, grants or
// keys, so that the colocated spoke shows it before they return.
func (h *Hub) Admin(refresh func(context.Context) error) Admin {
	h.refresh = refresh
	return Admin{h}
}

// onlyHub is the answer of a spoke to what a hub administers.
func (a Admin) onlyHub(op string) error {
	if a.hub == nil {
		return &fabric.Error{Op: op, Code: fabric.Unsupported, Err: errors.New("this node is a spoke: ask the hub")}
	}
	return nil
}

// CreateNamespace implements admin.Node.
func (a Admin) CreateNamespace(ctx context.Context, name string) error {
	if err := a.onlyHub("create namespace"); err != nil {
		return err
	}
	if err := a.hub.CreateNamespace(ctx, name); err != nil {
		return err
	}
	return a.hub.refresh(ctx)
}

// set carries out an administrative change at the hub and shows its effect.
func (a Admin) set(ctx context.Context, op string, c system.Command) error {
	if err := a.onlyHub(op); err != nil {
		return err
	}
	v, done, err := a.hub.view(ctx)
	if err != nil {
		return err
	}
	record := changesAccess(v, &c)
	done()
	if _, err := a.hub.change(ctx, op, c); err != nil {
		return err
	}
	if err = a.hub.refresh(ctx); record {
		err = errors.Join(err, a.hub.recordAccessChange(ctx, c))
	}
	return err
}

// list reads records of the system group.
func list[T any](ctx context.Context, a Admin, op string, all func(v kv.View) func(func(T) bool)) ([]T, error) {
	if err := a.onlyHub(op); err != nil {
		return nil, err
	}
	v, done, err := a.hub.view(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	out := []T{}
	for x := range all(v) {
		out = append(out, x)
	}
	return out, nil
}

// Portals implements admin.Node.
func (a Admin) Portals(ctx context.Context) ([]system.Portal, error) {
	return list(ctx, a, "list portals", func(v kv.View) func(func(system.Portal) bool) { return system.Portals(v) })
}

// SetPortal implements admin.Node.
func (a Admin) SetPortal(ctx context.Context, x system.Portal) error {
	return a.set(ctx, "set portal", system.Command{SetPortal: &x})
}

// RemovePortal implements admin.Node.
func (a Admin) RemovePortal(ctx context.Context, name string) error {
	return a.set(ctx, "remove portal", system.Command{RemovePortal: name})
}

// Spokes implements admin.Node.
func (a Admin) Spokes(ctx context.Context) ([]system.Spoke, error) {
	return list(ctx, a, "list spokes", func(v kv.View) func(func(system.Spoke) bool) { return system.Spokes(v) })
}

// spokeNamed reads a spoke; one that is not known has its name and nothing else.
func (a Admin) spokeNamed(ctx context.Context, name string) (s system.Spoke, known bool, err error) {
	all, err := a.Spokes(ctx)
	if i := slices.IndexFunc(all, func(s system.Spoke) bool { return s.Name == name }); i >= 0 {
		return all[i], true, nil
	}
	return system.Spoke{Name: name}, false, err
}

// Revoke implements admin.Node.
func (a Admin) Revoke(ctx context.Context, name string) error {
	s, known, err := a.spokeNamed(ctx, name)
	if err != nil {
		return err
	}
	if !known {
		return &fabric.Error{Op: "revoke spoke " + name, Code: fabric.NotExist}
	}
	s.Revoked = true
	if err := a.set(ctx, "revoke spoke", system.Command{SetSpoke: &s}); err != nil {
		return err
	}
	return a.hub.recordRevocation(ctx, backup.Revocation{Spoke: name})
}

// maxTokenTime bounds a token that can be used once (A56).
const maxTokenTime = time.Hour

// Token implements admin.Node.
func (a Admin) Token(ctx context.Context, j admin.Join) (string, error) {
	if j.Uses < 1 || j.TTL <= 0 || j.Uses == 1 && j.TTL > maxTokenTime {
		return "", &fabric.Error{Op: "token", Code: fabric.Invalid, Err: fmt.Errorf("a token needs a use, and one for a single use at most %v", maxTokenTime)}
	}
	s, known, err := a.spokeNamed(ctx, j.Spoke)
	if err == nil {
		_, err = advertise(&a.hub.cfg, a.hub.deps.Addrs()) // before any grant changes
	}
	switch {
	case err != nil:
	case len(j.Grants) > 0:
		grants := keepLimits(j.Grants, s.Grants)
		for _, old := range s.Grants { // a token withdraws nothing, but a revoked spoke gets only what is named
			if !s.Revoked && !slices.ContainsFunc(grants, func(g system.Grant) bool { return g.Namespace == old.Namespace }) {
				grants = append(grants, old)
			}
		}
		err = a.set(ctx, "set spoke", system.Command{SetSpoke: &system.Spoke{Name: j.Spoke, Grants: grants}, Was: &s})
	case !known || s.Revoked:
		err = &fabric.Error{Op: "token", Code: fabric.NotExist, Err: fmt.Errorf("spoke %s is new or revoked: name its namespaces", j.Spoke)}
	}
	if err != nil {
		return "", err
	}
	return a.token(ctx, j.Spoke, j.TTL, j.Uses)
}

// token makes a join token for a role.
func (a Admin) token(ctx context.Context, role string, ttl time.Duration, uses int) (string, error) {
	t, err := a.hub.newToken(role)
	if err != nil {
		return "", err
	}
	c := system.Command{CreateToken: &system.Token{
		Hash: identity.HashSecret(t.Secret), Spoke: role, Uses: uses, Expires: a.hub.now() + fabric.Time(ttl),
	}}
	return t.Text(), a.set(ctx, "create token", c)
}

func (h *Hub) newToken(role string) (identity.Token, error) {
	addrs, err := advertise(&h.cfg, h.deps.Addrs())
	if err != nil {
		return identity.Token{}, err
	}
	return identity.NewToken(addrs.spokes, role, h.ca.Pin())
}

// SetKey implements admin.Node.
func (a Admin) SetKey(ctx context.Context, k system.Key) error {
	return a.set(ctx, "set key", system.Command{SetKey: &k})
}

// RemoveKey implements admin.Node.
func (a Admin) RemoveKey(ctx context.Context, access string) error {
	if err := a.set(ctx, "remove key", system.Command{RemoveKey: access}); err != nil {
		return err
	}
	return a.hub.recordRevocation(ctx, backup.Revocation{Key: access})
}

// Keys implements admin.Node.
func (a Admin) Keys(ctx context.Context) ([]system.Key, error) {
	keys, err := list(ctx, a, "list keys", func(v kv.View) func(func(system.Key) bool) { return system.Keys(v) })
	for i := range keys {
		keys[i].Secret = ""
	}
	return keys, err
}

// served gives a namespace for an operator's verb, up to date.
func (a Admin) served(ctx context.Context, op, name string) (*served, error) {
	if err := a.onlyHub(op); err != nil {
		return nil, err
	}
	s, err := a.hub.namespace(name)
	if err != nil {
		return nil, err
	}
	return s, s.group.sync(ctx)
}

// led is served for a verb that only the node which leads the namespace can carry out.
func (a Admin) led(ctx context.Context, op, name string) (*served, error) {
	s, err := a.served(ctx, op, name)
	if err != nil {
		return nil, err
	}
	if _, ours, _ := s.group.log.Leading(); ours {
		return s, nil
	}
	return nil, &fabric.Error{Op: op, Code: fabric.Unavailable, Err: fmt.Errorf("%s is led by node %s: ask there", name, a.hub.nameOf(s.group.log.Leader().ID))}
}

// named gives an error of the engine the name of what it is about.
func named(what string, err error) error {
	if err == nil {
		return nil
	}
	return &fabric.Error{Op: what, Code: fabric.CodeOf(err), Err: err}
}
