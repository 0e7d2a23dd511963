package sick

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/e2e/internal/simnet"
	_ "github.com/spokefs/spokefs/e2e/local" // starts the wire's compressor outside simulated time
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
	"github.com/spokefs/spokefs/storage/plain"
)

// bucketAddr is where the simulated network has the hub's bucket, for signed URLs.
const bucketAddr = "10.0.0.99:80"

// world is a hub, its standby, a site "near" whose parts can be sick, and a site "far".
type world struct {
	t     *testing.T
	part  part
	fault fault

	network          simnet.Network
	bucket, standbys mem.Bucket
	source, target   plainStore
	object           atomic.Value // the key of the pack that is sick if the part is oneObject

	hubs            []*hubNode
	near, peer, far *spokeNode // peer is a second node of "near", or nil
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// poll repeats a check until it passes or ctx ends.
func poll(ctx context.Context, check func() error) error {
	for {
		if err := check(); err == nil || !retry.Sleep(ctx, 2*time.Second) {
			return err
		}
	}
}

func (w *world) until(what string, check func() error) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), recoveryTime)
	defer cancel()
	if err := poll(ctx, check); err != nil {
		w.t.Fatalf("never: %s: %v", what, err)
	}
}

// faultOf returns nil unless p is the sick part.
func (w *world) faultOf(p part) *fault {
	if p != w.part {
		return nil
	}
	return &w.fault
}

// machine is what outlasts a process.
type machine struct {
	*world
	addr        string
	data, cache disk.Dir
	link        *fault
	kill        func()
}

func (m *machine) boot() (h host.Host, cut func()) {
	port, cut := m.network.Attach(netip.MustParseAddr(m.addr))
	port.Trouble = m.link.onNetwork
	h = port.Host(m.data)
	h.OpenDir = func(path string) (disk.Dir, error) {
		return map[string]disk.Dir{"/data": m.data, "/cache": m.cache}[path], nil
	}
	h.OpenBucket = func(_ context.Context, b config.Bucket) (storage.Bucket, error) { return m.openBucket(b.Path), nil }
	h.OpenSource = func(context.Context, config.Source) (storage.Source, error) { return &m.source, nil }
	h.OpenTarget = func(context.Context, config.Bucket) (plain.Store, error) { return &m.target, nil }
	h.Exit = func() { m.t.Errorf("the node at %s has exited", m.addr) }
	h.Log = slog.New(slog.DiscardHandler)
	if os.Getenv("SPOKEFS_LOG") != "" {
		h.Log = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("at", m.addr)
	}
	return h, cut
}

func (w *world) openBucket(path string) storage.Bucket {
	if path == "/standby" {
		return sickBucket{&w.standbys, func(ctx context.Context, key string, refusal sickness) error {
			if key == w.object.Load() && w.part == standbyObject {
				return w.fault.onRequest(ctx, refusal)
			}
			return w.faultOf(standbyBucket).onRequest(ctx, refusal)
		}}
	}
	return sickBucket{&w.bucket, func(ctx context.Context, key string, refusal sickness) error {
		if key == w.object.Load() && w.part == oneObject && w.fault.kind != gone {
			return w.fault.onRequest(ctx, refusal)
		}
		return w.faultOf(hubBucket).onRequest(ctx, refusal)
	}}
}

// serveBucket answers the URLs that the hub signs.
func (w *world) serveBucket() {
	port, cut := w.network.Attach(netip.MustParseAddrPort(bucketAddr).Addr())
	l, err := port.Host(nil).Listen(bucketAddr)
	w.must(err)
	w.t.Cleanup(cut)
	statusOf := map[error]int{storage.ErrDenied: http.StatusForbidden, storage.ErrInvalid: http.StatusNotFound}
	go http.Serve(l, http.HandlerFunc(func(reply http.ResponseWriter, r *http.Request) {
		key, refusal := r.URL.Path[1:], map[string]sickness{http.MethodGet: refusesReads, http.MethodPut: refusesWrites}[r.Method]
		sent, _ := io.ReadAll(r.Body)
		size, _ := w.bucket.Size(r.Context(), key)
		object := make([]byte, size)
		switch err := w.fault.onRequest(r.Context(), refusal); {
		case statusOf[err] != 0:
			reply.WriteHeader(statusOf[err])
		case err == nil && r.Method == http.MethodPut && w.bucket.Put(r.Context(), key, sent) == nil:
		case err != nil || w.bucket.Get(r.Context(), key, 0, object) != nil:
			reply.WriteHeader(http.StatusServiceUnavailable)
		default:
			http.ServeContent(reply, r, "", time.Time{}, bytes.NewReader(object))
		}
	}))
}

