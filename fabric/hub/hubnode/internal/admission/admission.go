// Package admission has the admin operations that let spokes and hub nodes join, and that change or end a spoke's access.
package admission

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/restore"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/backup"
)

// Admin decides who may join the fabric, and which namespaces a spoke is granted.
type Admin struct {
	hub  *adminop.Hub
	node *Node
}

// Node is what a join token says about the hub, and where revocations are recorded.
type Node struct {
	Address    func() (string, error) // at which spokes reach this node
	CA         *identity.CA
	Replicated bool // other nodes can join the hub
	Restores   *restore.Log
}

// NewAdmin returns the operations of a hub. The zero Admin has those of a spoke, which fail.
func NewAdmin(hub *adminop.Hub, node *Node) Admin { return Admin{hub: hub, node: node} }

// maxSingleUseTTL bounds the life of a single-use token, so that a leaked one is soon worthless.
const maxSingleUseTTL = time.Hour

// Spokes implements ops.Node.
func (a Admin) Spokes(ctx context.Context) ([]system.Spoke, error) {
	return adminop.List(ctx, a.hub, "list spokes", system.Spokes)
}

// spokeNamed reads a spoke's record. For an unknown spoke it returns a record with only the name.
func (a Admin) spokeNamed(ctx context.Context, name string) (s system.Spoke, known bool, err error) {
	all, err := a.Spokes(ctx)
	if i := slices.IndexFunc(all, func(s system.Spoke) bool { return s.Name == name }); i >= 0 {
		return all[i], true, nil
	}
	return system.Spoke{Name: name}, false, err
}

// Revoke ends a spoke's access, and records that for restores. Its sessions end when their leaders next check the grants.
func (a Admin) Revoke(ctx context.Context, name string) error {
	s, known, err := a.spokeNamed(ctx, name)
	if err != nil {
		return err
	}
	if !known {
		return &fabric.Error{Op: "revoke spoke " + name, Code: fabric.NotExist}
	}
	s.Revoked = true
	if err := a.hub.Set(ctx, "revoke spoke", system.Command{SetSpoke: &s}); err != nil {
		return err
	}
	return cmp.Or(a.node.Restores.RecordRevocation(ctx, backup.Revocation{Spoke: name}), a.node.Restores.RecordRevokedKeys(ctx, name))
}

// RemoveSpoke forgets a revoked spoke. Its sessions must have ended, because only those of known spokes are ended.
func (a Admin) RemoveSpoke(ctx context.Context, name string) error {
	s, known, err := a.spokeNamed(ctx, name)
	if err != nil {
		return err
	}
	refuse := func(code fabric.Code, why error) error {
		return &fabric.Error{Op: "remove spoke " + name, Code: code, Err: why}
	}
	if !known {
		return refuse(fabric.NotExist, nil)
	}
	if !s.Revoked { // before the command raises the cluster version
		return refuse(fabric.Precondition, errors.New("it is not revoked; run 'spokefs spoke revoke' first"))
	}
	inUse, err := a.hub.Namespaces.HasSessionOf(ctx, name)
	if err != nil {
		return err
	}
	if inUse {
		return refuse(fabric.Precondition, errors.New("its sessions have not ended yet; try again when their lease has expired"))
	}
	return a.hub.Set(ctx, "remove spoke", system.Command{RemoveSpoke: name})
}

