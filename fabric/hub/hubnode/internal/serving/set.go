package serving

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Set holds the namespaces that this node serves. Only the node's opener of namespaces changes it.
type Set struct {
	system     *systemgroup.Group
	replicated bool // the hub may have other nodes
	serveAll   func(context.Context) error

	mu     sync.Mutex // guards byName; never held during I/O
	byName map[string]*Namespace
}

// NewSet returns an empty Set. serveAll implements ServeAll.
func NewSet(system *systemgroup.Group, replicated bool, serveAll func(context.Context) error) *Set {
	return &Set{system: system, replicated: replicated, serveAll: serveAll, byName: map[string]*Namespace{}}
}

// ServeAll serves every namespace that the system group lists, and no other.
func (set *Set) ServeAll(ctx context.Context) error { return set.serveAll(ctx) }

// Add adds a namespace that runs.
func (set *Set) Add(s *Namespace) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.byName[s.Info.Name] = s
}

// Remove removes a namespace that is about to stop.
func (set *Set) Remove(name string) {
	set.mu.Lock()
	defer set.mu.Unlock()
	delete(set.byName, name)
}

// Get returns a served namespace, or NotExist.
func (set *Set) Get(name string) (*Namespace, error) {
	set.mu.Lock()
	defer set.mu.Unlock()
	if s := set.byName[name]; s != nil {
		return s, nil
	}
	return nil, &fabric.Error{Op: "namespace " + name, Code: fabric.NotExist}
}

// All returns the served namespaces, sorted by name.
func (set *Set) All() []*Namespace {
	set.mu.Lock()
	defer set.mu.Unlock()
	return slices.SortedFunc(maps.Values(set.byName), func(a, b *Namespace) int { return cmp.Compare(a.Info.Name, b.Info.Name) })
}

// Groups returns the groups of All.
func (set *Set) Groups() (groups []*raftgroup.Group) {
	for _, s := range set.All() {
		groups = append(groups, s.Group)
	}
	return groups
}

// ProposeToEach commits an idempotent op in each namespace.
func (set *Set) ProposeToEach(ctx context.Context, now fabric.Time, op func(*Namespace) namespace.Op) error {
	for _, s := range set.All() {
		if err := s.WhileServed(ctx, func(ctx context.Context) error {
			c := namespace.Command{Wall: now, Ops: []namespace.Op{op(s)}}
			return s.ProposeIdempotent(ctx, namespace.AppendCommand(nil, &c))
		}); err != nil && !errors.Is(err, ErrRemoved) {
			return err
		}
	}
	return nil
}

// HasSessionOf reports whether a node of a spoke has a session in any namespace.
func (set *Set) HasSessionOf(ctx context.Context, spoke string) (bool, error) {
	for _, s := range set.All() {
		if err := s.WhileServed(ctx, s.Sync); err != nil && !errors.Is(err, ErrRemoved) {
			return false, err
		}
		v, done := s.State.View()
		sessions := slices.Collect(namespace.Sessions(v))
		done()
		if slices.ContainsFunc(sessions, func(x namespace.Session) bool { return namespace.SpokeOf(x.Node) == spoke }) {
			return true, nil
		}
	}
	return false, nil
}

// Synced returns a namespace with all changes that were committed before the call.
func (set *Set) Synced(ctx context.Context, name string) (*Namespace, error) {
	s, err := set.Get(name)
	if err != nil && set.replicated { // another node may have just created it
		if err = cmp.Or(set.system.Sync(ctx), set.ServeAll(ctx)); err == nil {
			s, err = set.Get(name)
		}
	}
	if err != nil {
		return nil, err
	}
	return s, s.WhileServed(ctx, s.Sync)
}

// SessionsSupport returns Unsupported if a session of any namespace does not support a cluster version. Such a session is
// ended if its node has stopped answering, so that a later call succeeds.
func (set *Set) SessionsSupport(ctx context.Context, to uint32) error {
	if err := cmp.Or(set.system.Sync(ctx), set.ServeAll(ctx)); err != nil {
		return err
	}
	var behind error
	for _, n := range set.All() {
		if err := n.WhileServed(ctx, n.Sync); errors.Is(err, ErrRemoved) {
			continue
		} else if err != nil {
			return err
		}
		for _, s := range set.system.RemoteSessions(n.State) {
			if VersionOf(&s) < to {
				n.Engine.ExpireIfSilent(s.ID)
				behind = cmp.Or(behind, systemgroup.ErrBehind("spoke node "+s.Node, VersionOf(&s)))
			}
		}
	}
	return behind
}

// VersionOf returns the highest cluster version that a session's node supports.
func VersionOf(s *namespace.Session) uint32 { return max(s.Version, feature.First) }