func (w *world) parse(format string, args ...any) config.Config {
	cfg, err := config.Parse("test", fmt.Appendf(nil, format, args...))
	w.must(err)
	return cfg
}

// realDir returns an empty directory. Raft's log needs real files.
func (w *world) realDir() disk.Dir {
	dir, err := disk.OS(w.t.TempDir())
	w.must(err)
	return dir
}

type hubNode struct {
	machine
	cfg   config.Hub
	hub   *hubnode.Hub
	admin hubnode.Admin
}

// Every background job is due once a minute.
const hubConfig = `[hub]
name = "hub-%d"
data = "/data"
listen = "%s:7070"
collect = "1m"
orphan = "1m"
scrub = "1m"
backup = { every = "1m", keep = 1 }
bucket.path = "/bucket"
standby = { address = "10.1.0.1:7070", bucket.path = "/standby" }
source = [{ bucket = "source" }]
export = [{ to = "s3://target" }]
%s`

func (w *world) addHub(link *fault) {
	n := &hubNode{machine: machine{
		world: w, addr: fmt.Sprint("10.0.0.", len(w.hubs)+1), link: link,
		data: measuredDir{w.realDir(), w.faultOf(metadataDisk)}, cache: w.faultOf(hubCache).disk(disk.NewMem(), disk.Op.Changes),
	}}
	more := map[part]string{hubCache: `cache_dirs = ["/cache"]`, oneHubNode: `cluster = "` + n.addr + `:7071"`}[w.part]
	n.cfg = *w.parse(hubConfig, len(w.hubs), n.addr, more).Hub
	if len(w.hubs) > 0 {
		token, err := w.hubs[0].admin.HubToken(w.t.Context(), time.Hour)
		w.must(err)
		h, cut := n.boot()
		defer cut()
		w.must(hubnode.Join(w.t.Context(), n.cfg, token, h))
	}
	w.hubs = append(w.hubs, n)
	n.start()
}

func (n *hubNode) start() {
	h, cut := n.boot()
	hub, err := hubnode.Open(n.t.Context(), n.cfg, hubnode.Deps{Host: h})
	n.must(err)
	n.hub = hub
	n.admin = hub.Admin(func(context.Context) error { return nil })
	n.kill = sync.OnceFunc(func() {
		cut()
		hub.Close()
	})
	n.t.Cleanup(n.kill)
	_, err = hub.Listen()
	n.must(err)
	hub.ScheduleBackups()
}

func (n *hubNode) status() admin.Status {
	s := admin.Status{Time: time.Now(), Namespaces: []admin.Namespace{{Name: "main"}}}
	s.Cache.Limit = 1 // of the spoke that a real hub has in its process
	n.hub.DescribeBriefly(&s)
	return s
}

// answers reports whether an operator can reach the machine.
func (m *machine) answers() bool {
	kind, _ := m.link.now()
	return kind != frozen && kind != failing && kind != gone
}

// leader returns the hub node that leads a group, or else any that answers.
func (w *world) leader(group string) (n *hubNode) {
	for _, n = range w.hubs {
		if n.answers() && slices.ContainsFunc(n.status().Groups, func(g admin.Group) bool { return strings.TrimPrefix(g.Name, "ns-") == group && g.Leading }) {
			break
		}
	}
	return n
}

func (w *world) startStandby() {
	h, _ := (&machine{world: w, addr: "10.1.0.1", data: w.realDir()}).boot()
	cfg := w.parse("[hub]\ndata = \"/data\"\nlisten = \"10.1.0.1:7070\"\nbucket.path = \"/standby\"\nscrub = \"1m\"\n")
	standby, err := hubnode.OpenStandby(*cfg.Hub, h)
	w.must(err)
	ended := make(chan error, 1)
	go func() { ended <- errors.Join(standby.Run(w.t.Context()), standby.Close()) }()
	w.t.Cleanup(func() {
		if err := <-ended; !errors.Is(err, context.Canceled) {
			w.t.Errorf("the standby has ended: %v", err)
		}
	})
}

type spokeNode struct {
	machine
	site string
	node *spokenode.Remote
}

