// Package upgrade raises a hub from the last release's cluster version to the newest: at the operator's command, or by itself
// once all nodes have run this release for a day. Until then, every node can go back to the last release.
//
// The last release could not apply a new command, so nothing here is in the system group. Each hub node counts the day for
// itself, and the operator's hold is an object in the bucket.
package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/shipping"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/retry"
)

// LookEvery is how often a hub node looks at the other nodes and the hold, while the cluster version is not the newest.
var LookEvery = 10 * time.Second

// lookTime bounds each question of a look.
const lookTime = 10 * time.Second

// Node is the hub node that a Raiser works for.
type Node struct {
	To         uint32 // the newest cluster version that it supports
	Host       host.Host
	Dir        host.DataDir
	Bucket     *hubbucket.Layers
	System     *systemgroup.Group
	Namespaces *serving.Set
	Shipping   *shipping.Service
}

// Raiser is safe for concurrent use.
type Raiser struct {
	node Node
	held atomic.Bool                         // the hold is known to exist; only a raise ends it
	seen atomic.Pointer[system.PendingRaise] // by the last look
}

// NewRaiser returns a Raiser. It forgets the trial if the node has run an older release since.
func NewRaiser(n Node) *Raiser {
	r := &Raiser{node: n}
	r.seen.Store(&system.PendingRaise{To: n.To})
	if n.Dir.AfterOlderRelease {
		r.save(newTrial(n.To))
	}
	return r
}

func (r *Raiser) done() bool { return r.node.System.ClusterVersion() >= r.node.To }

func (r *Raiser) holdKey() string { return fmt.Sprint("claims/hold-cluster-version-", r.node.To) }

// Pending says when the hub will raise itself, or returns nil if it has.
func (r *Raiser) Pending() *system.PendingRaise {
	if r.done() {
		return nil
	}
	p := *r.seen.Load()
	if err := r.node.System.MembersSupport(r.node.To); err != nil { // which is known also without a leader
		p.At, p.Obstacle = time.Time{}, err.Error()
	}
	if r.held.Load() {
		p.At, p.Held = time.Time{}, true
	}
	return &p
}

// Hold keeps the hub at its cluster version until Raise.
func (r *Raiser) Hold(ctx context.Context) error {
	const op = "hold the cluster version"
	if err := r.node.Bucket.Stored.Put(ctx, r.holdKey(), []byte("held\n")); err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	r.held.Store(true)
	if err := r.node.System.Sync(ctx); err != nil || !r.done() {
		return err
	}
	return &fabric.Error{Op: op, Code: fabric.Precondition, Err: fmt.Errorf("it is %d already", r.node.To)}
}

// Raise raises the cluster version now. An Unsupported error names a node that lacks it. A standby that cannot be asked is no
// obstacle: it loses nothing, and catches up once it is upgraded.
func (r *Raiser) Raise(ctx context.Context) error {
	if r.done() {
		return nil
	}
	err := r.nodesSupport(ctx)
	if err == nil {
		if err = r.standbySupports(ctx); !errors.Is(err, fabric.Unsupported) {
			return r.node.System.Raise(ctx, r.node.To)
		}
	}
	return fmt.Errorf("raise the cluster version to %d: %w", r.node.To, err)
}

func (r *Raiser) nodesSupport(ctx context.Context) error {
	if err := r.node.Namespaces.SessionsSupport(ctx, r.node.To); err != nil {
		return err
	}
	return r.node.System.MembersSupport(r.node.To)
}

func (r *Raiser) standbySupports(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	return r.node.Shipping.StandbySupports(ctx, r.node.To)
}

// Run counts the trial, and raises the version at its end. It returns when the version is the newest, or ctx ends.
func (r *Raiser) Run(ctx context.Context) {
	t := loadTrial(r.node.Dir.Dir, r.node.To)
	holdCopied := false
	for last := r.node.Host.Boot(); !r.done(); {
		obstacle := r.look(ctx)
		now := r.node.Host.Boot()
		if next := t.after(now.Sub(last), obstacle); next != t {
			t = next
			r.save(t)
		}
		last = now
		switch {
		case r.held.Load():
			holdCopied = holdCopied || r.copyHold(ctx) == nil
		case obstacle == nil && t.left() == 0:
			obstacle = r.raiseIfLeader(ctx)
		}
		r.note(t, obstacle)
		if !retry.Sleep(ctx, LookEvery) {
			return
		}
	}
	r.save(newTrial(r.node.To))
}

// look returns what keeps the hub from raising itself, apart from the trial and the hold. It looks for the hold last, so that
// the operator has until the last moment.
func (r *Raiser) look(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	obstacle := r.nodesSupport(bounded)
	if obstacle == nil {
		obstacle = r.standbySupports(ctx)
	}
	return cmp.Or(obstacle, r.lookForHold(ctx))
}

func (r *Raiser) lookForHold(ctx context.Context) error {
	if r.held.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	held, err := hubbucket.Exists(ctx, r.node.Bucket.Stored, r.holdKey())
	if err != nil {
		return fmt.Errorf("cannot look for a hold in the bucket: %w", err)
	}
	if held {
		r.held.Store(true)
	}
	return nil
}

// copyHold makes the hold outlast a promotion.
func (r *Raiser) copyHold(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	return r.node.Shipping.CopyObjects(ctx, r.holdKey())
}

func (r *Raiser) raiseIfLeader(ctx context.Context) error {
	if _, leads, _ := r.node.System.Log.Leading(); !leads {
		return nil
	}
	err := r.node.System.Raise(ctx, r.node.To)
	if err == nil {
		r.node.Host.Log.Info("raised the cluster version, because all nodes have run this release for a day", "to", r.node.To)
	}
	return err
}

func (r *Raiser) note(t trial, obstacle error) {
	p := &system.PendingRaise{To: r.node.To}
	if obstacle != nil {
		p.Obstacle = obstacle.Error()
	} else {
		p.At = r.node.Host.Now().Add(t.left())
	}
	r.seen.Store(p)
}

func (r *Raiser) save(t trial) {
	if err := t.save(r.node.Dir.Dir); err != nil {
		r.node.Host.Log.Debug("cannot record how long all nodes have run this release", "err", err)
	}
}
