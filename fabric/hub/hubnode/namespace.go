package hubnode

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/allotment"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/backups"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/imports"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/residency"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/restore"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/shipping"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// CreateNamespace creates an empty namespace and serves it.
func (h *Hub) CreateNamespace(ctx context.Context, name string) error {
	return h.opener.create(ctx, system.Namespace{Info: namespace.Info{Name: name}}, chunk.Default())
}

// namespaceOpener starts and stops namespaces, so that the serving.Set follows the system group. At most one namespace of a
// name runs at a time, and a removed one is never started again.
type namespaceOpener struct {
	*env
	life       *lifetime
	bucket     *hubBucket
	cache      *bucketCache
	sources    *imports.Sources
	system     *systemgroup.Group
	cluster    *membership
	namespaces *serving.Set
	restores   *restore.Log
	residency  *residency.Guard
	audit      *accessAudit
	allotter   *allotment.Allotter
	shipping   *shipping.Service
	rollback   *backups.Guard

	mu           sync.Mutex    // held while a namespace starts or stops
	cataloguing  chan struct{} // full while a catalogue is written
	removalsSeen atomic.Uint64 // the number of removed namespaces that dropRemoved has dealt with
}

// create creates a namespace of which n has the name, the tenant and the allotment.
func (o *namespaceOpener) create(ctx context.Context, n system.Namespace, p chunk.Params) error {
	const op = "create namespace"
	name := n.Info.Name
	seed := o.deps.RandomBytes("namespace", 80)
	n.Info = namespace.Info{
		ID: binary.BigEndian.Uint64(seed[64:]) | 1, Name: name, History: binary.BigEndian.Uint64(seed[72:]) | 1,
		DigestKey: [32]byte(seed[:32]), HandleKey: [32]byte(seed[32:64]),
		Chunking: namespace.Chunking{Algorithm: p.Algorithm, Min: p.Min, Mean: p.Mean, Max: p.Max},
	}
	if o.cluster.peers != nil {
		n.First, _, _ = o.cluster.members()
	}
	c := system.Command{CreateNamespace: &n}
	if n.Tenant != "" {
		v, done, err := o.system.Synced(ctx)
		if err != nil {
			return err
		}
		if c, err = adminop.Confined(ctx, v, op, c); err == nil {
			err = o.allotter.First(v, op, &n)
		}
		if done(); err != nil {
			return err
		}
	}
	if _, err := o.system.Change(ctx, op, c); err != nil {
		return err
	}
	serveErr := o.serveAll(ctx) // which may be about another namespace
	s, err := o.namespaces.Get(name)
	if err != nil {
		return cmp.Or(serveErr, err)
	}
	if err := s.InitRoot(ctx, o.now()); err != nil || n.Bytes == 0 {
		return err
	}
	return o.allotter.Await(ctx, s)
}

// serveAll serves every namespace that the system group lists, and no other. One that fails does not hold back the rest.
// It first raises a hub that an earlier release has stored, because no namespace runs below the floor of cluster versions.
func (o *namespaceOpener) serveAll(ctx context.Context) error {
	if err := o.system.EnsureVersion(ctx); err != nil {
		return err
	}
	if err := o.dropRemoved(); err != nil {
		return fmt.Errorf("stop a removed namespace: %w", err)
	}
	v, done := o.system.State.View()
	all := slices.Collect(system.Namespaces(v))
	done()
	o.system.MarkFor(o.system.ClusterVersion()) // it may have come with a snapshot, a restore or a promotion
	var errs []error
	for _, n := range all {
		if err := o.serve(ctx, n); err != nil {
			errs = append(errs, fmt.Errorf("namespace %s: %w", n.Info.Name, err))
		}
	}
	return errors.Join(errs...)
}

