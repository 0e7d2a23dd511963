package busy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/internal/testenv"
)

const (
	filesPerDir = 1000
	batchSize   = 8
	stepTime    = 100 * time.Millisecond
	// longestEpoch shortens the steps for a large data set, because idle simulated time costs CPU time too.
	longestEpoch = 10 * time.Second
)

// sizes are the parameters of a run.
type sizes struct {
	nodes, sites, files, fileBytes, checkpointBytes int
}

func sizesFromEnvironment(t *testing.T) sizes {
	get := func(name, otherwise string) int {
		n, err := strconv.Atoi(cmp.Or(os.Getenv(name), otherwise))
		if err != nil || n < 1 {
			t.Fatalf("%s must be a positive number", name)
		}
		return n
	}
	s := sizes{
		nodes: get("SPOKEFS_NODES", "6"), sites: get("SPOKEFS_SITES", "2"), files: get("SPOKEFS_FILES", "300"),
		fileBytes: get("SPOKEFS_FILE_KIB", "20") << 10, checkpointBytes: get("SPOKEFS_CHECKPOINT_KIB", "256") << 10,
	}
	s.fileBytes = get("SPOKEFS_FILE_BYTES", strconv.Itoa(s.fileBytes))
	if s.sites > min(s.nodes, 255) || s.files < s.nodes {
		t.Fatalf("%+v: want at most 255 sites, a node for each site and a file for each node", s)
	}
	return s
}

func content(kind byte, i, size int) []byte {
	seed, p := [32]byte{8: kind}, make([]byte, size)
	binary.LittleEndian.PutUint64(seed[:], uint64(i))
	rand.NewChaCha8(seed).Read(p)
	return p
}

func samplePath(i int) string { return fmt.Sprintf("/%05d/%08d.jpg", i/filesPerDir, i) }

func expectFile(ctx context.Context, fs fabric.FS, path string, want []byte) error {
	var got bytes.Buffer
	if err := fsutil.ReadFile(ctx, fs, path, &got); err != nil || !bytes.Equal(got.Bytes(), want) {
		return fmt.Errorf("%s is wrong: %v", path, err)
	}
	return nil
}

// worker is one rank of a job. Each site runs a job of its own on the whole data set.
type worker struct {
	*spokenode.Remote
	sizes
	id, site, rank, ranks int
	firstBatch            time.Duration
}

// list walks the data set, as ImageFolder does at every rank.
func (w *worker) list(ctx context.Context, fs fabric.FS, dir fabric.Ino) (files int, err error) {
	for e, err := range fs.ReadDir(ctx, dir, fabric.Pos{}) {
		n := 1
		if err == nil && e.Attr.Type == fabric.TypeDir {
			n, err = w.list(ctx, fs, e.Attr.Ino)
		}
		if err != nil {
			return 0, err
		}
		files += n
	}
	return files, nil
}

// epoch reads the rank's part of the order of PyTorch's DistributedSampler, in batches.
func (w *worker) epoch(ctx context.Context, epoch int) error {
	began := time.Now()
	fs, err := root(w.Remote, "set")
	if err != nil {
		return err
	}
	if epoch == 0 {
		if n, err := w.list(ctx, fs, fs.Root()); err != nil || n != w.files {
			return fmt.Errorf("listed %d files: %v", n, err)
		}
	}
	mine := randperm.Shard(randperm.Perm(uint32(10*w.site+epoch), w.files), w.ranks, w.rank)
	for batch := range slices.Chunk(mine, batchSize) {
		var loaders errgroup.Group
		for _, i := range batch {
			loaders.Go(func() error { return expectFile(ctx, fs, samplePath(int(i)), content('s', int(i), w.fileBytes)) })
		}
		if err := loaders.Wait(); err != nil {
			return err
		}
		w.firstBatch = cmp.Or(w.firstBatch, time.Since(began))
		time.Sleep(min(stepTime, longestEpoch*batchSize/time.Duration(len(mine))))
	}
	return nil
}

