package sitecache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/fstest"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer"
)

// These tests run real caches, TLS and membership in simulated time.

const (
	namespaceID = 7
	hubDelay    = 100 * time.Millisecond
	runLength   = 4
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type world struct {
	t       *testing.T
	net     network
	ca      *identity.CA
	hasher  *chunk.Hasher
	refs    []storage.Ref
	raw     map[storage.Ref][]byte
	fetched atomic.Int64 // blobs that the hub has sent
	nodes   []*node
	cache   cache.Config
}

type node struct {
	transfer.Blobs // nil: only Fetch is called
	w              *world
	host           *host
	site           *Site
	store          *cache.Store

	stuck, lies, withdrawn atomic.Bool
	close                  func()
}

func newWorld(t *testing.T, nodes, runs int) *world {
	return newWorldOf(t, nodes, runs, 800, cache.Config{Memory: 64 << 10})
}

func newWorldOf(t *testing.T, nodes, runs, chunkSize int, cfg cache.Config) *world {
	w := &world{t: t, cache: cfg, net: network{ctx: t.Context()}, hasher: chunk.New([32]byte{1}), raw: map[storage.Ref][]byte{}}
	var err error
	w.ca, err = identity.OpenCA(disk.NewMem(), "test")
	must(t, err)
	for i := range runs * runLength {
		raw := bytes.Repeat(fmt.Appendf(nil, "%07d,", i), chunkSize/8)
		ref := w.hasher.Ref(storage.Chunk, raw)
		if i%50 == 0 { // of an imported object
			ref = storage.Address{Index: uint32(i)}.Ref(ref.Len)
		}
		w.refs, w.raw[ref] = append(w.refs, ref), raw
	}
	t.Cleanup(func() { time.Sleep(time.Hour) }) // lets the last timers run
	for range nodes {
		must(t, w.add("site", 1).site.Join([]string{w.nodes[0].site.Addr()}))
	}
	w.awaitMembers(w.nodes)
	return w
}

func (w *world) add(spoke string, share int64) *node {
	i := len(w.nodes)
	cfg := Config{Name: fmt.Sprint("n", i), Advertise: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 1), Share: share}
	key, csr, err := identity.NewKeyAndCSR()
	must(w.t, err)
	cert, err := w.ca.Sign(csr, spoke, cfg.Name)
	must(w.t, err)
	id, err := identity.New(key, cert, w.ca.Cert())
	must(w.t, err)
	n, log := &node{w: w, host: w.net.host(cfg.Advertise.String())}, slog.New(slog.DiscardHandler)
	n.site, err = Start(cfg, Deps{Listener: n.host, Dial: n.host.dial, TLS: identity.SiteTLS(func() *identity.Identity { return id }), Store: n.granted, NodeOf: identity.SiblingOf, Log: log})
	must(w.t, err)
	n.store, err = cache.Open(w.cache, cache.Deps{Disk: disk.NewMem(), Blobs: n, Verify: w.hasher.Verify, Site: n.site.Namespace(namespaceID), AppendTag: n.appendTag, Slog: log})
	must(w.t, err)
	n.close = sync.OnceFunc(func() { n.site.Close(); n.store.Close() })
	w.t.Cleanup(n.close)
	w.nodes = append(w.nodes, n)
	return n
}

func (w *world) awaitMembers(nodes []*node) {
	w.t.Helper()
	for began := time.Now(); slices.ContainsFunc(nodes, func(n *node) bool { return len(n.site.Members()) != len(nodes) }); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > 5*time.Minute {
			w.t.Fatalf("%d nodes do not agree; the first sees %v", len(nodes), nodes[0].site.Members())
		}
	}
}

func (n *node) granted(namespace uint64) *cache.Store {
	if namespace != namespaceID || n.withdrawn.Load() {
		return nil
	}
	return n.store
}

func (n *node) appendTag(dst []byte, b storage.Blob) []byte {
	if dst = n.w.hasher.AppendTag(dst, b); n.lies.Load() {
		dst[len(dst)/2]++
	}
	return dst
}

