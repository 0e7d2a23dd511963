// Package local joins real spokes to a real hub in one process, by pointer or over the wire, for
// tests of what clients may rely on. The hub's log and bucket are in memory; the
// spokes' caches and journals are on the disk.
package local

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/folder"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/pack"
	"github.com/spokefs/spokefs/storage/transfer"
)

// state is a namespace in memory, as the log applies it.
type state struct {
	mu   sync.Mutex // guards both
	kv   kv.Mem
	view *kv.Mem // a copy of kv; nil once that has changed
}

func (s *state) apply(index uint64, cmd []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, err := namespace.DecodeCommand(cmd)
	if err != nil {
		return namespace.AppendResult(nil, &namespace.Result{Verdict: namespace.Refused})
	}
	s.view = nil
	res := namespace.Apply(&s.kv, index, c)
	return namespace.AppendResult(nil, &res)
}

// View implements hub.State.
func (s *state) View() (kv.View, func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view == nil {
		s.view = s.kv.Clone()
	}
	return s.view, func() {}
}

// Bucket is a bucket in memory whose reads can be hindered.
type Bucket struct {
	mem.Bucket
	Away atomic.Bool // they fail
	Slow atomic.Bool // they take a minute: for a testing/synctest bubble
	// SlowPuts makes every upload take a minute.
	SlowPuts atomic.Bool
	// Latency is added to every request. Set it before the first.
	Latency time.Duration
	// Cloud says how long requests take beyond that. Change it only while there are none.
	Cloud Cloud
	// Stored, if set, is told the size of each object that is stored.
	Stored func(bytes int)

	gets, puts requestLog
	onDisk     storage.Bucket // see Hub.KeepPacksOnDisk
	putErr     atomic.Pointer[error]
}

// FailPuts makes every upload fail with err, until it is called with nil.
func (b *Bucket) FailPuts(err error) { b.putErr.Store(&err) }

func (b *Bucket) objects() storage.Bucket {
	if b.onDisk != nil {
		return b.onDisk
	}
	return &b.Bucket
}

// Put implements storage.Bucket.
func (b *Bucket) Put(ctx context.Context, key string, data []byte) error {
	if err := b.putErr.Load(); err != nil && *err != nil {
		return *err
	}
	if b.SlowPuts.Load() {
		time.Sleep(time.Minute)
	}
	time.Sleep(b.Latency)
	if err := b.puts.wait(ctx, b.Cloud, b.Cloud.Put, len(data)); err != nil {
		return err
	}
	if b.Stored != nil {
		b.Stored(len(data))
	}
	return b.objects().Put(ctx, key, data)
}

// Get implements storage.Bucket.
func (b *Bucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	if b.Away.Load() {
		return storage.ErrUnavailable
	}
	if b.Slow.Load() {
		time.Sleep(time.Minute)
	}
	time.Sleep(b.Latency)
	return b.gets.get(ctx, b.Cloud, p, func(from int, part []byte) error { return b.objects().Get(ctx, key, off+int64(from), part) })
}

// Hub is a hub with one namespace. It ends with the test, after the spokes, and is then checked.
type Hub struct {
	Source  mem.Source // is every bucket that is imported from
	Bucket  Bucket
	Wire    wire.Config    // of both ends of the links that Shaped makes from now on
	Journal journal.Config // of the spokes that start from now on
	Mirror  spoke.Mirror   // likewise
	// Version is the cluster version that spokes are told. It is the latest unless a test changes it.
	Version atomic.Uint32
	// NoStartLists makes the hub answer as release 0.6.0 does, to the spokes that connect over the wire from now on.
	NoStartLists atomic.Bool

	t      testing.TB
	log    *model.Log
	engine *hub.Namespace
	state  *state
	source storage.Source
	ca     *identity.CA
	addr   string          // where it serves the wire, once it does
	ctx    context.Context // ends with the hub
	done   sync.WaitGroup

	started time.Time
}

// NewHub starts a hub, whose root directory all may change.
func NewHub(t testing.TB) *Hub {
	t.Helper()
	return newHub(t, 0, nil)
}

// NewCloudHub starts a hub with the limits of a machine with so many bytes of memory, on a bucket like S3. Each connection of
// its links holds 4 MiB, like a socket of an untuned Linux kernel.
func NewCloudHub(t testing.TB, memory int64) *Hub {
	t.Helper()
	shares := budget.Divide(memory)
	h := newHub(t, shares.PackWriters(), pack.NewMemory(shares))
	h.Bucket.Cloud = S3
	h.Wire = wire.Config{Window: 4 << 20, UploadMemory: shares.Uploads}
	return h
}

