package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/crashfs"
	"github.com/spokefs/spokefs/e2e/harness"
)

// The sites of a rig. Faults strike west.
const west, east = 0, 1

const lease = 5 * time.Second

// rig is the nodes of a hub on MinIO and two spokes with a FUSE mount. Each node is a process with a network
// namespace, a disk and clocks of its own, all of which can fail.
type rig struct {
	*harness.World
	net    *harness.Net
	spokes []*harness.Node
	mounts []string
	disks  map[string]*crashfs.Disk // by data folder
	store  *harness.MinIO
	// hinder, if set, comes before each request to the store; false: it has answered.
	hinder atomic.Pointer[func(w http.ResponseWriter) bool]
	chance *rand.Rand
	rounds int
}

// bystanders is how many files there are that west never touches.
const bystanders = 10

func openRig(t *testing.T, voters int) *rig {
	needsFUSE(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	r := &rig{net: harness.OpenNet(t), store: harness.OpenMinIO(t), disks: map[string]*crashfs.Disk{}, chance: rand.New(rand.NewPCG(seed, 0))}
	spec := harness.Spec{Lease: lease, Cluster: true, Store: r.proxy(t), Net: r.net, Jumps: true, Disk: r.mountDisk}
	r.World, r.spokes, r.mounts = openCluster(t, voters, spec)
	must(t, os.Mkdir(filepath.Join(r.mounts[east], "bystanders"), 0o755))
	for i := range bystanders {
		must(t, write(filepath.Join(r.mounts[east], "bystanders"), i))
	}
	return r
}

func (r *rig) mountDisk(dir string) (unmount func() error, err error) {
	r.disks[dir], err = crashfs.Mount(dir)
	return r.disks[dir].Unmount, err
}

// proxy shows the store in the rig's network.
func (r *rig) proxy(t *testing.T) *harness.MinIO {
	to, err := url.Parse(r.store.Endpoint)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	var l net.Listener
	must(t, r.net.Switch.Do(func() (err error) {
		l, err = net.Listen("tcp", r.net.Switch.Addr+":0")
		return err
	}))
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if hinder := r.hinder.Load(); hinder == nil || (*hinder)(w) {
			proxy.ServeHTTP(w, req)
		}
	})}
	go srv.Serve(l)
	t.Cleanup(func() { srv.Close() })
	return &harness.MinIO{Endpoint: "http://" + l.Addr().String(), Access: r.store.Access, Secret: r.store.Secret, Bucket: r.store.Bucket}
}

// round is one fault under load.
type round struct {
	*rig
	*load
}

// fault is something that goes wrong, and is right again when it returns.
type fault struct {
	name   string
	strike func(r round)
	// unseen: no call of a client may fail.
	unseen bool
}

var faults = []fault{
	{"nothing", func(round) {}, true},
	{"rolling restart", round.rollingRestart, true},
	{"leader killed", func(r round) { r.kill(r.leader()) }, true},
	{"leader stopped", func(r round) { r.stop(r.leader(), west, east) }, false},
	{"leader cut off", func(r round) { r.partition([]*harness.Node{r.leader()}, r.Hubs(), bothWays, west, east) }, false},
	{"leader cut off one way", func(r round) { r.partition([]*harness.Node{r.leader()}, r.Hubs(), oneWay, west, east) }, false},
	{"spoke killed", func(r round) { r.kill(r.spokes[west]) }, false},
	{"spoke stopped beyond its lease", func(r round) { r.stop(r.spokes[west], east) }, false},
	{"spoke cut off", func(r round) { r.partition(r.spokes[:1], r.Hubs(), bothWays, east) }, false},
	{"spoke not heard", func(r round) { r.partition(r.spokes[:1], r.Hubs(), oneWay, east) }, false},
	{"spoke hears nothing", func(r round) { r.partition(r.Hubs(), r.spokes[:1], oneWay, east) }, false},
	{"link flaps", round.flap, false},
	{"clocks jump", round.jump, true},
	{"disk of a spoke full", round.fillSpoke, false},
	{"disk of the leader full", round.fillLeader, false},
	{"power lost at a spoke", func(r round) { r.blackout(r.spokes[west]) }, false},
	{"power lost at the leader", func(r round) { r.blackout(r.leader()) }, true},
	{"power lost at all hub nodes", func(r round) { r.blackout(r.Hubs()...) }, false},
	{"store stopped", round.stopStore, true},
	{"store slow", func(r round) { r.hinderStore(func(http.ResponseWriter) bool { time.Sleep(time.Second); return true }) }, true},
	{"store answers 503", func(r round) {
		refuse := func(w http.ResponseWriter) bool { w.WriteHeader(http.StatusServiceUnavailable); return false }
		r.hinderStore(refuse, "SpokefsBucketFailing")
	}, true},
}

