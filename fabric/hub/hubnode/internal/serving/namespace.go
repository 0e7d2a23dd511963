// Package serving has the namespaces that a hub node serves.
package serving

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/dirtotals"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/exports"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/pack"
)

// Namespace is a namespace that this node serves. There is one for as long as it is served, and the node's opener fills it in
// before it adds it to the Set.
type Namespace struct {
	*raftgroup.Group
	Info      namespace.Info
	LocalName string // of its directory and group
	Tenant    string

	Packs     *pack.Store
	Engine    *hub.Namespace
	Collector *maintenance.Collector
	Exporter  *exports.Exporter
	Totals    *dirtotals.Counter
	Meter     SpaceMeter

	Starts     []Start    // only in a hub of one node
	NewHistory sync.Mutex // serializes the responses to a rollback
	Allotting  sync.Mutex // serializes changes of the root's quota, if there is a tenant

	ComparedWithBackup atomic.Bool // see backups.Guard.LookAt

	Ctx  context.Context // ends when the namespace is removed or the hub closes
	Stop context.CancelCauseFunc
	Done sync.WaitGroup // of its goroutines

	system       *systemgroup.Group
	pathSearches pathSearches

	files   sync.Mutex // held while a backup uses the state's files; guards removed
	removed bool
}

// NewNamespace returns a Namespace of which nothing is open yet.
func NewNamespace(sg *systemgroup.Group, n *system.Namespace) *Namespace {
	s := &Namespace{Info: n.Info, LocalName: n.LocalName(), Tenant: n.Tenant, Totals: dirtotals.NewCounter(), system: sg}
	s.Meter.Wake = make(chan struct{}, 1)
	return s
}

// UseFiles keeps the state's files until release is called. It fails with ErrRemoved after RemoveState.
func (s *Namespace) UseFiles() (release func(), _ error) {
	s.files.Lock()
	if s.removed {
		s.files.Unlock()
		return nil, ErrRemoved
	}
	return s.files.Unlock, nil
}

// RemoveState closes the state of a removed namespace, once nothing uses its files.
func (s *Namespace) RemoveState() error {
	s.files.Lock()
	defer s.files.Unlock()
	s.removed = true
	return s.CloseState()
}

// Leader returns the name of the node that leads the namespace.
func (s *Namespace) Leader() string { return s.system.NameOf(s.Log.Leader().ID) }

// Lead fails with ErrNotLeader unless this node leads. Rebalancing leaves the leadership here until the caller calls release.
func (s *Namespace) Lead(ctx context.Context, op string) (release func(), _ error) {
	if err := s.Gate.Enter(ctx); err != nil {
		return nil, &fabric.Error{Op: op, Code: fabric.CodeOf(err), Err: err}
	}
	if _, ours, _ := s.Log.Leading(); ours {
		return s.Gate.Leave, nil
	}
	s.Gate.Leave()
	why := fmt.Errorf("%w of namespace %s; run this command on node %s", ErrNotLeader, s.Info.Name, s.Leader())
	return nil, &fabric.Error{Op: op, Code: fabric.Unavailable, Err: why}
}

// InitRoot creates the namespace's root directory. It is idempotent.
func (s *Namespace) InitRoot(ctx context.Context, now fabric.Time) error {
	init := namespace.Command{Wall: now, Ops: []namespace.Op{&namespace.Init{Info: s.Info, Mode: 0o755}}}
	return s.ProposeIdempotent(ctx, namespace.AppendCommand(nil, &init)) // its result is Exist from the second time on
}

// InitMissingRoot creates the root directory of a namespace whose creator died before doing so.
func (s *Namespace) InitMissingRoot(ctx context.Context, now fabric.Time) error {
	if s.hasRoot() {
		return nil
	}
	return s.InitRoot(ctx, now)
}

// hasRoot reports whether this node's replica has the root directory.
func (s *Namespace) hasRoot() bool {
	v, done := s.State.View()
	defer done()
	_, ok := namespace.GetInfo(v)
	return ok
}

// ErrRemoved ends the calls on a namespace that was removed.
var ErrRemoved = &fabric.Error{Op: "namespace", Code: fabric.NotExist, Err: errors.New("it was removed")}

// WhileServed makes a call that ends with ErrRemoved if the namespace is removed, instead of waiting for a leader that
// will never come.
func (s *Namespace) WhileServed(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.Ctx, cancel)()
	err := call(ctx)
	if err != nil && errors.Is(context.Cause(s.Ctx), ErrRemoved) {
		return ErrRemoved
	}
	return err
}

// RootQuota returns the quota of the whole namespace, which is zero if there is none.
func (s *Namespace) RootQuota() namespace.Quota {
	v, done := s.State.View()
	defer done()
	for q := range namespace.Quotas(v) {
		if q.Tree == fabric.RootIno && !q.Gone {
			return q
		}
	}
	return namespace.Quota{}
}

// Directory resolves the path of a directory.
func (s *Namespace) Directory(path string) (fabric.Ino, error) {
	v, done := s.State.View()
	defer done()
	dir := fabric.RootIno
	for _, name := range fsutil.Split(path) {
		ino, _, ok := namespace.GetDentry(v, dir, name)
		if !ok {
			return 0, &fabric.Error{Op: path, Code: fabric.NotExist}
		}
		dir = ino
	}
	if a, ok := namespace.GetAttr(v, dir); !ok || a.Type != fabric.TypeDir {
		return 0, &fabric.Error{Op: path, Code: fabric.NotDir}
	}
	return dir, nil
}

// UsedBytes returns the size of its files.
func (s *Namespace) UsedBytes() int64 {
	v, done := s.State.View()
	defer done()
	bytes, _ := namespace.Used(v)
	return bytes
}

// ErrNotLeader means that an operation must run at another node.
var ErrNotLeader = errors.New("not the leader")

// SpaceMeter has the leader's last measurement of a namespace's space in the bucket, so that a status costs nothing.
type SpaceMeter struct {
	Latest atomic.Pointer[admin.BucketSpace] // nil unless this node leads and has measured
	Wake   chan struct{}                     // capacity 1
}

// MeasureSoon cuts the meter's rest short.
func (m *SpaceMeter) MeasureSoon() {
	select {
	case m.Wake <- struct{}{}:
	default:
	}
}