// Fetch is the hub as this node reaches it.
func (n *node) Fetch(ctx context.Context, _ transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		if time.Sleep(hubDelay); n.stuck.Load() {
			<-ctx.Done()
			return
		}
		for _, ref := range refs {
			b, err := storage.Blob{Ref: ref}, storage.ErrNotExist
			if raw := n.w.raw[ref]; ref.External() {
				b, err = n.w.hasher.SealExternal(ref, storage.Chunk, raw), nil
			} else if raw != nil {
				b, err = n.w.hasher.Seal(storage.Chunk, raw, nil), nil
			}
			if n.w.fetched.Add(1); !yield(b, err) {
				return
			}
		}
	}
}

// read reads and checks some chunks, and fails the test if that takes more than two seconds.
func (n *node) read(first, count int) {
	w, began := n.w, time.Now()
	var parts []cache.Part
	for i := first; i < min(first+count, len(w.refs)); i++ {
		parts = append(parts, cache.Part{Ref: w.refs[i], Dst: make([]byte, w.refs[i].Len), Run: w.runOf(i)})
	}
	err := n.store.ReadParts(w.t.Context(), storage.Demand, parts, func() {})
	if wrong := slices.ContainsFunc(parts, func(p cache.Part) bool { return !bytes.Equal(p.Dst, w.raw[p.Ref]) }); err != nil || wrong || time.Since(began) > 2*time.Second {
		w.t.Errorf("%s reads %d: wrong %v, %v, after %v", n.site.cfg.Name, first, wrong, err, time.Since(began))
	}
}

func (w *world) runOf(i int) cache.Run { return cache.RunOf(w.refs[i-i%runLength]) }

// readAll has the nodes read everything at once, and returns how many copies the hub has sent for that.
func (w *world) readAll(nodes ...*node) float64 {
	before := w.fetched.Load()
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(func() {
			for i := 0; i < len(w.refs); i += 25 {
				n.read(i, 25)
			}
		})
	}
	all.Wait()
	return float64(w.fetched.Load()-before) / float64(len(w.refs))
}

func TestSixteenNodesFetchOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16, 50)
		if copies := w.readAll(w.nodes...); copies != 1 {
			t.Errorf("%v copies", copies)
		}
		// An error comes from the hub itself.
		for i := range 8 {
			if _, err := w.nodes[i].store.ReadAt(t.Context(), w.hasher.Ref(storage.Chunk, []byte("lost")), make([]byte, 4), 0); !errors.Is(err, storage.ErrNotExist) {
				t.Errorf("a blob that the hub lacks: %v", err)
			}
		}
	})
}

// Whatever happens to one of eight nodes, no read waits more than two seconds, and only its share is fetched again.
func TestOneNodeFails(t *testing.T) {
	testenv.Long(t)
	for name, fail := range map[string]func(*node){
		"leaves":    func(n *node) { n.close() },
		"dies":      func(n *node) { n.host.cut() },
		"freezes":   func(n *node) { n.host.delay.Store(int64(time.Hour)) },
		"lags":      func(n *node) { n.host.delay.Store(int64(400 * time.Millisecond)) },
		"lies":      func(n *node) { n.lies.Store(true) },
		"withdrawn": func(n *node) { n.withdrawn.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 8, 100)
				first, second, victim := w.add("site", 0), w.add("site", 0), w.nodes[3]
				must(t, errors.Join(first.site.Join([]string{victim.site.Addr()}), second.site.Join([]string{victim.site.Addr()})))
				w.awaitMembers(w.nodes)
				w.readAll(first)
				share := float64(victim.store.Stats().ToPeers) / float64(first.store.Stats().FromPeers)
				fail(victim)
				if copies := w.readAll(second); copies > 1.2*share || copies == 0 && name != "lags" {
					t.Errorf("%.3f copies were fetched again; its share was %.3f", copies, share)
				}
				if trouble := second.site.Members()[3].Trouble; name == "lies" && !errors.Is(trouble, storage.ErrCorrupt) {
					t.Errorf("the node is avoided for %v", trouble)
				}
			})
		})
	}
}

func TestANodeOfAnotherSpokeIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 1)
		own, other := w.nodes[0], w.add("other", 1)
		for _, err := range []error{other.site.Join([]string{own.site.Addr()}), own.site.Join([]string{other.site.Addr()})} {
			if err == nil || !strings.Contains(err.Error(), "belongs to another spoke") {
				t.Errorf("join: %v", err)
			}
		}
		// The server checks too, whatever the client accepts.
		other.site.conns.tls.VerifyConnection = nil
		for b, err := range (namespacePeer{&peer{site: other.site, addr: own.site.Addr()}, namespaceID}).Fetch(t.Context(), transfer.Request{Class: storage.Demand}, w.refs, nil) {
			if err == nil {
				t.Errorf("got %v", b.Ref)
			}
		}
	})
}

// Nodes come, die, freeze, lag, lie and lose their hub, while the others read and prefetch.
func TestSimSite(t *testing.T) {
	fstest.Seeds(t, 4, func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			w, random := newWorld(t, 6, 200), rand.New(rand.NewPCG(seed, 0))
			readers, others := w.nodes[:3], slices.Clone(w.nodes[3:])
			time.Sleep(seniority) // so new nodes ask these for their shares
			var all sync.WaitGroup
			for range 100 {
				n, first := readers[random.IntN(len(readers))], random.IntN(len(w.refs)-40)
				all.Go(func() { n.read(first, 10) })
				ahead, runs := w.refs[first+10:first+40], make([]cache.Run, 30)
				for i := range runs {
					if random.IntN(10) > 0 { // otherwise the nodes disagree about the owner
						runs[i] = w.runOf(first + 10 + i)
					}
				}
				go n.store.FillRuns(t.Context(), cache.FillOptions{Class: storage.Prefetch}, ahead, runs)
				switch victim := others[random.IntN(len(others))]; random.IntN(40) {
				case 0:
					victim.host.cut()
				case 1:
					victim.host.delay.Store(random.Int64N(int64(2 * time.Second)))
				case 2:
					victim.lies.Store(true)
				case 3:
					victim.stuck.Store(true)
				case 4:
					victim.host.delay.Store(0)
				case 5:
					others = append(others, w.add("site", 1+random.Int64N(3)))
					go others[len(others)-1].site.Join([]string{n.site.Addr()})
				}
				time.Sleep(time.Duration(random.Int64N(int64(300 * time.Millisecond))))
			}
			all.Wait()
		})
	})
}

// Of a thousand nodes each owns in proportion to its cache, and the loss of one moves only its own runs.
func TestPlacement(t *testing.T) {
	shares := make([]share, 1000)
	for i := range shares {
		shares[i] = shareOf(fmt.Sprint("n", i), int64(i%4)<<30)
	}
	owner := func(run uint64, without int) (best int) {
		highest := 0.0
		for i, s := range shares {
			if bid := s.bid(run); bid > highest && i != without {
				best, highest = i, bid
			}
		}
		return best
	}
	const runs = 6000
	var byWeight [4]float64
	random := rand.New(rand.NewPCG(1, 2))
	for range runs {
		run := random.Uint64()
		was := owner(run, -1)
		if byWeight[was%4]++; was != 3 && owner(run, 3) != was {
			t.Fatalf("run %x has moved from node %d", run, was)
		}
	}
	for weight, got := range byWeight {
		if want := runs * float64(weight) / 6; got < 0.9*want || got > 1.1*want {
			t.Errorf("nodes of weight %d own %v runs, want about %v", weight, got, want)
		}
	}
	// Nodes of different releases must agree.
	if got := fmt.Sprintf("%.6g", shareOf("n1", 1000).bid(uint64(cache.RunOf(storage.Ref{Len: 1})))); got != "6902.35" {
		t.Errorf("the bid is %s", got)
	}
}
