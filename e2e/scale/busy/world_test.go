package busy

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"runtime/pprof"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/internal/simnet"
	_ "github.com/spokefs/spokefs/e2e/local" // starts the wire's compressor outside simulated time
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/mem"
)

// world is a hub of three nodes in region 0, and its bucket.
type world struct {
	t       *testing.T
	began   time.Time
	dir     string
	network simnet.Network
	bucket  slowBucket
	meter   *observe.Meter // of all hub nodes
	hubs    []*hubNode
	running sync.WaitGroup

	spokeMemory int64 // the bytes that the machines of new spoke nodes report; 0 means unknown
	catalogued  atomic.Bool
}

// logWatcher receives the logs of all nodes, and shows them if SPOKEFS_LOG is set.
type logWatcher struct{ w *world }

func (l logWatcher) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("catalogue written")) {
		l.w.catalogued.Store(true)
	}
	if os.Getenv("SPOKEFS_LOG") != "" {
		return os.Stderr.Write(line)
	}
	return len(line), nil
}

// slowBucket answers as late as a cloud's store in the same region.
type slowBucket struct{ mem.Bucket }

func (b *slowBucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	time.Sleep(20 * time.Millisecond)
	return b.Bucket.Get(ctx, key, off, p)
}

func (b *slowBucket) Put(ctx context.Context, key string, body []byte) error {
	time.Sleep(100 * time.Millisecond)
	return b.Bucket.Put(ctx, key, body)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// until waits in simulated time.
func (w *world) until(what string, ok func() bool) {
	w.t.Helper()
	for end := time.Now().Add(10 * time.Minute); !ok(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			w.t.Fatalf("never: %s", what)
		}
	}
}

// machine returns the host of the ith machine of a region, and a function that cuts it off for good.
func (w *world) machine(region, i int, dir disk.Dir) (h host.Host, cut func()) {
	addr := netip.AddrFrom4([4]byte{10, byte(region), byte((i + 1) >> 8), byte(i + 1)})
	port, cut := w.network.Attach(addr)
	h = port.Host(dir)
	h.OpenBucket = func(context.Context, config.Bucket) (storage.Bucket, error) { return &w.bucket, nil }
	h.Exit = func() { w.t.Errorf("%v has exited", addr) }
	h.Log = slog.New(slog.NewTextHandler(logWatcher{w}, nil)).With("at", addr)
	return h, cut
}

type hubNode struct {
	*hubnode.Hub
	admin hubnode.Admin
	kill  func()
	stop  func() error // as for an upgrade
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, began: time.Now(), dir: t.TempDir(), meter: observe.NewMeter(observe.Config{Log: slog.New(slog.DiscardHandler)})}
	t.Cleanup(func() {
		for _, h := range w.hubs {
			h.kill()
		}
		w.running.Wait()
		time.Sleep(time.Minute) // for the timers that are left
	})
	pprof.Do(t.Context(), pprof.Labels(roleLabel, "hub"), func(ctx context.Context) { // goroutines inherit the label
		for i := range 3 {
			w.hubs = append(w.hubs, w.startHub(ctx, i))
		}
	})
	must(t, w.hubs[0].admin.CreateNamespace(t.Context(), "main"))
	must(t, w.hubs[0].admin.SetPortal(t.Context(), system.Portal{Name: "main", Namespace: "main", Path: "/", NoRootSquash: true}))
	w.leader()
	return w
}

// startHub starts the ith hub node, for the first time or again.
func (w *world) startHub(ctx context.Context, i int) *hubNode {
	dir, err := disk.OS(filepath.Join(w.dir, fmt.Sprint(i))) // Raft's log needs real files
	must(w.t, err)
	machine, cut := w.machine(0, i, dir)
	const text = "[hub]\nname = \"hub-%d\"\ndata = \"/data\"\nlisten = \"%[2]v:7070\"\ncluster = \"%[2]v:7071\"\n[hub.bucket]\npath = \"/bucket\"\n"
	cfg, err := config.Parse("hub", fmt.Appendf(nil, text, i, machine.Addrs()[0]))
	must(w.t, err)
	if i > 0 && i == len(w.hubs) {
		token, err := w.hubs[0].admin.HubToken(ctx, time.Minute)
		must(w.t, err)
		must(w.t, hubnode.Join(ctx, *cfg.Hub, token, machine))
	}
	h, err := hubnode.Open(ctx, *cfg.Hub, hubnode.Deps{Host: machine, Meter: w.meter})
	must(w.t, err)
	_, err = h.Listen()
	must(w.t, err)
	n := &hubNode{Hub: h, admin: h.Admin(func(context.Context) error { return nil })}
	n.stop = sync.OnceValue(func() error {
		defer cut()
		return h.Close()
	})
	n.kill = sync.OnceFunc(func() {
		cut()
		w.running.Go(func() { n.stop() })
	})
	return n
}

// leader returns the hub node that leads the namespace, once all three vote.
func (w *world) leader() (leader *hubNode) {
	w.until("the namespace has a leader", func() bool {
		for _, h := range w.hubs {
			s := admin.Status{Namespaces: []admin.Namespace{{Name: "main"}}}
			if h.DescribeBriefly(&s); s.Namespaces[0].Leading && s.Namespaces[0].Voters == 3 {
				leader = h
			}
		}
		return leader != nil
	})
	return leader
}

func (w *world) token(region, uses int) string {
	join := admin.Join{Spoke: fmt.Sprint("site", region), Grants: []system.Grant{{Namespace: "main"}}, TTL: time.Hour, Uses: uses}
	token, err := w.hubs[0].admin.Token(w.t.Context(), join)
	must(w.t, err)
	return token
}

// refreshEvery is how often the program asks the hub for its portals.
const refreshEvery = 2 * time.Second

// startSpoke starts the ith node of a region's site. Prefetch is off unless SPOKEFS_PREFETCH names a mode, because each
// node's search for the seed takes seconds of real CPU time.
func (w *world) startSpoke(ctx context.Context, token string, region, i int) (*spokenode.Remote, error) {
	machine, cut := w.machine(region, i, disk.NewMem())
	machine.Memory = w.spokeMemory
	const text = "[spoke]\ndata = \"/data\"\nprefetch_mode = %q\n[spoke.peer]\nlisten = \"%v:7072\"\n"
	cfg, err := config.Parse("spoke", fmt.Appendf(nil, text, cmp.Or(os.Getenv("SPOKEFS_PREFETCH"), "off"), machine.Addrs()[0]))
	if err == nil {
		err = spokenode.Join(ctx, cfg.Spoke.Data, token, machine)
	}
	if err != nil {
		return nil, err
	}
	n, err := spokenode.OpenRemote(*cfg.Spoke, spokenode.Deps{Host: machine})
	if err != nil {
		return nil, err
	}
	err = n.Refresh(ctx)
	w.running.Go(func() {
		for life := w.t.Context(); retry.Sleep(life, refreshEvery); {
			n.Refresh(life) // fails while the hub has no leader
		}
		cut()
		n.Close(w.t.Context())
	})
	return n, err
}

// root returns root's view of a portal.
func root(n *spokenode.Remote, portal string) (fabric.FS, error) {
	p, err := n.Site.Portal(portal)
	if err != nil {
		return nil, err
	}
	return p.As(fabric.Root()), nil
}

// calls returns how many calls the hub has answered, by method.
func (w *world) calls() map[string]int64 {
	all := map[string]int64{}
	for _, c := range w.meter.Counts() {
		if c.Protocol == observe.Hub {
			all[c.Name] = c.Calls
		}
	}
	return all
}
