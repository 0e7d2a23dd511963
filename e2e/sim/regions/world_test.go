package regions

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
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
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/mem"
)

// The hub's region and the standby's. The spokes are in the following ones.
const east, west = 0, 1

type world struct {
	recoveryKeyFile string

	t       *testing.T
	hubKeys string // more of [hub]
	network simnet.Network
	buckets [2]mem.Bucket
	copyCut atomic.Bool // the hub cannot write to the standby's bucket

	undeletable atomic.Value // the key of an object
	requests    requestCounts

	hub       *hubnode.Hub
	admin     hubnode.Admin
	killHub   func()
	hubRegion int
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// until waits in simulated time.
func (w *world) until(what string, check func() error) {
	w.t.Helper()
	end := time.Now().Add(5 * time.Minute)
	for err := check(); err != nil; err = check() {
		if time.Now().After(end) {
			w.t.Fatalf("never: %s: %v", what, err)
		}
		time.Sleep(time.Second)
	}
}

// reachedBucket is a bucket as one process reaches it.
type reachedBucket struct {
	storage.Bucket
	signer
	writable    func() bool
	undeletable *atomic.Value
}

func (b reachedBucket) Delete(ctx context.Context, key string) error {
	if b.undeletable.Load() == key {
		return storage.ErrDenied
	}
	return b.Bucket.Delete(ctx, key)
}

func (b reachedBucket) Put(ctx context.Context, key string, body []byte) error {
	if !b.writable() {
		return storage.ErrUnavailable
	}
	return b.Bucket.Put(ctx, key, body)
}

// machine returns the host of one process in a region. SPOKEFS_LOG shows what it logs.
func (w *world) machine(region int, dir disk.Dir) (h host.Host, cut func()) {
	return w.machineAt(region, 1, dir)
}

// machineAt is machine for a region that has several, which are numbered from 1.
func (w *world) machineAt(region, number int, dir disk.Dir) (h host.Host, cut func()) {
	port, cut := w.network.Attach(netip.AddrFrom4([4]byte{10, byte(region), 0, byte(number)}))
	h = port.Host(dir)
	h.OpenBucket = func(_ context.Context, b config.Bucket) (storage.Bucket, error) {
		in := map[string]int{"/bucket0": east, "/bucket1": west}[b.Path]
		writable := func() bool { return port.Connected() && (in == region || !w.copyCut.Load()) }
		return reachedBucket{Bucket: countedBucket{&w.buckets[in], &w.requests}, writable: writable, undeletable: &w.undeletable}, nil
	}
	h.Exit = func() { w.t.Errorf("the node in region %d has exited", region) }
	h.Log = slog.New(slog.DiscardHandler)
	if os.Getenv("SPOKEFS_LOG") != "" {
		h.Log = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("region", region)
	}
	return h, cut
}

func (w *world) hubConfig(region int, withStandby bool) config.Hub {
	text := fmt.Appendf(nil, "[hub]\ndata = \"/data\"\nlisten = \"10.%d.0.1:7070\"\nbucket.path = \"/bucket%[1]d\"\n", region)
	text = append(text, w.hubKeys...)
	if withStandby {
		text = append(text, "[hub.standby]\naddress = \"10.1.0.1:7070\"\nbucket.path = \"/bucket1\"\n"...)
	}
	cfg, err := config.Parse("hub", text)
	w.must(err)
	if w.recoveryKeyFile == "" { // the operator has copied it to the other region
		w.recoveryKeyFile = w.t.TempDir() + "/hub.recovery-key"
	}
	cfg.Hub.RecoveryKeyFile = w.recoveryKeyFile
	return *cfg.Hub
}

// hubDisk returns an empty directory. Raft's log needs real files.
func (w *world) hubDisk() disk.Dir {
	dir, err := disk.OS(w.t.TempDir())
	w.must(err)
	return dir
}

func (w *world) startHub(region int, dir disk.Dir, withStandby bool) {
	machine, cut := w.machine(region, dir)
	hub, err := hubnode.Open(w.t.Context(), w.hubConfig(region, withStandby), hubnode.Deps{Host: machine})
	w.must(err)
	w.hub = hub
	w.hubRegion = region
	w.admin = hub.Admin(func(context.Context) error { return nil })
	w.killHub = sync.OnceFunc(func() {
		cut()
		hub.Close()
	})
	w.t.Cleanup(w.killHub)
	_, err = hub.Listen()
	w.must(err)
}

// startHubWithMain starts a new hub with a namespace and its portal.
func (w *world) startHubWithMain(withStandby bool) {
	w.startHub(east, w.hubDisk(), withStandby)
	w.must(w.admin.CreateNamespace(w.t.Context(), "main"))
	w.must(w.admin.SetPortal(w.t.Context(), system.Portal{Name: "main", Namespace: "main", Path: "/"}))
}

// startStandby returns a function that promotes the standby and starts it as the hub.
func (w *world) startStandby() (promote func(planned bool)) {
	ctx := w.t.Context()
	dir := w.hubDisk()
	machine, _ := w.machine(west, dir)
	cfg := w.hubConfig(west, false)
	standby, err := hubnode.OpenStandby(cfg, machine)
	w.must(err)
	ended := make(chan error, 1)
	go func() { ended <- errors.Join(standby.Run(ctx), standby.Close()) }()
	return func(planned bool) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
		defer cancel()
		plan, err := hubnode.PlanPromotion(ctx, cfg, machine)
		w.must(err)
		w.must(plan.Run(ctx, planned))
		w.must(<-ended)
		w.startHub(west, dir, false)
	}
}

