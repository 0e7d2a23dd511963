// Package serving is how admin operations see the namespaces that a hub node serves.
package serving

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/backups"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/dirtotals"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/exports"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Namespace is a namespace that this node serves. There is one for as long as it is served.
type Namespace struct {
	Info      namespace.Info
	Tenant    string
	State     hub.State
	Engine    *hub.Namespace
	Collector *maintenance.Collector
	BackedUp  *backups.Namespace
	Exporter  *exports.Exporter
	Totals    *dirtotals.Counter

	Ctx  context.Context             // ends when the namespace is removed or the hub closes
	Sync func(context.Context) error // waits until State has all that is committed
	// WhileServed makes a call that ends if the namespace is removed.
	WhileServed func(context.Context, func(context.Context) error) error
	// Lead fails with ErrNotLeader unless this node leads. Rebalancing leaves the leadership here until the caller calls release.
	Lead   func(ctx context.Context, op string) (release func(), _ error)
	Leader func() string // the name of the node that leads
	// ChangeQuota makes a change that limits a directory to bytes, within the limit of the namespace's tenant.
	ChangeQuota func(ctx context.Context, dir fabric.Ino, bytes int64, change func() error) error
	MeasureSoon func() // its space in the bucket
}

// ErrNotLeader means that an operation must run at another node.
var ErrNotLeader = errors.New("not the leader")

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

// Finder finds the namespace that an admin operation names. It is nil at a spoke, so an operation must pass Hub.Only before
// it calls a field. The methods begin with that check.
type Finder struct {
	Hub     *adminop.Hub
	Get     func(name string) (*Namespace, error) // without catching up
	All     func() []*Namespace                   // by name
	CatchUp func(ctx context.Context, name string) (*Namespace, error)
}

// Synced returns a namespace with all changes that were committed before the call.
func (f *Finder) Synced(ctx context.Context, op, name string) (*Namespace, error) {
	if f == nil {
		return nil, (*adminop.Hub)(nil).Only(op)
	}
	return f.CatchUp(ctx, name)
}

// Leading is Synced and Namespace.Lead, for an operation that only the namespace's leader can perform.
func (f *Finder) Leading(ctx context.Context, op, name string) (s *Namespace, release func(), err error) {
	if s, err = f.Synced(ctx, op, name); err == nil {
		release, err = s.Lead(ctx, op)
	}
	return s, release, err
}
