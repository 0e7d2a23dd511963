package hubnode

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/dirtotals"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/pack"
)

// served is a namespace that this node serves.
type served struct {
	info       namespace.Info
	group      *group
	packs      *pack.Store
	engine     *hub.Namespace
	collector  *maintenance.Collector
	totals     *dirtotals.Counter
	runs       []run      // only in a hub of one node
	newHistory sync.Mutex // serializes the responses to a rollback
	localName  string     // of its directory and group
	tenant     string
	allotting  sync.Mutex // serializes changes of the root's quota, if there is a tenant

	ctx  context.Context // ends when the namespace is removed or the hub closes
	stop context.CancelCauseFunc
	done sync.WaitGroup // of its goroutines

	pathSearches pathSearches

	checkpointing sync.Mutex // held while a backup uses the state's files; guards removed
	removed       bool
}

// CreateNamespace creates an empty namespace and serves it.
func (h *Hub) CreateNamespace(ctx context.Context, name string) error {
	return h.opener.create(ctx, system.Namespace{Info: namespace.Info{Name: name}}, chunk.Default())
}

// namespaceOpener starts and stops namespaces, so that the servedSet follows the system group. At most one namespace of a
// name runs at a time, and a removed one is never started again.
type namespaceOpener struct {
	*env
	life       *lifetime
	bucket     *hubBucket
	cache      *bucketCache
	sources    *importSources
	system     *systemGroup
	cluster    *membership
	namespaces *servedSet
	restores   *restoreLog
	residency  *residencyGuard
	audit      *accessAudit
	allotter   *allotter

	mu           sync.Mutex    // held while a namespace starts or stops
	removalsSeen atomic.Uint64 // the number of removed namespaces that dropRemoved has dealt with
}

// create creates a namespace of which n has the name, the tenant and the allotment.
func (o *namespaceOpener) create(ctx context.Context, n system.Namespace, p chunk.Params) error {
	const op = "create namespace"
	name, seed := n.Info.Name, o.deps.RandomBytes("namespace", 80)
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
		v, done, err := o.system.view(ctx)
		if err != nil {
			return err
		}
		if c, err = confined(ctx, v, op, c); err == nil {
			err = o.allotter.firstAllotment(v, op, &n)
		}
		if done(); err != nil {
			return err
		}
	}
	if _, err := o.system.change(ctx, op, c); err != nil {
		return err
	}
	if err := o.serveAll(ctx); err != nil {
		return err
	}
	s, err := o.namespaces.get(name)
	if err != nil {
		return err
	}
	if err := s.initRoot(ctx, o.now()); err != nil || n.Bytes == 0 {
		return err
	}
	return o.allotter.await(ctx, s)
}

// serveAll serves every namespace that the system group lists, and no other.
func (o *namespaceOpener) serveAll(ctx context.Context) error {
	if err := o.dropRemoved(); err != nil {
		return fmt.Errorf("stop a removed namespace: %w", err)
	}
	v, done := o.system.state.View()
	all := slices.Collect(system.Namespaces(v))
	done()
	for _, n := range all {
		if err := o.serve(ctx, n); err != nil {
			return fmt.Errorf("namespace %s: %w", n.Info.Name, err)
		}
	}
	return nil
}

