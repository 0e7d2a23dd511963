package spoke_test

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// createAsAKernel makes the calls with which a mount creates and writes a file. A kernel lets one thread at a time create in a
// directory, so the ranks of a node behave like one loop.
func (s *farSite) createAsAKernel(dir fabric.Ino, name string) {
	ctx, fs := s.t.Context(), s.fs()
	a, err := fs.Stat(ctx, dir)
	s.must(err)
	if _, err := fs.Lookup(ctx, dir, name); fabric.CodeOf(err) != fabric.NotExist {
		s.t.Errorf("%s: %v", name, err)
	}
	if a.Fresh == 0 { // it checks the directory's mode again
		_, err = fs.Stat(ctx, dir)
		s.must(err)
	}
	a, _, err = fs.Make(ctx, dir, name, fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	s.must(err)
	f, err := fs.Open(ctx, a.Ino, fabric.OpenWrite)
	s.must(err)
	s.must(cmp.Or(s.write(f, "shard"), f.Close(ctx)))
	time.Sleep(2 * time.Millisecond)
}

// tripsToShareADirectory returns how long it takes until each node has published its files in one directory. The nodes start
// one after another within spread.
func tripsToShareADirectory(t *testing.T, nodes, files int, spread time.Duration) (n int) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		sites := make([]*farSite, nodes)
		for i := range sites {
			s := &farSite{t: t, who: fabric.Cred{Commit: fabric.CommitSync}}
			s.Spoke, s.Link = h.Far(fmt.Sprint("node", i), spoke.Config{}, rtt)
			s.DelayEvents()
			sites[i] = s
		}
		dir := sites[0].mkdir("d")
		var all sync.WaitGroup
		for i, s := range sites {
			all.Go(func() {
				time.Sleep(spread * time.Duration(i) / time.Duration(nodes))
				for j := range files {
					s.createAsAKernel(dir, fmt.Sprint(i, "-", j))
				}
				s.must(s.FlushAll(t.Context()))
			})
		}
		n = trips(all.Wait)
		t.Logf("%d nodes with %d files each, starting within %v: %d round trips", nodes, files, spread, n)
		if got := len(sites[0].entries("d")); got != nodes*files {
			t.Errorf("the directory has %d files", got)
		}
	})
	return n
}

func TestTwoNodesTakeTurnsAtADirectory(t *testing.T) {
	const files = 120
	for _, spread := range []time.Duration{0, rtt / 3, rtt, 3 * rtt, 7 * rtt, 11 * rtt} {
		if tripsToShareADirectory(t, 2, files, spread) > files {
			t.Error("want at most one round trip for each file of a node")
		}
	}
}

// SPOKEFS_NODES sets the number of nodes.
func TestACheckpointDoesNotSlowDownWithMoreNodes(t *testing.T) {
	const ranks = 8
	nodes := must[int](t)(strconv.Atoi(cmp.Or(os.Getenv("SPOKEFS_NODES"), "32")))
	for _, spread := range []time.Duration{0, 3 * rtt} {
		if tripsToShareADirectory(t, nodes, ranks, spread) > 10*ranks {
			t.Error("want at most 10 round trips for each file of a node, however many nodes there are")
		}
	}
}

// git checkout examines all files, and then removes and creates each one that differs.
func TestRoundTripsOfACheckout(t *testing.T) {
	for _, folders := range []int{1, 40} {
		twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
			files := b.makeTree(folders, 400/folders)
			for _, p := range files {
				a.ino(p)
			}
			n := trips(func() {
				for i := 1; i < len(files); i += 4 {
					a.ino(files[i])
					a.must(a.remove(files[i]))
					a.add(files[i], "new")
				}
			})
			if t.Logf("100 files in %d directories: %d round trips", folders, n); n > 40 {
				t.Error("want at most 40")
			}
			b.sees(files[396], "text")
			b.sees(files[397], "new")
		})
	}
}

// No two of the changed files are in one directory or in siblings, so no run begins.
func TestRoundTripsOfAScatteredCheckout(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, _, b *farSite) {
		var files []string
		for i := range 20 {
			b.mkdir(fmt.Sprint(i))
			b.mkdir(fmt.Sprint(i, "/src"))
			files = append(files, fmt.Sprint(i, "/src/f"))
			b.sync(b.add(files[i], "text"))
		}
		time.Sleep(10 * time.Second)
		b.who.Commit = fabric.CommitSync
		n := trips(func() {
			for _, p := range files {
				b.must(b.remove(p))
				b.add(p, "new")
			}
		})
		if t.Logf("20 files: %d round trips", n); n > 41 { // the last one is the removals' head starts
			t.Error("want at most 41")
		}
	})
}
