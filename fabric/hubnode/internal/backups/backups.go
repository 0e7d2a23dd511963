// Package backups saves a hub's metadata to its bucket, and keeps a hub that has gone back in time from destroying what the
// later hub has left. Package storage/backup has the format, and package restore reads it back.
package backups

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/shipping"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// Node is what a Scheduler and a Guard need of a hub node. Its functions are first called once the node has opened its bucket
// and its system group.
type Node struct {
	Config config.Backup
	Dir    disk.Dir // the data directory
	Now    func() time.Time
	Slog   *slog.Logger
	Jobs   *jobs.Runner

	ClusterID func() (string, error)
	Bucket    func() Bucket
	System    func() shipping.Group
	// Promotions returns how many promotions of a standby have led to this hub.
	Promotions func() uint64
	// Namespaces returns those that are served, by name. ServeAll starts the others that the system group lists.
	Namespaces func() []*Namespace
	ServeAll   func(context.Context) error
	// ProposeToAll commits an idempotent op in each namespace.
	ProposeToAll func(context.Context, func(*Namespace) namespace.Op) error
}

// Bucket is the hub's bucket.
type Bucket struct {
	Stored, Plain storage.Bucket // possibly encrypted, and decrypted
	Generation    uint64
	Rollbacks     *hubbucket.Rollbacks
}

// Namespace is a served namespace. There is one for as long as it is served.
type Namespace struct {
	Group     shipping.Group
	Collector *maintenance.Collector
	Anywhere  func() hub.Log // returns its log, with proposals that go to whichever node leads
	// WhileServed makes a call that ends if the namespace is removed.
	WhileServed func(context.Context, func(context.Context) error) error

	compared atomic.Bool // see Guard.LookAt

	files   sync.Mutex // held while a backup uses the state's files; guards removed
	removed error
}

// Remove calls closeState once no backup uses the state's files. Backups that come to the namespace later fail with why.
func (n *Namespace) Remove(why error, closeState func() error) error {
	n.files.Lock()
	defer n.files.Unlock()
	n.removed = why
	return closeState()
}

// restored reports whether the namespace has begun a history that no operator has confirmed.
func (n *Namespace) restored() bool {
	v, done := n.Group.State.View()
	defer done()
	return namespace.Restored(v) != 0
}

func (n *Namespace) clock() namespace.Clock {
	v, done := n.Group.State.View()
	defer done()
	return namespace.GetClock(v)
}