func newHub(t testing.TB, writers int, memory *pack.Memory) *Hub {
	t.Helper()
	h := &Hub{t: t, state: &state{}, started: time.Now()}
	ctx, stop := context.WithCancel(context.Background())
	h.ctx, h.source = ctx, &h.Source
	h.Version.Store(fabric.Spoken().Max)
	log := model.New(model.Config{}, h.state.apply)
	h.log = log
	p := chunk.Default()
	info := namespace.Info{ID: 1, Name: "main", History: 1, DigestKey: [32]byte{1}, HandleKey: [32]byte{2},
		Chunking: namespace.Chunking{Algorithm: p.Algorithm, Min: p.Min, Mean: p.Mean, Max: p.Max}}
	h.state.apply(0,
		namespace.AppendCommand(nil, &namespace.Command{Wall: 1, Ops: []namespace.Op{&namespace.Init{Info: info, Mode: 0o777}}}))
	hasher := chunk.New(info.DigestKey)
	packs := pack.New(pack.Config{Namespace: "main", Incarnation: "t", Cache: 1, Writers: writers, Readers: 8}, pack.Deps{
		Memory: memory, Bucket: &h.Bucket, Index: hub.NewIndex(log, h.state, time.Now), Hasher: hasher, Wall: time.Now, Rand: rand.Reader})
	h.engine = hub.New(hub.Config{}, hub.Deps{Log: log, State: h.state, Packs: packs, Rand: rand.Reader,
		Source: func(string) (storage.Source, error) { return h.source, nil }, Hasher: hasher,
		Boot: h.boot, Wall: time.Now, Slog: slog.New(slog.DiscardHandler)})
	h.done.Go(func() { _ = packs.Run(ctx) })
	h.done.Go(func() { _ = h.engine.Run(ctx) })
	t.Cleanup(func() {
		stop()
		h.done.Wait()
		for _, p := range namespace.Check(&h.state.kv) {
			t.Errorf("fsck: inode %#x: %s", uint64(p.Ino), p.What)
		}
	})
	return h
}

// boot is a clock that goes on evenly.
func (h *Hub) boot() fabric.Instant { return fabric.Instant(time.Since(h.started)) }

// serve serves the wire on the loopback, once.
func (h *Hub) serve() {
	h.t.Helper()
	if h.addr != "" {
		return
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	h.must(err)
	h.addr = l.Addr().String()
	h.serveOn(l)
}

// serveOn serves the wire on a listener.
func (h *Hub) serveOn(l net.Listener) {
	h.t.Helper()
	if h.ca == nil {
		ca, err := identity.OpenCA(disk.NewMem(), "example.org")
		h.must(err)
		h.ca = ca
	}
	tls, err := identity.ServerTLS(h.ca, true)
	h.must(err)
	s, err := wire.NewServer(h.Wire, tls, gate{Hub: h})
	h.must(err)
	h.done.Go(func() { _ = s.Serve(h.ctx, l) })
}

// Status is the hub's.
func (h *Hub) Status() hub.Status { return h.engine.Status() }

func (h *Hub) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// gate lets every spoke in. It implements wire.Deps as far as sessions need it.
type gate struct {
	*Hub
	wire.Deps // nil
}

// Greet implements wire.Deps.
func (gate) Greet(fabric.Versions) error { return nil }

// Refuses implements wire.Deps.
func (gate) Refuses(identity.Peer, string) error { return nil }

// Proof implements wire.Deps.
func (gate) Proof() string { return "" }

// CheckProof implements wire.Deps.
func (gate) CheckProof(string) error { return nil }

// Position implements wire.Deps.
func (gate) Position(string) (wire.Position, bool) { return wire.Position{}, false }

// Join implements wire.Deps.
func (g gate) Join(_ context.Context, _ [32]byte, spoke, node string, csr []byte) (cert, ca []byte, err error) {
	cert, err = g.ca.Sign(csr, spoke, node)
	return cert, g.ca.Cert(), err
}

// JoinHub implements wire.Deps.
func (gate) JoinHub(context.Context, [32]byte, []byte) ([]byte, string, error) {
	return nil, "", fabric.Unsupported
}

// Certify implements wire.Deps.
func (gate) Certify(context.Context, identity.Renewal) ([]byte, error) {
	return nil, fabric.Unsupported
}

// Content implements wire.Deps.
func (gate) Content(context.Context, identity.Peer, string, namespace.Ticket) (transfer.Blobs, error) {
	return nil, fabric.Unavailable
}

// Site implements wire.Deps.
func (g gate) Site(context.Context, identity.Peer) ([]byte, error) { return nil, fabric.Unsupported }

// Open implements wire.Deps.
func (g gate) Open(
	ctx context.Context, p identity.Peer, _ fabric.Versions, _ string, old namespace.Ticket,
) (wire.Session, namespace.Ticket, namespace.Info, rights.Lease, error) {
	s, t, info, lease, err := g.engine.Open(ctx, p.Spoke, false, old)
	if err != nil {
		return nil, t, info, lease, err
	}
	return g.session(s), t, info, lease, nil
}

// Resume implements wire.Deps.
func (g gate) Resume(ctx context.Context, p identity.Peer, _ string, t namespace.Ticket) (wire.Session, error) {
	s, err := g.engine.Resume(ctx, p.Spoke, t)
	if err != nil {
		return nil, err
	}
	return g.session(s), nil
}

func (g gate) session(s *hub.Session) wire.Session {
	if g.NoStartLists.Load() {
		return withoutStartLists{s}
	}
	return s
}

type withoutStartLists struct{ *hub.Session }

func (withoutStartLists) AddStart(context.Context, startlist.List) error { return fabric.Unsupported }

func (withoutStartLists) FindStart(context.Context, startlist.Query) (startlist.Answer, error) {
	return startlist.Answer{}, fabric.Unsupported
}

// Engine is the hub of the namespace, for what operators do.
func (h *Hub) Engine() *hub.Namespace { return h.engine }

// State is the namespace as the log has it now.
func (h *Hub) State() kv.View {
	v, _ := h.state.View()
	return v
}

// KeepPacksOnDisk is for more data than memory holds. It must be called before the first write. The bucket then
// has only Put and Get.
func (h *Hub) KeepPacksOnDisk() {
	dir, err := disk.OS(h.t.TempDir())
	h.must(err)
	h.Bucket.onDisk, err = folder.New(dir)
	h.must(err)
}

// NoFlushTimer is a spokenode.Deps.Tune with which no timer flushes a file during a test.
func NoFlushTimer(c *spoke.Config, _ *journal.Config) { c.Linger = time.Hour }