// TestChaos lets each fault strike once.
func TestChaos(t *testing.T) {
	r := openRig(t, 3)
	for _, f := range faults {
		r.run(t, f)
	}
}

// A hub of five goes on without any two of its nodes, the leader among them.
func TestFiveVoters(t *testing.T) {
	r := openRig(t, 5)
	r.run(t, fault{"two killed", func(r round) {
		two, _ := r.minority()
		for _, n := range two {
			n.Kill()
		}
		r.progress(west, east)
		r.awaitMissed(two...)
		for _, n := range two {
			must(r.t, n.Start(r.t.Context()))
		}
	}, true})
	r.run(t, fault{"two cut off from three", func(r round) {
		two, three := r.minority()
		r.partition(two, three, bothWays, west, east)
	}, false})
	r.run(t, fault{"power lost at three", func(r round) {
		two, three := r.minority()
		r.blackout(append(two, three[0])...)
	}, false})
}

// minority is the leader with one other node, and the rest.
func (r round) minority() (two, rest []*harness.Node) {
	leader, rest, err := r.Leader(r.t.Context())
	must(r.t, err)
	return []*harness.Node{leader, rest[0]}, rest[1:]
}

// TestRandomKills kills any node, again and again, for SPOKEFS_KILLS.
func TestRandomKills(t *testing.T) {
	r := openRig(t, 3)
	nodes := slices.Concat(r.Hubs(), r.spokes)
	for end := time.Now().Add(duration(t, "SPOKEFS_KILLS", 15*time.Second)); time.Now().Before(end); {
		n := nodes[r.chance.IntN(len(nodes))]
		r.run(t, fault{name: filepath.Base(n.Data()), strike: func(r round) { r.kill(n) }})
	}
	t.Log(r.rounds, "kills")
}

// run makes one round. After it nothing acknowledged is lost, no read was stale, and fsck finds nothing.
func (r *rig) run(t *testing.T, f fault) {
	r.rounds++
	ok := t.Run(f.name, func(t *testing.T) {
		l := startLoad(t, r.mounts, fmt.Sprint("round-", r.rounds))
		l.progress(west, east)
		f.strike(round{r, l})
		l.progress(west, east)
		l.check()
		if errs := l.failures(); f.unseen && len(errs) > 0 {
			t.Errorf("%d calls failed, first: %v; sessions lost so far: %d at west, %d at east", len(errs), errs[0],
				r.spokes[west].TimesLogged("session lost"), r.spokes[east].TimesLogged("session lost"))
		}
		fsck(t, r.World, round{r, l}.leader())
	})
	if !ok {
		t.FailNow() // the rig is in no state for another
	}
}

func (r round) leader() *harness.Node {
	n, _, err := r.Leader(r.t.Context())
	must(r.t, err)
	return n
}

// hubBesides returns a hub node that is none of these.
func (r round) hubBesides(nodes ...*harness.Node) *harness.Node {
	return slices.DeleteFunc(r.Hubs(), func(n *harness.Node) bool { return slices.Contains(nodes, n) })[0]
}

// awaitMissed waits until the rest of the hub reports that it misses spoke nodes, or hub nodes.
func (r round) awaitMissed(nodes ...*harness.Node) {
	code := "SpokefsHubNodeDown"
	if slices.Contains(r.spokes, nodes[0]) {
		code = "SpokefsNodeUnreachable"
	}
	awaitFinding(r.t, r.hubBesides(nodes...), code)
}

// outlast lets a fault last beyond a lease, and until some sites have got on in spite of it. All the while east
// can read what west has not touched.
func (r round) outlast(sites ...int) {
	r.t.Helper()
	read := make(chan error, 1)
	go func() {
		var err error
		for end := time.Now().Add(lease + 2*time.Second); err == nil && time.Now().Before(end); time.Sleep(pace) {
			err = intact(filepath.Join(r.mounts[east], "bystanders"), rand.N(bystanders))
		}
		read <- err
	}()
	harness.Eventually(r.t, "east reads what west has not touched", func() error {
		if len(read) == 0 {
			return errors.New("a read hangs")
		}
		return nil
	})
	must(r.t, <-read)
	r.progress(sites...)
}