func (w *worker) shard(checkpoint byte) (path string, data []byte) {
	return fmt.Sprintf("/checkpoints/%c-%d", checkpoint, w.id), content(checkpoint, w.id, w.checkpointBytes)
}

// save writes the rank's part of a checkpoint into a directory that all share.
func (w *worker) save(ctx context.Context, checkpoint byte) error {
	fs, err := root(w.Remote, "main")
	if err != nil {
		return err
	}
	path, data := w.shard(checkpoint)
	return writeFile(ctx, fs, path, data, true)
}

func writeFile(ctx context.Context, fs fabric.FS, name string, data []byte, sync bool) error {
	dir, err := fsutil.Lookup(ctx, fs, path.Dir(name))
	if err != nil {
		return err
	}
	a, _, err := fs.Make(ctx, dir.Ino, path.Base(name), fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	if err != nil {
		return err
	}
	f, err := fs.Open(ctx, a.Ino, fabric.OpenWrite)
	if err != nil {
		return err
	}
	if _, _, err = f.WriteAt(ctx, data, 0); err == nil && sync {
		err = f.Sync(ctx)
	}
	return cmp.Or(err, f.Close(ctx))
}

// publishDataSet writes the files at a node beside the hub, and makes the portal "set" for a snapshot of them.
func (w *world) publishDataSet(s sizes) (live fabric.FS) {
	t, ctx := w.t, w.t.Context()
	n, err := w.startSpoke(ctx, w.token(0, 1), 0, 10)
	must(t, err)
	live, err = root(n, "main")
	must(t, err)
	must(t, fsutil.MkdirAll(ctx, live, "/checkpoints"))
	inline := s.fileBytes <= 1<<10
	if inline {
		w.createInline(s)
	}
	for i := 0; i < s.files && !inline; i++ {
		if i%filesPerDir == 0 {
			must(t, fsutil.MkdirAll(ctx, live, path.Dir("/set"+samplePath(i))))
		}
		must(t, writeFile(ctx, live, "/set"+samplePath(i), content('s', i, s.fileBytes), false))
	}
	leader := w.leader()
	must(t, leader.admin.TakeSnapshot(ctx, admin.Snapshot{Namespace: "main", Name: "v1", Path: "/set"}))
	must(t, leader.admin.SetPortal(ctx, system.Portal{Name: "set", Namespace: "main", Path: "/set", Snapshot: "v1"}))
	w.until("the hub has written the catalogue", func() bool { return w.catalogued.Load() })
	return live
}

// startWorkers starts the nodes, and waits until those of each site know each other.
func (w *world) startWorkers(s sizes) (all []*worker) {
	var starting errgroup.Group
	starting.SetLimit(50)
	for site := range s.sites {
		ranks := s.nodes*(site+1)/s.sites - s.nodes*site/s.sites
		token := w.token(site+1, ranks)
		for rank := range ranks {
			n := &worker{sizes: s, id: len(all), site: site, rank: rank, ranks: ranks}
			all = append(all, n)
			starting.Go(func() (err error) {
				n.Remote, err = w.startSpoke(w.t.Context(), token, site+1, rank)
				return err
			})
		}
	}
	must(w.t, starting.Wait())
	w.t.Logf("the nodes have started after %v", time.Since(w.began))
	addrs := make([][]string, s.sites)
	for _, n := range all {
		addrs[n.site] = append(addrs[n.site], n.Peers().Addr())
	}
	time.Sleep(time.Second)
	for _, n := range all { // what gossip has missed would come a minute or two later, which takes long to simulate
		must(w.t, n.Peers().Join(addrs[n.site]))
	}
	w.until("the nodes of each site know each other", func() bool {
		return !slices.ContainsFunc(all, func(n *worker) bool { return len(n.Peers().Members()) != n.ranks })
	})
	return all
}

// periodic are the calls that an idle node makes too.
var periodic = []string{"Renew", "Site", "Hello", "Events"}

// phase is what all workers do together.
type phase struct {
	calls  map[string]int64 // without the periodic ones
	copies float64          // of the data set that crossed the WAN, at the site with the most
}

func (p phase) metadataCalls() int64 {
	return p.calls["Lookup"] + p.calls["List"] + p.calls["Acquire"] + p.calls["Peek"]
}

func (w *world) run(name string, workers []*worker, work func(context.Context, *worker) error) phase {
	received := func() []int64 {
		bySite := make([]int64, workers[0].sites)
		for _, n := range workers {
			var s admin.Status
			n.Describe(&s)
			bySite[n.site] += s.Wan.Stored
		}
		return bySite
	}
	began, callsBefore, receivedBefore := time.Now(), w.calls(), received()
	all, ctx := errgroup.WithContext(w.t.Context())
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	for _, n := range workers {
		all.Go(func() error { return work(ctx, n) })
	}
	must(w.t, all.Wait())

	p, total := phase{calls: w.calls()}, int64(0)
	for method := range p.calls {
		if p.calls[method] -= callsBefore[method]; !slices.Contains(periodic, method) {
			total += p.calls[method]
		}
	}
	for site, bytes := range received() {
		p.copies = max(p.copies, float64(bytes-receivedBefore[site])/float64(workers[0].files*workers[0].fileBytes))
	}
	maps.DeleteFunc(p.calls, func(_ string, n int64) bool { return n == 0 })
	w.t.Logf("%s: %v, %.3f copies per site, hub heap %d MiB, %d hub calls beside the periodic ones; all: %v",
		name, time.Since(began).Round(time.Millisecond), p.copies, hubHeap(w.t)>>20, total, p.calls)
	return p
}

// All nodes list a data set in a snapshot's portal, train for two epochs and save a checkpoint after each. The hub's leader
// dies while they save the first.
func TestBusyNodes(t *testing.T) {
	testenv.Long(t)
	s := sizesFromEnvironment(t)
	t.Logf("%+v", s)
	cpu := newCPUProfile(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		live := w.publishDataSet(s)
		workers := w.startWorkers(s)
		t.Logf("idle: hub heap %d MiB", hubHeap(t)>>20)

		cpu.start(t)
		first := w.run("epoch 1", workers, func(ctx context.Context, n *worker) error { return n.epoch(ctx, 0) })
		slices.SortFunc(workers, func(a, b *worker) int { return cmp.Compare(a.firstBatch, b.firstBatch) })
		t.Logf("first batch: %v at the median node, %v at the last", workers[len(workers)/2].firstBatch, workers[len(workers)-1].firstBatch)
		time.AfterFunc(250*time.Millisecond, w.leader().kill)
		w.run("checkpoint 1, without the leader", workers, func(ctx context.Context, n *worker) error { return n.save(ctx, 'a') })
		second := w.run("epoch 2", workers, func(ctx context.Context, n *worker) error { return n.epoch(ctx, 1) })
		w.run("checkpoint 2", workers, func(ctx context.Context, n *worker) error { return n.save(ctx, 'b') })
		hub, all := cpu.stop(t)
		t.Logf("CPU time of the job: %v in the hub, of %v", hub, all)

		var checks errgroup.Group
		checks.SetLimit(32)
		for _, n := range workers {
			if lost := n.Namespaces()["main"].Counts().SessionsLost; lost > 0 {
				t.Errorf("node %d has lost %d sessions", n.id, lost)
			}
			for _, checkpoint := range []byte("ab") {
				checks.Go(func() error {
					path, data := n.shard(checkpoint)
					return expectFile(t.Context(), live, path, data)
				})
			}
		}
		must(t, checks.Wait())
		if first.copies > 1.1 || second.copies > 0.01 {
			t.Errorf("%.3f and %.3f copies crossed a site's WAN in the two epochs", first.copies, second.copies)
		}
		for _, p := range []phase{first, second} { // each loader asks for the one right at the start, and of a new leader
			if n := p.metadataCalls(); n > 2*(batchSize+2)*int64(s.nodes) {
				t.Errorf("%d nodes made %d calls for metadata in an epoch", s.nodes, n)
			}
		}
	})
}