// serve starts a namespace's group, pack store, engine and collector, unless they already run.
func (o *namespaceOpener) serve(ctx context.Context, n system.Namespace) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	info := n.Info
	if old, err := o.namespaces.get(info.Name); err == nil {
		if old.localName == n.LocalName() {
			return nil
		}
		return &fabric.Error{Op: "serve", Code: fabric.Unavailable, Err: errors.New("an earlier namespace of that name is being removed")}
	}
	v, done := o.system.state.View()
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
	s := &served{info: info, localName: n.LocalName(), tenant: n.Tenant, totals: dirtotals.NewCounter()}
	if s.group, err = o.cluster.openGroup(dir, "ns-"+s.localName, o.cluster.initialVoters(n.First), applyNamespace); err != nil {
		return err
	}
	if o.cluster.peers == nil {
		if err := s.initRoot(ctx, o.now()); err != nil {
			return errors.Join(err, s.group.close())
		}
		if s.runs, err = beginRun(dir, run{randomID(o.deps.Host, "run"), s.group.state.Applied()}); err != nil {
			return errors.Join(err, s.group.close())
		}
	}
	hasher := chunk.New(info.DigestKey)
	s.packs = pack.New(pack.Config{
		Namespace: packPrefix(info), Incarnation: hex.EncodeToString(o.deps.RandomBytes("incarnation", 8)),
		Writers: packWriters(o.cfg.Link),
	}, pack.Deps{
		Bucket: o.bucket.plain, Index: hub.NewIndex(s.group.log.Anywhere(), s.group.state, o.deps.Now),
		Hasher: hasher, Wall: o.deps.Now, Rand: o.deps.Rand("packs"), Cache: o.cache.storeOf(info.Name), NewestForm: o.system.newestForm,
	})
	s.engine = hub.New(hub.Config{Rights: rights.Config{Lease: o.cfg.Lease.Duration}}, hub.Deps{
		Log: s.group.log, Anywhere: s.group.log.Anywhere(), State: s.group.state, Packs: packStore{s.packs},
		Source: o.sources.get, Hasher: hasher,
		Applied: func(c *namespace.Command, r *namespace.Result) { o.restores.recordSettings(info, c, r) },
		Applying: func(v kv.View, c *namespace.Command) func(*namespace.Result) {
			return o.restores.watchLostNames(info, v, c)
		},
		Boot: o.deps.Boot, Wall: o.deps.Wall, Rand: o.deps.Rand("sessions"), Slog: o.slog.With("namespace", info.Name),
	})
	s.ctx, s.stop = context.WithCancelCause(o.life.ctx)
	if err := o.startCollector(s, dir); err != nil {
		s.stop(err)
		s.group.close()
		return err
	}
	s.done.Go(func() { s.packs.Run(s.ctx) })
	s.done.Go(func() { s.engine.Run(s.ctx) })
	enforcer := &grantEnforcer{env: o.env, system: o.system, residency: o.residency, n: s}
	s.done.Go(func() { enforcer.run(s.ctx) })
	if s.tenant != "" {
		s.done.Go(func() { o.allotter.keep(s.ctx, s) })
	}
	s.done.Go(func() { o.audit.expire(s) })
	s.done.Go(func() { s.totals.Run(s.ctx, s.group.state) })
	o.life.done.Go(s.done.Wait)
	o.namespaces.add(s)
	return nil
}

// packWriters returns how many packs a namespace writes at once.
func packWriters(link config.HubLink) int {
	writers := pack.Config{Writers: (link.Uploads + 1) / 2}.WithDefaults().Writers
	return max(writers, int(link.UploadMemory.Bytes/(128<<20)))
}

// initRoot creates the namespace's root directory. It is idempotent.
func (s *served) initRoot(ctx context.Context, now fabric.Time) error {
	init := namespace.Command{Wall: now, Ops: []namespace.Op{&namespace.Init{Info: s.info, Mode: 0o755}}}
	_, err := s.group.propose(ctx, namespace.AppendCommand(nil, &init)) // its result is Exist from the second time on
	return err
}

// hasRoot reports whether this node's replica has the root directory.
func (s *served) hasRoot() bool {
	v, done := s.group.state.View()
	defer done()
	_, ok := namespace.GetInfo(v)
	return ok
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

// proposeToAll commits an op in each namespace.
func (set *servedSet) proposeToAll(ctx context.Context, now fabric.Time, op namespace.Op) error {
	c := namespace.Command{Wall: now, Ops: []namespace.Op{op}}
	for _, s := range set.all() {
		if err := s.whileServed(ctx, func(ctx context.Context) error {
			_, err := s.group.propose(ctx, namespace.AppendCommand(nil, &c))
			return err
		}); err != nil && !errors.Is(err, errRemoved) {
			return err
		}
	}
	return nil
}

// directory resolves the path of a directory.
func (s *served) directory(path string) (fabric.Ino, error) {
	v, done := s.group.state.View()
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

// applyNamespace applies one command of a namespace's log.
func applyNamespace(v kv.View, index uint64, cmd []byte) []byte {
	c, err := namespace.DecodeCommand(cmd)
	if err != nil {
		return namespace.AppendResult(nil, &namespace.Result{Verdict: namespace.Refused, Index: index})
	}
	res := namespace.Apply(v, index, c)
	return namespace.AppendResult(nil, &res)
}

// packStore adapts pack.Store to hub.Packs.
type packStore struct{ *pack.Store }

// Put implements hub.Packs.
func (p packStore) Put(ctx context.Context, c storage.Class, owner fabric.SessionID, blobs []storage.Blob) error {
	return p.PutFor(ctx, c, pack.Owner(owner), blobs)
}

// Fetch implements hub.Packs.
func (p packStore) Fetch(ctx context.Context, c storage.Class, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return p.Store.Fetch(ctx, c, refs)
}

// Engine returns the engine of a namespace that this node serves.
func (h *Hub) Engine(name string) (*hub.Namespace, error) {
	s, err := h.namespaces.get(name)
	if err != nil {
		return nil, err
	}
	return s.engine, nil
}