// site is a node of a spoke, and usually its only one.
type site struct {
	*world
	region int
	number int    // of its machine
	keys   string // more of [spoke]
	disk   disk.Dir
	node   *spokenode.Remote // nil while it is down
	life   context.Context   // of the process
	busy   sync.WaitGroup    // what runs in the process
	kill   func()
}

func (w *world) joinSite(region int) *site { return w.joinNode(region, 1, `prefetch_mode = "off"`) }

func (w *world) joinNode(region, number int, keys string) *site {
	s := &site{world: w, region: region, number: number, keys: keys, disk: disk.NewMem()}
	join := admin.Join{Spoke: fmt.Sprint("site", region), Grants: []system.Grant{{Namespace: "main"}}, TTL: time.Hour, Uses: 1}
	token, err := w.admin.Token(w.t.Context(), join)
	w.must(err)
	machine, cut := w.machineAt(region, number, s.disk)
	defer cut()
	w.must(spokenode.Join(w.t.Context(), "/data", token, machine))
	return s
}

func (s *site) start() {
	machine, cut := s.machineAt(s.region, s.number, s.disk)
	cfg, err := config.Parse("spoke", []byte("[spoke]\ndata = \"/data\"\n"+s.keys))
	s.must(err)
	node, err := spokenode.OpenRemote(*cfg.Spoke, spokenode.Deps{Host: machine})
	s.must(err)
	life, end := context.WithCancel(s.t.Context())
	s.node = node
	s.life = life
	s.kill = sync.OnceFunc(func() {
		cut()
		end()
		node.Close(life)
		s.busy.Wait()
		s.node = nil
	})
	s.t.Cleanup(s.kill)
	refresh := func() error {
		ctx, cancel := context.WithTimeout(life, time.Minute)
		defer cancel()
		return node.Refresh(ctx)
	}
	s.until("the spoke starts", refresh)
	s.busy.Go(func() {
		for retry.Sleep(life, 2*time.Second) {
			refresh() // fails while there is no hub
		}
	})
}

// mount returns a portal as a FUSE mount uses it.
func (s *site) mount(portal string) fabric.FS {
	p, err := s.node.Site.Portal(portal)
	s.must(err)
	return p.As(fabric.Cred{Commit: fabric.CommitSync})
}
