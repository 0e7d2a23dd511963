package cluster

import (
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

// openCluster starts a hub of so many nodes, and two spokes with a FUSE mount each.
func openCluster(t *testing.T, voters int, hub harness.Spec) (w *harness.World, spokes []*harness.Node, mounts []string) {
	t.Helper()
	needsFUSE(t)
	w = harness.Open(t, hub)
	for _, name := range []string{"hub-b", "hub-c", "hub-d", "hub-e"}[:voters-1] {
		if _, err := w.JoinHub(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}
	_, _, err := w.Leader(t.Context())
	must(t, err)
	for _, name := range []string{"west", "east"} {
		n, err := w.Join(t.Context(), name, harness.Spec{Wan: wan, Net: hub.Net, Disk: hub.Disk})
		if err != nil {
			t.Fatal(err)
		}
		dir := filepath.Join(w.Dir, name+"-mnt")
		if err := n.Mount(t.Context(), dir); err != nil {
			t.Fatal(err)
		}
		spokes, mounts = append(spokes, n), append(mounts, dir)
	}
	return w, spokes, mounts
}

// The node that leads is killed, one after another, while files are written with fsync at two spokes: no
// write fails, and every file is whole at both after.
func TestHubLeaderIsKilled(t *testing.T) {
	t.Parallel()
	w, _, mounts := openCluster(t, 3, harness.Spec{Lease: 5 * time.Second, Cluster: true})
	var mu sync.Mutex // guards what follows
	written := 0
	more := sync.NewCond(&mu)
	var longest time.Duration
	stop := make(chan struct{})
	var writers sync.WaitGroup
	count := make([]int, 8)
	for i := range count {
		writers.Go(func() {
			for n := i; ; n += len(count) {
				select {
				case <-stop:
					count[i] = n
					return
				default:
				}
				began := time.Now()
				if err := write(mounts[i%2], n); err != nil {
					t.Errorf("a write failed: %v", err)
				}
				mu.Lock()
				written++
				longest = max(longest, time.Since(began))
				more.Broadcast()
				mu.Unlock()
			}
		})
	}
	// await returns when n more files are written.
	await := func(n int) {
		mu.Lock()
		defer mu.Unlock()
		for n += written; written < n; {
			more.Wait()
		}
	}
	await(50)
	for range 3 {
		leader, _, err := w.Leader(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		leader.Kill()
		await(50)
		if err := leader.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	close(stop)
	writers.Wait()
	t.Logf("%d files; the longest write took %v", written, longest)
	for i, end := range count {
		for n := i; n < end; n += len(count) {
			for _, dir := range mounts {
				must(t, intact(dir, n))
			}
		}
	}
	for _, n := range w.Hubs() {
		fsck(t, w, n)
	}
}
