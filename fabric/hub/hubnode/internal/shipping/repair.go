package shipping

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// hopelessTime is how long a pack that is damaged in both buckets is not read again.
const hopelessTime = time.Hour

// hopelessPacks are damaged in both buckets.
type hopelessPacks struct {
	mu    sync.Mutex
	keys  map[string]bool
	since fabric.Instant
}

func (h *hopelessPacks) has(key string, now fabric.Instant) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if now.Sub(h.since) >= hopelessTime {
		h.keys = nil
	}
	return h.keys[key]
}

func (h *hopelessPacks) add(key string, now fabric.Instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.keys == nil {
		h.keys = map[string]bool{}
		h.since = now
	}
	h.keys[key] = true
}

// Recover restores lost blobs from the standby's bucket: with their whole packs if those are intact there, and else singly.
func (sh *Service) Recover(ctx context.Context, g *serving.Namespace, refs []storage.Ref) {
	if !sh.cfg.Standby.Enabled() || sh.standby.failures.Load() > 1 {
		return
	}
	keys := map[string]bool{}
	v, done := g.State.View()
	for _, ref := range refs {
		if l, ok := namespace.Locate(v, ref); ok && l.Gone {
			keys[l.Key] = true
		}
	}
	done()
	err := sh.repair(ctx, g.Group, slices.Sorted(maps.Keys(keys)))
	if err == nil {
		err = sh.salvage(ctx, g, refs)
	}
	if err != nil && ctx.Err() == nil {
		sh.slog.Warn("cannot repair packs from the standby's bucket", "namespace", g.Namespace, "err", err)
	}
}

// salvage stores those lost blobs again that are intact in the standby's damaged copies of their packs.
func (sh *Service) salvage(ctx context.Context, g *serving.Namespace, refs []storage.Ref) error {
	byPack := map[string]map[storage.Ref]namespace.Location{}
	v, done := g.State.View()
	info, _ := namespace.GetInfo(v)
	for _, ref := range refs {
		if l, ok := namespace.Locate(v, ref); ok && l.Gone && sh.hopeless.has(l.Key, sh.deps.Boot()) {
			if byPack[l.Key] == nil {
				byPack[l.Key] = map[storage.Ref]namespace.Location{}
			}
			byPack[l.Key][ref] = l
		}
	}
	done()
	for _, key := range slices.Sorted(maps.Keys(byPack)) {
		r, err := sh.standby.attach(ctx)
		if err != nil {
			return err
		}
		blobs, err := hubbucket.IntactBlobs(ctx, r.Plain, info, byPack[key])
		if err == nil && len(blobs) > 0 {
			err = g.Packs.PutFor(ctx, storage.Scrub, pack.Owner{}, blobs)
		}
		if err != nil {
			return fmt.Errorf("salvage pack %s: %w", key, err)
		}
	}
	return nil
}

// reported returns what the standby has last said of a group. A report that cannot be read asks for nothing.
func (sh *Service) reported(ctx context.Context, r replica.Replica, g *raftgroup.Group, maxAge time.Duration) replica.GroupReport {
	report, _ := sh.readReport(ctx, r, maxAge)
	for _, of := range report.Groups {
		if of.Namespace == g.Namespace {
			return of
		}
	}
	return replica.GroupReport{}
}

// repair verifies both copies of some packs, and replaces a damaged copy with an intact one. It ignores other keys.
func (sh *Service) repair(ctx context.Context, g *raftgroup.Group, keys []string) error {
	for _, key := range keys {
		if g.Namespace == "" || sh.Bars(g.Namespace) != "" {
			return nil
		}
		v, done := g.State.View()
		info, _ := namespace.GetInfo(v)
		p, _ := namespace.FindPack(v, key)
		done()
		if !hubbucket.InUse(p) || sh.hopeless.has(key, sh.deps.Boot()) {
			continue
		}
		whole, err := sh.repairPack(ctx, info, p)
		if whole && p.State == namespace.PackBad {
			op := &namespace.SetPacks{Packs: []uint64{p.Number}, State: namespace.PackWhole}
			c := namespace.Command{Wall: fabric.Time(sh.deps.Now().UnixNano()), Ops: []namespace.Op{op}}
			_, err = g.Propose(ctx, namespace.AppendCommand(nil, &c))
		}
		if err != nil {
			return fmt.Errorf("repair pack %s: %w", key, err)
		}
	}
	return nil
}

// repairPack reports whether both copies are intact in the end.
func (sh *Service) repairPack(ctx context.Context, info namespace.Info, p namespace.Pack) (whole bool, _ error) {
	r, err := sh.standby.attach(ctx)
	if err != nil {
		return false, err
	}
	ours, err := hubbucket.IsIntact(ctx, sh.node.Bucket.Plain, info, p)
	if err != nil {
		return false, err
	}
	theirs, err := hubbucket.IsIntact(ctx, r.Plain, info, p)
	switch {
	case err != nil:
		return false, err
	case ours && theirs:
		return true, nil
	case !ours && !theirs:
		sh.hopeless.add(p.Key, sh.deps.Boot())
		sh.slog.Error("a pack is missing or damaged in both buckets", "pack", p.Key)
		return false, nil
	}
	if err := r.Next().Check(ctx); err != nil { // a hub that was replaced deletes nothing
		return false, err
	}
	from, to, which := sh.node.Bucket.Stored, r.Stored, "standby"
	if theirs {
		from, to, which = to, from, "hub"
	}
	if err := replace(ctx, from, to, p.Key); err != nil {
		return false, err
	}
	sh.slog.Warn("repaired a missing or damaged pack from the other bucket", "pack", p.Key, "bucket", which)
	return true, nil
}

// replace copies an object as it is stored, over a damaged one.
func replace(ctx context.Context, from, to storage.Bucket, key string) error {
	size, err := from.Size(ctx, key)
	if err != nil {
		return err
	}
	body := make([]byte, size)
	if err := from.Get(ctx, key, 0, body); err != nil {
		return err
	}
	if err := to.Put(ctx, key, body); !errors.Is(err, storage.ErrExist) { // so nothing is deleted from a bucket that refuses writes
		return err
	}
	if err := to.Delete(ctx, key); err != nil {
		return err
	}
	return to.Put(ctx, key, body)
}
