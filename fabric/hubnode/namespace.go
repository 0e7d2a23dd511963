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
	return h.createNamespace(ctx, system.Namespace{Info: namespace.Info{Name: name}}, chunk.Default())
}

// createNamespace creates a namespace of which n has the name, the tenant and the allotment.
func (h *Hub) createNamespace(ctx context.Context, n system.Namespace, p chunk.Params) error {
	const op = "create namespace"
	name, seed := n.Info.Name, h.deps.RandomBytes("namespace", 80)
	n.Info = namespace.Info{
		ID: binary.BigEndian.Uint64(seed[64:]) | 1, Name: name, History: binary.BigEndian.Uint64(seed[72:]) | 1,
		DigestKey: [32]byte(seed[:32]), HandleKey: [32]byte(seed[32:64]),
		Chunking: namespace.Chunking{Algorithm: p.Algorithm, Min: p.Min, Mean: p.Mean, Max: p.Max},
	}
	if h.peers != nil {
		n.First, _, _ = h.members()
	}
	c := system.Command{CreateNamespace: &n}
	if n.Tenant != "" {
		v, done, err := h.view(ctx)
		if err != nil {
			return err
		}
		if c, err = confined(ctx, v, op, c); err == nil {
			err = h.firstAllotment(v, op, &n)
		}
		if done(); err != nil {
			return err
		}
	}
	if _, err := h.change(ctx, op, c); err != nil {
		return err
	}
	if err := h.serveAll(ctx); err != nil {
		return err
	}
	s, err := h.namespace(name)
	if err != nil {
		return err
	}
	if err := s.initRoot(ctx, h.now()); err != nil || n.Bytes == 0 {
		return err
	}
	return h.awaitAllotment(ctx, s)
}

// serveAll serves every namespace that the system group lists, and no other.
func (h *Hub) serveAll(ctx context.Context) error {
	if err := h.dropRemoved(); err != nil {
		return fmt.Errorf("stop a removed namespace: %w", err)
	}
	v, done := h.system.state.View()
	all := slices.Collect(system.Namespaces(v))
	done()
	for _, n := range all {
		if err := h.serve(ctx, n); err != nil {
			return fmt.Errorf("namespace %s: %w", n.Info.Name, err)
		}
	}
	return nil
}

// serve starts a namespace's group, pack store, engine and collector, unless they already run.
func (h *Hub) serve(ctx context.Context, n system.Namespace) error {
	h.opening.Lock()
	defer h.opening.Unlock()
	info := n.Info
	if old, err := h.namespace(info.Name); err == nil {
		if old.localName == n.LocalName() {
			return nil
		}
		return &fabric.Error{Op: "serve", Code: fabric.Unavailable, Err: errors.New("an earlier namespace of that name is being removed")}
	}
	v, done := h.system.state.View()
	removed := system.WasRemoved(v, n.LocalName()) // since the caller read n
	h.useTenantKey(v, &n)
	if done(); removed {
		return nil
	}
	all, err := h.dir.Dir("namespaces")
	if err != nil {
		return err
	}
	dir, err := all.Dir(n.LocalName())
	if err != nil {
		return err
	}
	s := &served{info: info, localName: n.LocalName(), tenant: n.Tenant, totals: dirtotals.NewCounter()}
	if s.group, err = h.openGroup(dir, "ns-"+s.localName, h.initialVoters(n.First), applyNamespace); err != nil {
		return err
	}
	if h.peers == nil {
		if err := s.initRoot(ctx, h.now()); err != nil {
			return errors.Join(err, s.group.close())
		}
		if s.runs, err = beginRun(dir, run{randomID(h.deps.Host, "run"), s.group.state.Applied()}); err != nil {
			return errors.Join(err, s.group.close())
		}
	}
	hasher := chunk.New(info.DigestKey)
	s.packs = pack.New(pack.Config{
		Namespace: packPrefix(info), Incarnation: hex.EncodeToString(h.deps.RandomBytes("incarnation", 8)),
		Writers: packWriters(h.cfg.Link),
	}, pack.Deps{
		Bucket: h.bucket, Index: hub.NewIndex(s.group.log.Anywhere(), s.group.state, h.deps.Now),
		Hasher: hasher, Wall: h.deps.Now, Rand: h.deps.Rand("packs"), Cache: h.cacheOf(info.Name), NewestForm: h.newestForm,
	})
	s.engine = hub.New(hub.Config{Rights: rights.Config{Lease: h.cfg.Lease.Duration}}, hub.Deps{
		Log: s.group.log, Anywhere: s.group.log.Anywhere(), State: s.group.state, Packs: packStore{s.packs},
		Source: h.source, Hasher: hasher, Applied: func(c *namespace.Command, r *namespace.Result) { h.recordSettings(info, c, r) },
		Applying: func(v kv.View, c *namespace.Command) func(*namespace.Result) { return h.watchLostNames(info, v, c) },
		Boot:     h.deps.Boot, Wall: h.deps.Wall, Rand: h.deps.Rand("sessions"), Slog: h.slog.With("namespace", info.Name),
	})
	s.ctx, s.stop = context.WithCancelCause(h.ctx)
	if err := h.startCollector(s, dir); err != nil {
		s.stop(err)
		s.group.close()
		return err
	}
	s.done.Go(func() { s.packs.Run(s.ctx) })
	s.done.Go(func() { s.engine.Run(s.ctx) })
	s.done.Go(func() { (&grantEnforcer{h: h, n: s}).run(s.ctx) })
	if s.tenant != "" {
		s.done.Go(func() { h.keepAllotment(s.ctx, s) })
	}
	s.done.Go(func() { h.expireAccesses(s) })
	s.done.Go(func() { s.totals.Run(s.ctx, s.group.state) })
	h.done.Go(s.done.Wait)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.served[info.Name] = s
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

// namespace returns a served namespace, or NotExist.
func (h *Hub) namespace(name string) (*served, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s := h.served[name]; s != nil {
		return s, nil
	}
	return nil, &fabric.Error{Op: "namespace " + name, Code: fabric.NotExist}
}

// allServed returns the served namespaces, sorted by name.
func (h *Hub) allServed() []*served {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.SortedFunc(maps.Values(h.served), func(a, b *served) int { return cmp.Compare(a.info.Name, b.info.Name) })
}

// proposeToAll commits an op in each namespace.
func (h *Hub) proposeToAll(ctx context.Context, op namespace.Op) error {
	c := namespace.Command{Wall: h.now(), Ops: []namespace.Op{op}}
	for _, s := range h.allServed() {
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
	s, err := h.namespace(name)
	if err != nil {
		return nil, err
	}
	return s.engine, nil
}