// kill kills a node, which is back at once or within two seconds.
func (r round) kill(n *harness.Node) {
	n.Kill()
	time.Sleep(time.Duration(r.chance.IntN(3)) * time.Second)
	must(r.t, n.Start(r.t.Context()))
}

func (r round) rollingRestart() {
	for _, n := range r.Hubs() {
		must(r.t, errors.Join(n.Stop(), n.Start(r.t.Context())))
		r.progress(west, east)
	}
}

func (r round) stop(n *harness.Node, goOn ...int) {
	must(r.t, n.Signal(syscall.SIGSTOP))
	defer n.Signal(syscall.SIGCONT)
	r.outlast(goOn...)
	r.awaitMissed(n)
}

// ways says whether a cut takes the answers too.
type ways bool

const oneWay, bothWays ways = false, true

func (r round) cut(from, to []*harness.Node, w ways) {
	for _, a := range from {
		for _, b := range to {
			must(r.t, r.net.Cut(a, b))
		}
	}
	if w == bothWays {
		r.cut(to, from, oneWay)
	}
}

func (r round) partition(from, to []*harness.Node, w ways, goOn ...int) {
	r.cut(from, to, w)
	defer func() { must(r.t, r.net.Heal()) }()
	r.outlast(goOn...)
	if len(to) < len(from) {
		from = to
	}
	r.awaitMissed(from...)
}

func (r round) flap() {
	for range 8 {
		r.cut(r.spokes[:1], r.Hubs(), bothWays)
		time.Sleep(time.Second)
		must(r.t, r.net.Heal())
		time.Sleep(time.Second)
	}
}

// jump sets wall clocks an hour ahead, an hour behind and right again, and has west wake from a suspend each time.
func (r round) jump() {
	for _, n := range []*harness.Node{r.spokes[west], r.leader()} {
		for range 3 {
			must(r.t, errors.Join(n.Signal(syscall.SIGUSR1), r.spokes[west].Signal(syscall.SIGUSR2)))
			r.progress(west, east)
		}
	}
}

func (r round) fillSpoke() {
	full := &r.disks[r.spokes[west].Data()].Full
	full.Store(true)
	defer full.Store(false)
	harness.Eventually(r.t, "a writer is told", func() error {
		if !errors.Is(errors.Join(r.failures()...), syscall.ENOSPC) {
			return errors.New("no ENOSPC")
		}
		return nil
	})
	r.progress(east)
	awaitFinding(r.t, r.spokes[west], "SpokefsJournalDiskFailing")
}

// fillLeader fills the leader's disk. A node that cannot write its log exits, and the others continue.
func (r round) fillLeader() {
	n := r.leader()
	full := &r.disks[n.Data()].Full
	full.Store(true)
	r.outliveNode(n, func() { full.Store(false) })
}

// outliveNode waits until a hub node has stopped itself and the others go on. It starts the node again after heal.
func (r round) outliveNode(n *harness.Node, heal func()) {
	harness.Eventually(r.t, "the node ends", func() error {
		if n.Running() {
			return errors.New("it runs")
		}
		return nil
	})
	r.progress(west, east)
	r.awaitMissed(n)
	heal()
	must(r.t, n.Start(r.t.Context()))
}

func (r round) blackout(nodes ...*harness.Node) {
	for _, n := range nodes {
		must(r.t, n.Signal(syscall.SIGKILL))
	}
	for _, n := range nodes {
		n.Kill()
		must(r.t, r.disks[n.Data()].Cut(r.chance))
	}
	errs := make([]error, len(nodes))
	var started sync.WaitGroup
	for i, n := range nodes {
		started.Go(func() { errs[i] = n.Start(r.t.Context()) })
	}
	started.Wait()
	must(r.t, errors.Join(errs...))
}

func (r round) stopStore() {
	r.store.Kill()
	r.outlast()
	awaitFinding(r.t, r.Hub, "SpokefsBucketFailing")
	must(r.t, r.store.Start(r.t.Context()))
}

func (r round) hinderStore(hinder func(http.ResponseWriter) bool, findings ...string) {
	r.hinder.Store(&hinder)
	defer r.hinder.Store(nil)
	r.outlast()
	for _, code := range findings {
		awaitFinding(r.t, r.Hub, code)
	}
}