func (w *world) addSpoke(site string, m machine) *spokeNode {
	m.world = w
	n := &spokeNode{machine: m, site: site}
	grant := system.Grant{Namespace: "main", DirectReads: w.part == directReads, DirectWrites: w.part == directWrites}
	token, err := w.leader("system").admin.Token(w.t.Context(), admin.Join{Spoke: site, Grants: []system.Grant{grant}, TTL: time.Hour, Uses: 1})
	w.must(err)
	h, cut := n.boot()
	defer cut()
	w.must(spokenode.Join(w.t.Context(), "/data", token, h))
	n.start()
	return n
}

func (n *spokeNode) start() {
	more := ""
	if n.site == "near" && (n.part == peerNode || n.part == peerCache) {
		more = `peer.listen = "` + n.addr + `:7072"`
	}
	cfg := n.parse("[spoke]\ndata = \"/data\"\nprefetch_mode = \"off\"\ncache_dirs = [\"/cache\"]\n%s", more)
	h, cut := n.boot()
	node, err := spokenode.OpenRemote(*cfg.Spoke, spokenode.Deps{Host: h})
	n.must(err)
	n.node = node
	life, end := context.WithCancel(n.t.Context())
	var refreshing sync.WaitGroup
	n.kill = sync.OnceFunc(func() {
		cut()
		end()
		refreshing.Wait()
		node.Close(life)
	})
	n.t.Cleanup(n.kill)
	refresh := func() error {
		ctx, cancel := context.WithTimeout(life, time.Minute)
		defer cancel()
		return node.Refresh(ctx)
	}
	n.until("the spoke starts", refresh)
	refreshing.Go(func() {
		for retry.Sleep(life, 2*time.Second) {
			refresh() // fails while the node is cut off
		}
	})
}

func (n *spokeNode) status() admin.Status {
	s := admin.Status{Time: time.Now()}
	n.node.Describe(&s)
	s.Link = n.node.Link()
	n.node.Spoke.Measure(n.t.Context(), &s)
	return s
}

// findings returns what "spokefs status" shows at the hub.
func (w *world) findings() []admin.Finding {
	var hubs, spokes []health.Answer
	for _, n := range w.hubs {
		if n.answers() {
			hubs = append(hubs, health.Answer{Name: n.cfg.Name, Status: n.status()})
		}
	}
	for _, n := range []*spokeNode{w.near, w.peer, w.far} {
		if n != nil && n.answers() {
			s := n.status()
			spokes = append(spokes, health.Answer{Name: s.Node, Status: s})
		}
	}
	return health.Combine(hubs, spokes, []string{"near", "far"}).Findings
}

func (w *world) checkHealthy() error {
	if found := w.findings(); len(found) > 0 {
		return fmt.Errorf("%+v", found)
	}
	return nil
}

// build starts all nodes, and writes the files that the work needs.
func (w *world) build() {
	ctx := w.t.Context()
	w.source.fault = w.faultOf(importBucket)
	w.target.fault = w.faultOf(exportBucket)
	w.serveBucket()
	w.addHub(w.faultOf(oneHubNode))
	first := w.hubs[0]
	w.must(first.admin.CreateNamespace(ctx, "main"))
	w.must(first.admin.SetPortal(ctx, system.Portal{Name: "main", Namespace: "main", Path: "/", NoRootSquash: true}))
	w.far = w.addSpoke("far", machine{addr: "10.3.0.1", data: disk.NewMem(), cache: disk.NewMem()})
	w.writeFiles()
	w.must(first.admin.SetPortal(ctx, localPortal))
	first.kill() // or it would have the files in memory
	first.start()
	if w.part == oneHubNode {
		w.addHub(nil)
		w.addHub(nil)
	}
	w.startStandby()

	// A journal writes under a mutex, and a wait for a mutex stops simulated time. So only its fsync can hang here.
	data := w.faultOf(journalDisk).disk(disk.NewMem(), func(op disk.Op) bool { return op == disk.OpSync })
	w.near = w.addSpoke("near", machine{addr: "10.2.0.1", data: data, cache: w.faultOf(spokeCache).disk(disk.NewMem(), disk.Op.Changes)})
	if w.part == peerNode || w.part == peerCache || w.part == hubCache {
		cache := w.faultOf(peerCache).disk(disk.NewMem(), disk.Op.Changes)
		w.peer = w.addSpoke("near", machine{addr: "10.2.0.2", data: disk.NewMem(), cache: cache, link: w.faultOf(peerNode)})
	}
	time.Sleep(10 * time.Second) // for the nodes to learn of each other
	w.must(w.near.checkFiles(ctx, "cached"))
	w.must(w.copyToStandby(ctx, ""))
	w.until("all is well at first", w.checkHealthy)
}