// Token returns a join token, after adding j.Grants to the spoke's. A new or revoked spoke must be given a grant.
func (a Admin) Token(ctx context.Context, j admin.Join) (string, error) {
	if j.Uses < 1 || j.TTL <= 0 || j.Uses == 1 && j.TTL > maxSingleUseTTL {
		return "", &fabric.Error{
			Op: "token", Code: fabric.Invalid, Err: fmt.Errorf("uses and ttl must be positive, and ttl at most %v for a single use; "+
				"got uses %d and ttl %v", maxSingleUseTTL, j.Uses, j.TTL),
		}
	}
	s, known, err := a.spokeNamed(ctx, j.Spoke)
	if err == nil {
		_, err = a.node.Address() // before any grant changes
	}
	switch {
	case err != nil:
	case len(j.Grants) > 0:
		grants := keepLimits(j.Grants, s.Grants)
		for _, old := range s.Grants { // a token withdraws nothing, but a revoked spoke gets only the named grants
			if !s.Revoked && !slices.ContainsFunc(grants, func(g system.Grant) bool { return g.Namespace == old.Namespace }) {
				grants = append(grants, old)
			}
		}
		err = a.hub.Set(ctx, "set spoke", system.Command{SetSpoke: &system.Spoke{Name: j.Spoke, Grants: grants}, Was: &s})
	case !known || s.Revoked:
		err = &fabric.Error{
			Op: "token", Code: fabric.NotExist, Err: fmt.Errorf("spoke %s is new or revoked, so --namespace is required", j.Spoke),
		}
	}
	if err != nil {
		return "", err
	}
	return a.token(ctx, j.Spoke, j.TTL, j.Uses)
}

// token creates a join token for a spoke, or for system.HubRole.
func (a Admin) token(ctx context.Context, role string, ttl time.Duration, uses int) (string, error) {
	t, err := a.newToken(role)
	if err != nil {
		return "", err
	}
	c := system.Command{CreateToken: &system.Token{
		Hash: identity.HashSecret(t.Secret), Spoke: role, Uses: uses, Expires: a.hub.Now() + fabric.Time(ttl),
	}}
	return t.Text(), a.hub.Set(ctx, "create token", c)
}

func (a Admin) newToken(role string) (identity.Token, error) {
	addr, err := a.node.Address()
	if err != nil {
		return identity.Token{}, err
	}
	return identity.NewToken(addr, role, a.node.CA.Pin())
}

// SetGrant replaces or withdraws a spoke's access grant for one namespace, and leaves its other grants alone.
func (a Admin) SetGrant(ctx context.Context, g admin.Grant) error {
	s, _, err := a.spokeNamed(ctx, g.Spoke)
	if err != nil {
		return err
	}
	was := s
	s.Grants = slices.DeleteFunc(slices.Clone(s.Grants), func(old system.Grant) bool { return old.Namespace == g.Grant.Namespace })
	if !g.Withdraw {
		s.Grants = append(s.Grants, g.Grant)
	} else if len(s.Grants) == len(was.Grants) {
		return &fabric.Error{Op: fmt.Sprintf("grant of %s for %s", g.Grant.Namespace, g.Spoke), Code: fabric.NotExist}
	}
	return a.hub.Set(ctx, "set grant", system.Command{SetSpoke: &s, Was: &was})
}

// HubToken returns a token with which one node can join the hub. It returns Unsupported unless hub.cluster is set.
func (a Admin) HubToken(ctx context.Context, ttl time.Duration) (string, error) {
	if err := a.hub.Only("hub token"); err != nil {
		return "", err
	}
	if !a.node.Replicated {
		return "", &fabric.Error{
			Op: "hub token", Code: fabric.Unsupported, Err: errors.New("hub.cluster must be set at this node before others can join"),
		}
	}
	if ttl <= 0 || ttl > maxSingleUseTTL {
		return "", &fabric.Error{
			Op: "hub token", Code: fabric.Invalid, Err: fmt.Errorf("ttl must be positive and at most %v, got %v", maxSingleUseTTL, ttl),
		}
	}
	return a.token(ctx, system.HubRole, ttl, 1)
}

// keepLimits returns a token's grants with the limits of the existing ones, because adding a node must not lift them.
// A namespace that is named twice is read-only if either grant is.
func keepLimits(grants, old []system.Grant) (out []system.Grant) {
	for _, g := range grants {
		same := func(o system.Grant) bool { return o.Namespace == g.Namespace }
		i := slices.IndexFunc(out, same)
		if i < 0 {
			i, out = len(out), append(out, g)
			if j := slices.IndexFunc(old, same); j >= 0 {
				out[i] = old[j]
			}
		}
		out[i].ReadOnly = out[i].ReadOnly || g.ReadOnly
	}
	return out
}
