package node

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/consensus"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// Hub is a hub node: the system group, and a group with its engine per namespace.
type Hub struct {
	cfg    config.Hub
	dir    disk.Dir
	unlock func() error
	stored *counted       // the bucket as the store has it
	bucket storage.Bucket // its plain text
	tenure *tenure
	cache  *diskCache // of the bucket; nil if switched off
	slog   *slog.Logger
	who    standing
	peers  *peers // nil: the hub has one node
	system *group
	ca     *identity.CA
	home   *home

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	done   sync.WaitGroup
	failed chan error // why it cannot go on; room for one

	sources sync.Map // name of a bucket -> storage.Source

	opening sync.Mutex // one namespace at a time begins to be served
	mu      sync.Mutex // guards served
	served  map[string]*served
}

// served is one namespace at work.
type served struct {
	info      namespace.Info
	group     *group
	packs     *pack.Store
	engine    *hub.Namespace
	garbage   *hub.Collector
	runs      []run      // of a hub with one node
	rewinding sync.Mutex // one new history at a time
}

// OpenHub opens a hub node's data and starts its groups. Close ends it. A hub with one node serves its
// namespaces on return; with more, what the others must agree to comes later.
func OpenHub(ctx context.Context, cfg config.Hub, log *slog.Logger) (*Hub, error) {
	h := &Hub{cfg: cfg, slog: log, served: map[string]*served{}, failed: make(chan error, 1)}
	var err error
	if h.dir, h.unlock, err = claim(cfg.Data, log); err != nil {
		return nil, fmt.Errorf("hub: %w", err)
	}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	if err := h.open(ctx); err != nil {
		h.Close()
		return nil, fmt.Errorf("hub: %w", err)
	}
	return h, nil
}

func (h *Hub) open(ctx context.Context) error {
	var err error
	if err := h.openCache(); err != nil { // first, because it makes room on a full disk
		return err
	}
	if h.who, err = standingOf(h.dir, h.cfg.Name); err != nil {
		return err
	}
	if err := h.ownBucket(ctx); err != nil {
		return err
	}
	caDir, err := h.dir.Dir("ca")
	if err != nil {
		return err
	}
	if h.ca, err = identity.OpenCA(caDir, h.cfg.Domain); err != nil {
		return err
	}
	h.run("use the bucket", h.watchBucket)
	h.home = newHome(h)
	if h.cfg.Cluster != "" {
		if h.peers, err = openPeers(h.ca, &h.cfg); err != nil {
			return err
		}
		h.done.Go(func() { h.peers.mux.Run(h.ctx) })
	}
	dir, err := h.dir.Dir("system")
	if err != nil {
		return err
	}
	if h.system, err = h.openGroup(dir, "system", h.first(nil), system.Apply); err != nil {
		return err
	}
	if h.peers != nil {
		return nil // tend does the rest
	}
	if err := h.system.sync(ctx); err != nil {
		return err
	}
	if err := h.fits(ctx, h.cfg.Name, h.cfg.Versions()); err != nil {
		return err
	}
	return h.serveAll(ctx)
}

// first are the members that begin a group, as this node may do: those that were agreed on if it is
// one of them, or itself alone where it began the hub.
func (h *Hub) first(agreed []system.Member) (first []consensus.Voter) {
	if len(agreed) == 0 && !h.who.Joined {
		addr := consensus.Alone().Addr().String()
		if h.peers != nil {
			addr = h.peers.addr
		}
		return []consensus.Voter{{ID: h.who.ID, Addr: addr}}
	}
	mine := false
	for _, m := range agreed {
		mine = mine || m.ID == h.who.ID
		first = append(first, voter(m))
	}
	if !mine {
		return nil
	}
	return first
}

