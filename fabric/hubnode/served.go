package hubnode

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/backups"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/dirtotals"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage/pack"
)

// served is a namespace that this node serves.
type served struct {
	info       namespace.Info
	group      *raftgroup.Group
	packs      *pack.Store
	engine     *hub.Namespace
	collector  *maintenance.Collector
	backedUp   *backups.Namespace
	totals     *dirtotals.Counter
	forAdmin   *serving.Namespace
	meter      spaceMeter
	starts     []start    // only in a hub of one node
	newHistory sync.Mutex // serializes the responses to a rollback
	localName  string     // of its directory and group
	tenant     string
	allotting  sync.Mutex // serializes changes of the root's quota, if there is a tenant

	ctx  context.Context // ends when the namespace is removed or the hub closes
	stop context.CancelCauseFunc
	done sync.WaitGroup // of its goroutines

	pathSearches pathSearches
}

// initRoot creates the namespace's root directory. It is idempotent.
func (s *served) initRoot(ctx context.Context, now fabric.Time) error {
	init := namespace.Command{Wall: now, Ops: []namespace.Op{&namespace.Init{Info: s.info, Mode: 0o755}}}
	return s.group.ProposeIdempotent(ctx, namespace.AppendCommand(nil, &init)) // its result is Exist from the second time on
}

// initMissingRoot creates the root directory of a namespace whose creator died before doing so.
func (s *served) initMissingRoot(ctx context.Context, now fabric.Time) error {
	if s.hasRoot() {
		return nil
	}
	return s.initRoot(ctx, now)
}

// hasRoot reports whether this node's replica has the root directory.
func (s *served) hasRoot() bool {
	v, done := s.group.State.View()
	defer done()
	_, ok := namespace.GetInfo(v)
	return ok
}

var errRemoved = &fabric.Error{Op: "namespace", Code: fabric.NotExist, Err: errors.New("it was removed")}

// whileServed makes a call that ends with errRemoved if the namespace is removed, instead of waiting for a leader that
// will never come.
func (s *served) whileServed(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	err := call(ctx)
	if err != nil && errors.Is(context.Cause(s.ctx), errRemoved) {
		return errRemoved
	}
	return err
}

// servedSet holds the namespaces that this node serves. Only the namespaceOpener changes it: a namespace is added once it
// runs, and removed before it is stopped.
type servedSet struct {
	mu     sync.Mutex // guards byName; never held during I/O
	byName map[string]*served
}

func (set *servedSet) add(s *served) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.byName[s.info.Name] = s
}

func (set *servedSet) remove(name string) {
	set.mu.Lock()
	defer set.mu.Unlock()
	delete(set.byName, name)
}

// get returns a served namespace, or NotExist.
func (set *servedSet) get(name string) (*served, error) {
	set.mu.Lock()
	defer set.mu.Unlock()
	if s := set.byName[name]; s != nil {
		return s, nil
	}
	return nil, &fabric.Error{Op: "namespace " + name, Code: fabric.NotExist}
}

// all returns the served namespaces, sorted by name.
func (set *servedSet) all() []*served {
	set.mu.Lock()
	defer set.mu.Unlock()
	return slices.SortedFunc(maps.Values(set.byName), func(a, b *served) int { return cmp.Compare(a.info.Name, b.info.Name) })
}

// proposeToAll commits an idempotent op in each namespace.
func (set *servedSet) proposeToAll(ctx context.Context, now fabric.Time, op namespace.Op) error {
	return set.proposeToEach(ctx, now, func(*served) namespace.Op { return op })
}

// proposeToEach is proposeToAll with an op for each namespace.
func (set *servedSet) proposeToEach(ctx context.Context, now fabric.Time, op func(*served) namespace.Op) error {
	for _, s := range set.all() {
		if err := s.whileServed(ctx, func(ctx context.Context) error {
			c := namespace.Command{Wall: now, Ops: []namespace.Op{op(s)}}
			return s.group.ProposeIdempotent(ctx, namespace.AppendCommand(nil, &c))
		}); err != nil && !errors.Is(err, errRemoved) {
			return err
		}
	}
	return nil
}

// Engine returns the engine of a namespace that this node serves.
func (h *Hub) Engine(name string) (*hub.Namespace, error) {
	s, err := h.namespaces.get(name)
	if err != nil {
		return nil, err
	}
	return s.engine, nil
}

// hasSessionOf reports whether a node of a spoke has a session in any namespace.
func (set *servedSet) hasSessionOf(ctx context.Context, spoke string) (bool, error) {
	for _, s := range set.all() {
		if err := s.whileServed(ctx, s.group.Sync); err != nil && !errors.Is(err, errRemoved) {
			return false, err
		}
		v, done := s.group.State.View()
		sessions := slices.Collect(namespace.Sessions(v))
		done()
		if slices.ContainsFunc(sessions, func(x namespace.Session) bool { return namespace.SpokeOf(x.Node) == spoke }) {
			return true, nil
		}
	}
	return false, nil
}
