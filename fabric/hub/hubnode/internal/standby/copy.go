package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// followers is how many namespaces catch up at once.
const followers = 8

// ErrNothingShipped means that a bucket is not a standby's, or not yet.
var ErrNothingShipped = errors.New("no hub has copied itself to this bucket yet: it must be the [hub.standby.bucket] of a running hub")

// OpenReplica opens a standby's own bucket as the replica of the hub that copies to it now. It writes nothing.
func OpenReplica(ctx context.Context, cfg config.Hub, h host.Host) (r replica.Replica, err error) {
	if r.Stored, err = h.OpenBucket(ctx, cfg.Bucket); err != nil {
		return r, err
	}
	if _, err := pack.OwnerOf(ctx, r.Stored); errors.Is(err, storage.ErrNotExist) {
		return r, ErrNothingShipped
	} else if err != nil {
		return r, err
	}
	if r.Plain, err = hubbucket.Unlock(ctx, cfg.Encryption, r.Stored, h); err != nil {
		return r, err
	}
	r.Promotions, err = replica.CountPromotions(ctx, r.Stored)
	return r, err
}

// hubCopy is the state of all groups of a replica, laid out like a hub's data directory. It is not safe for concurrent use.
type hubCopy struct {
	cfg     config.Hub
	dir     disk.Dir
	now     func() time.Time
	replica replica.Replica
	memory  int64 // of the machine, or 0

	cache  *state.SharedCache // of all groups; nil before the first
	groups []*copiedGroup     // the system group, and then the namespaces that it lists
	pulses replica.Pulses
	scrubs int // so far; each begins with another group
}

type copiedGroup struct {
	replica.Follower
	stream    string
	at        string           // its directory
	namespace system.Namespace // zero for the system group

	damage *replica.Damage // that the last catchUp has met
	idle   bool            // the pulses have spared the last catchUp a listing
	scrub  scrubber
}

// catchUp takes damage for no failure, so that one stream does not keep the others from being promoted.
func (g *copiedGroup) catchUp(ctx context.Context, pulses *replica.Pulses, now time.Time, skipIdle bool) error {
	if g.idle = skipIdle && g.damage == nil && pulses.Confirm(&g.Follower, g.stream, now); g.idle {
		return nil
	}
	defer pulses.Confirm(&g.Follower, g.stream, now)
	err := g.CatchUp(ctx)
	if g.damage, _ = errors.AsType[*replica.Damage](err); g.damage == nil {
		return err
	}
	if g.Sealed() { // nothing can be missing
		g.damage = nil
	}
	return nil
}

func (g *copiedGroup) report() replica.GroupReport {
	r := replica.GroupReport{
		Namespace: g.namespace.Info.Name, AsOf: g.At().AsOf, LeftOut: g.At().LeftOut, Sealed: g.Sealed(), Sources: g.sources(),
		BadPacks: slices.Clone(g.scrub.bad), DamagedBase: g.DamagedBase(),
	}
	if g.damage != nil {
		r.Damage = fmt.Sprintf("the standby's copy of %s is damaged: %v", cmp.Or(r.Namespace, "the hub's settings"), g.damage)
		r.DamagedBase = g.damage.Base
	}
	return r
}

// sources returns the buckets of a namespace's imports that are not migrated.
func (g *copiedGroup) sources() (all []string) {
	if g.stream == replica.System || g.State() == nil {
		return nil
	}
	v, done := g.State().View()
	defer done()
	for i := range namespace.Imports(v) {
		if bucket := storage.SourceLocation(i.Bucket, "").String(); !hubbucket.IsMigrated(&i) && !slices.Contains(all, bucket) {
			all = append(all, bucket)
		}
	}
	return all
}