// serveAll serves the namespaces that the system group knows of.
func (h *Hub) serveAll(ctx context.Context) error {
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

// clusterID is the name under which this hub owns its bucket's prefix, made at the first start.
func (h *Hub) clusterID() (string, error) {
	p, err := readFile(h.dir, "cluster")
	if err != nil || len(p) > 0 {
		return string(p), err
	}
	var id [16]byte
	rand.Read(id[:])
	p = []byte(hex.EncodeToString(id[:]))
	return string(p), writeFile(h.dir, "cluster", p)
}

// fatal ends the process: what the log says happened could not be written (A28).
func (h *Hub) fatal(err error) {
	h.slog.Error("the hub cannot go on", "err", err)
	panic(err)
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

// packs gives hub.Packs its form.
type packs struct{ *pack.Store }

// Put implements hub.Packs.
func (p packs) Put(ctx context.Context, c storage.Class, owner fabric.SessionID, blobs []storage.Blob) error {
	return p.PutFor(ctx, c, pack.Owner(owner), blobs)
}

// Fetch implements hub.Packs.
func (p packs) Fetch(ctx context.Context, c storage.Class, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return p.Store.Fetch(ctx, c, refs)
}

// serve starts a namespace, unless it is served already: its group, its packs, its engine.
func (h *Hub) serve(ctx context.Context, n system.Namespace) error {
	h.opening.Lock()
	defer h.opening.Unlock()
	info := n.Info
	if _, err := h.namespace(info.Name); err == nil {
		return nil
	}
	all, err := h.dir.Dir("namespaces")
	if err != nil {
		return err
	}
	dir, err := all.Dir(info.Name)
	if err != nil {
		return err
	}
	s := &served{info: info}
	if s.group, err = h.openGroup(dir, "ns-"+info.Name, h.first(n.First), applyNamespace); err != nil {
		return err
	}
	if h.peers == nil {
		if err := s.begin(ctx); err != nil {
			return errors.Join(err, s.group.close())
		}
		if s.runs, err = beginRun(dir, s.group.state.Applied()); err != nil {
			return errors.Join(err, s.group.close())
		}
	}
	var incarnation [8]byte
	rand.Read(incarnation[:])
	hasher := chunk.New(info.DigestKey)
	s.packs = pack.New(pack.Config{
		Namespace: packsOf(info), Incarnation: hex.EncodeToString(incarnation[:]),
	}, pack.Deps{
		Bucket: h.bucket, Index: hub.NewIndex(consensus.Anywhere{Log: s.group.log}, s.group.state, time.Now),
		Hasher: hasher, Wall: time.Now, Rand: rand.Reader, Cache: h.cacheOf(info.Name),
	})
	s.engine = hub.New(hub.Config{Rights: rights.Config{Lease: h.cfg.Lease.Duration}}, hub.Deps{
		Log: s.group.log, Anywhere: consensus.Anywhere{Log: s.group.log}, State: s.group.state, Packs: packs{s.packs},
		Source: h.source, Hasher: hasher,
		Boot: boot, Wall: wallClock, Rand: rand.Reader, Slog: h.slog.With("namespace", info.Name),
	})
	if err := h.collect(s, dir); err != nil {
		s.group.close()
		return err
	}
	h.done.Go(func() { s.packs.Run(h.ctx) })
	h.done.Go(func() { s.engine.Run(h.ctx) })
	h.done.Go(func() { (&warden{h: h, n: s}).run(h.ctx) })
	h.mu.Lock()
	defer h.mu.Unlock()
	h.served[info.Name] = s
	return nil
}

// begin makes the namespace's root, the first time.
func (s *served) begin(ctx context.Context) error {
	init := namespace.Command{Wall: wall(), Ops: []namespace.Op{&namespace.Init{Info: s.info, Mode: 0o755}}}
	_, err := s.group.propose(ctx, namespace.AppendCommand(nil, &init)) // Exist from the second time on
	return err
}

// begun says whether that was done, as far as this node knows.
func (s *served) begun() bool {
	v, done := s.group.state.View()
	defer done()
	_, ok := namespace.GetInfo(v)
	return ok
}

// groups lists the groups of this node by name.
func (h *Hub) groups() map[string]*group {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := map[string]*group{"system": h.system}
	for name, s := range h.served {
		all["ns-"+name] = s.group
	}
	return all
}

func wall() fabric.Time { return fabric.Time(time.Now().UnixNano()) }

// namespace gives a namespace at work, or NotExist.
func (h *Hub) namespace(name string) (*served, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s := h.served[name]; s != nil {
		return s, nil
	}
	return nil, &fabric.Error{Op: "namespace " + name, Code: fabric.NotExist}
}

// change proposes a command of the system group, once the hub works at the level that it needs.
// Those that can be said again are, when no answer came.
func (h *Hub) change(ctx context.Context, op string, c system.Command) (system.Result, error) {
	if err := h.raise(ctx, c.Needs()); err != nil {
		return system.Result{}, fmt.Errorf("%s: %w", op, err)
	}
	c.Wall = wall()
	p, err := h.system.propose(ctx, c.Encode())
	for fabric.CodeOf(err) == fabric.Unknown && c.RedeemToken == nil && ctx.Err() == nil {
		p, err = h.system.propose(ctx, c.Encode())
	}
	if err != nil {
		return system.Result{}, err
	}
	r, err := system.DecodeResult(p)
	if err == nil {
		err = r.Err(op)
	}
	return r, err
}

// CreateNamespace makes an empty namespace and serves it.
func (h *Hub) CreateNamespace(ctx context.Context, name string) error {
	var seed [80]byte
	rand.Read(seed[:])
	p := chunk.Default()
	info := namespace.Info{
		ID: binary.BigEndian.Uint64(seed[64:]) | 1, Name: name, History: binary.BigEndian.Uint64(seed[72:]) | 1,
		DigestKey: [32]byte(seed[:32]), HandleKey: [32]byte(seed[32:64]),
		Chunking: namespace.Chunking{Algorithm: p.Algorithm, Min: p.Min, Mean: p.Mean, Max: p.Max},
	}
	n := system.Namespace{Info: info}
	if h.peers != nil {
		n.First, _, _ = h.members()
	}
	if _, err := h.change(ctx, "create namespace", system.Command{CreateNamespace: &n}); err != nil {
		return err
	}
	if err := h.serve(ctx, n); err != nil {
		return err
	}
	s, err := h.namespace(name)
	if err != nil {
		return err
	}
	return s.begin(ctx)
}

// view reads the system group's state after all that was proposed before the call.
func (h *Hub) view(ctx context.Context) (kv.View, func(), error) {
	if err := h.system.sync(ctx); err != nil {
		return nil, nil, err
	}
	v, done := h.system.state.View()
	return v, done, nil
}

// Close stops all groups and gives the data folder back. It can be opened again at once.
func (h *Hub) Close() error {
	h.cancel()
	h.done.Wait()
	var mu sync.Mutex // guards errs
	var errs []error
	var closing sync.WaitGroup
	for _, g := range h.groups() { // at once: each gives leadership to another node first
		if g == nil {
			continue // it was never opened
		}
		closing.Go(func() {
			err := g.close()
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, err)
		})
	}
	closing.Wait()
	if h.home != nil {
		errs = append(errs, h.home.close())
	}
	return errors.Join(append(errs, h.cache.Close(), h.unlock())...)
}

// readFile reads a small file of a node's folder; empty if it is not there.
func readFile(dir disk.Dir, name string) ([]byte, error) {
	f, err := dir.Open(name, disk.Create)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	n, err := f.Size()
	if err != nil || n == 0 {
		return nil, err
	}
	p := make([]byte, min(n, 64<<10))
	_, err = f.ReadAt(p, 0)
	return p, err
}

// writeFile replaces a small file of a node's folder, durably.
func writeFile(dir disk.Dir, name string, p []byte) error {
	tmp := name + ".new"
	if _, err := dir.Stat(tmp); err == nil {
		if err := dir.Remove(tmp); err != nil {
			return err
		}
	}
	f, err := dir.Open(tmp, disk.CreateNew)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(p, 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return errors.Join(dir.Rename(tmp, name), dir.Sync())
}