// serve starts a namespace's group, pack store, engine and collector, unless they already run.
func (o *namespaceOpener) serve(ctx context.Context, n system.Namespace) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	info := n.Info
	if old, err := o.namespaces.Get(info.Name); err == nil {
		if old.LocalName == n.LocalName() {
			return nil
		}
		return &fabric.Error{Op: "serve", Code: fabric.Unavailable, Err: errors.New("an earlier namespace of that name is being removed")}
	}
	v, done := o.system.State.View()
	removed := system.WasRemoved(v, n.LocalName()) // since the caller read n
	o.bucket.useTenantKey(v, &n)
	if done(); removed {
		return nil
	}
	all, err := o.dir.Dir("namespaces")
	if err != nil {
		return err
	}
	dir, err := all.Dir(n.LocalName())
	if err != nil {
		return err
	}
	s := serving.NewNamespace(o.system, &n)
	if s.Group, err = o.cluster.openGroup(dir, "ns-"+s.LocalName, o.cluster.initialVoters(n.First), datadir.ApplyNamespace); err != nil {
		return err
	}
	s.Names = raftgroup.Names{Namespace: info.Name, Stream: hubbucket.PackPrefix(info), Dir: path.Join("namespaces", s.LocalName)}
	if o.cluster.peers == nil {
		if err := s.InitRoot(ctx, o.now()); err != nil {
			return errors.Join(err, s.Close())
		}
		this := serving.Start{ID: datadir.RandomID(o.deps.Host, "run"), First: s.State.Applied()}
		if s.Starts, err = serving.RecordStart(dir, this); err != nil {
			return errors.Join(err, s.Close())
		}
	}
	hasher := chunk.New(info.DigestKey)
	log := o.shipping.Fence.Guard(s.Log, s.State)
	anywhere := o.shipping.Fence.Guard(s.Log.Anywhere(), s.State)
	s.Packs = pack.New(pack.Config{
		Namespace: hubbucket.PackPrefix(info), Incarnation: hex.EncodeToString(o.deps.RandomBytes("incarnation", 8)),
		Writers: packWriters(o.cfg.Link, o.deps.Memory), Readers: packReaders(o.deps.Memory),
		Preload: o.cfg.DiskCache().Size.Bytes / 2,
	}, pack.Deps{
		Bucket: o.bucket.Plain, Index: hub.NewIndex(anywhere, s.State, o.deps.Now), Memory: o.packMemory,
		Hasher: hasher, Wall: o.deps.Now, Rand: o.deps.Rand("packs"), Cache: o.cache.storeOf(info.Name),
	})
	s.Engine = hub.New(hub.Config{Rights: rights.Config{Lease: o.cfg.Lease.Duration}}, hub.Deps{
		Log: log, Anywhere: anywhere, State: s.State, Packs: s.Packs,
		Source: o.sources.Get, Hasher: hasher, Space: o.space.Space, Cache: o.cache.storeOf(info.Name),
		ClusterVersion: o.system.ClusterVersion, Starts: startStore{dir},
		Applied: func(c *namespace.Command, r *namespace.Result) { o.restores.RecordSettings(info, c, r) },
		Applying: func(v kv.View, c *namespace.Command) func(*namespace.Result) {
			return o.restores.WatchLostNames(info, v, c)
		},
		Boot: o.deps.Boot, Wall: o.deps.Wall, Rand: o.deps.Rand("sessions"), Slog: o.slog.With("namespace", info.Name),
	})
	s.Ctx, s.Stop = context.WithCancelCause(o.life.ctx)
	if err := o.startJobs(s, log, dir); err != nil {
		s.Stop(err)
		s.Close()
		return err
	}
	s.Done.Go(func() { s.Packs.Run(s.Ctx) })
	s.Done.Go(func() { s.Engine.Run(s.Ctx) })
	s.Done.Go(func() { s.Totals.Run(s.Ctx, s.State) })
	o.startExporter(s, dir)
	s.Done.Go(func() { o.shipping.Run(s.Ctx, s.Group) })
	o.life.done.Go(s.Done.Wait)
	o.namespaces.Add(s)
	return nil
}

// startStore keeps the start lists in a namespace's directory.
type startStore struct{ dir disk.Dir }

const startsFile = "start-lists"

func (s startStore) Load() ([]byte, error) { return disk.ReadFile(s.dir, startsFile) }
func (s startStore) Save(p []byte) error   { return disk.WriteFile(s.dir, startsFile, p) }

// startJobs starts a namespace's background jobs. The garbage collector gets its scratch space in dir.
func (o *namespaceOpener) startJobs(s *serving.Namespace, log hub.Log, dir disk.Dir) error {
	marks, err := o.openScratch(dir)
	if err != nil {
		return err
	}
	cfg := maintenance.Config{Every: o.cfg.Collect.Duration, Orphan: o.cfg.Orphan.Duration, DrainAfter: o.cfg.Drain.Duration,
		ScrubEvery: o.cfg.Scrub.Duration, ScrubBytes: o.cfg.ScrubBudget.Bytes}
	s.Collector = maintenance.New(cfg, maintenance.Deps{
		Log: log, State: s.State, Packs: s.Packs, Bucket: o.bucket.Plain, Prefix: hubbucket.PackPrefix(s.Info),
		Hasher: chunk.New(s.Info.DigestKey), Marks: marks, Renewed: s.Engine.Heard, Boot: o.deps.Boot, Wall: o.deps.Now,
		Recover: func(ctx context.Context, refs []storage.Ref) {
			o.shipping.Recover(ctx, s, refs)
			s.Engine.Recover(ctx, refs)
		},
		Slog: o.slog.With("namespace", s.Info.Name),
	})
	s.Done.Go(func() {
		o.runJobs(s)
		s.Collector.Close()
		if err := marks.Close(); err != nil {
			o.slog.Warn("cannot close the garbage collector's scratch space", "err", err)
		}
	})
	return nil
}

func (o *namespaceOpener) openScratch(dir disk.Dir) (Scratch, error) {
	if o.deps.OpenScratch != nil {
		return o.deps.OpenScratch(), nil
	}
	return state.ReopenScratch(dir, "marks")
}

// dropRemoved stops the namespaces that were removed and deletes their directories, including those left from before
// this node started.
func (o *namespaceOpener) dropRemoved() error {
	v, done := o.system.State.View()
	defer done()
	count := system.GetRemovals(v).Count
	if count == o.removalsSeen.Load() {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	var errs []error
	for _, s := range o.namespaces.All() {
		if system.WasRemoved(v, s.LocalName) {
			errs = append(errs, o.stopServingLocked(s))
		}
	}
	all, err := o.dir.Dir("namespaces")
	if err != nil {
		return err
	}
	entries, err := all.List()
	for _, e := range entries {
		if system.WasRemoved(v, e.Name) {
			o.cache.purge(e.Name)
			errs = append(errs, all.RemoveAll(e.Name))
		}
	}
	if err = errors.Join(append(errs, err)...); err == nil {
		o.removalsSeen.Store(count)
	}
	return err
}

// stopServingLocked ends a namespace's sessions and closes its group. The caller holds o.mu.
func (o *namespaceOpener) stopServingLocked(s *serving.Namespace) error {
	name := s.Info.Name
	o.namespaces.Remove(name)
	s.Stop(serving.ErrRemoved)
	s.Done.Wait()
	err := s.Log.Close()
	err = errors.Join(err, s.RemoveState(), o.cache.closeStore(name))
	o.slog.Info("namespace removed", "namespace", name, "objects", hubbucket.PackPrefix(s.Info)+"/")
	return err
}