// group returns the group of a stream, which is new unless the copy has it.
func (c *hubCopy) group(stream, at string, apply replica.ApplyFunc) (*copiedGroup, error) {
	if i := slices.IndexFunc(c.groups, func(g *copiedGroup) bool { return g.stream == stream }); i >= 0 {
		return c.groups[i], nil
	}
	dir, err := datadir.Sub(c.dir, at)
	if err != nil {
		return nil, err
	}
	shares := budget.Divide(c.memory)
	if c.cache == nil {
		c.cache = state.NewSharedCache(shares.State)
	}
	g := &copiedGroup{stream: stream, at: at}
	g.Follower = replica.Follower{
		Stream: c.replica.Stream(stream), Dir: dir, Speaks: c.cfg.Versions(),
		Config: state.Config{
			Apply: replica.Sealable(apply), Cache: c.cfg.StateCache.Bytes, Shared: c.cache, MemTable: uint64(shares.MemTable),
		},
	}
	c.groups = append(c.groups, g)
	return g, nil
}

// catchUp applies all that was shipped before the call.
func (c *hubCopy) catchUp(ctx context.Context) error { return c.follow(ctx, false) }

// follow is catchUp. With skipIdle, it can miss what was shipped since the last pulses.
func (c *hubCopy) follow(ctx context.Context, skipIdle bool) error {
	sys, err := c.group(replica.System, "system", system.Apply)
	if err != nil {
		return err
	}
	now := c.now()
	if err := c.pulses.Refresh(ctx, c.replica, now); err != nil {
		return err
	}
	if err := sys.catchUp(ctx, &c.pulses, now, skipIdle); err != nil {
		return err
	}
	skipIdle = skipIdle && !sys.Sealed() // clients wait for the rest of a planned switch
	if sys.State() == nil && sys.damage != nil {
		return sys.damage
	}
	if sys.State() == nil {
		return ErrNothingShipped
	}
	v, done := sys.State().View()
	listed := slices.Collect(system.Namespaces(v))
	done()
	if err := c.keepOnly(listed); err != nil {
		return err
	}
	var work errgroup.Group
	work.SetLimit(followers)
	for _, n := range listed {
		g, err := c.group(hubbucket.PackPrefix(n.Info), path.Join("namespaces", n.LocalName()), datadir.ApplyNamespace)
		if err != nil {
			return errors.Join(err, work.Wait())
		}
		g.namespace = n
		work.Go(func() error {
			if err := g.catchUp(ctx, &c.pulses, now, skipIdle); err != nil {
				return fmt.Errorf("namespace %s: %w", n.Info.Name, err)
			}
			return nil
		})
	}
	return work.Wait()
}

// keepOnly deletes the state of all other namespaces.
func (c *hubCopy) keepOnly(listed []system.Namespace) error {
	var errs []error
	c.groups = slices.DeleteFunc(c.groups, func(g *copiedGroup) bool {
		same := func(n system.Namespace) bool { return n.Info.ID == g.namespace.Info.ID }
		if g.stream == replica.System || slices.ContainsFunc(listed, same) {
			return false
		}
		errs = append(errs, g.Close())
		return true
	})
	all, err := c.dir.Dir("namespaces")
	if err != nil {
		return err
	}
	entries, err := all.List()
	for _, e := range entries {
		if !slices.ContainsFunc(listed, func(n system.Namespace) bool { return n.LocalName() == e.Name }) {
			errs = append(errs, all.RemoveAll(e.Name))
		}
	}
	return errors.Join(append(errs, err)...)
}

// sealed reports whether the hub has handed over all that the standby may have. It is for after a catchUp.
func (c *hubCopy) sealed() bool {
	return !slices.ContainsFunc(c.groups, func(g *copiedGroup) bool { return !g.Sealed() && g.At().LeftOut == "" })
}

// idle reports whether the last follow has had nothing to do, and no scrub since.
func (c *hubCopy) idle() bool {
	return !slices.ContainsFunc(c.groups, func(g *copiedGroup) bool { return !g.idle })
}

func (c *hubCopy) report() (all []replica.GroupReport) {
	for _, g := range c.groups {
		all = append(all, g.report())
	}
	return all
}

// close flushes and closes all state. catchUp opens it again.
func (c *hubCopy) close() error {
	var errs []error
	for _, g := range c.groups {
		errs = append(errs, g.Close())
	}
	c.groups = nil
	c.pulses = replica.Pulses{}
	return errors.Join(errs...)
}
