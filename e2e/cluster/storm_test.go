package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

// Two sites create, rename, append, read and list in one directory at full speed, for SPOKEFS_STORM. Nothing
// may deadlock, no append may be lost, and a call may fail only if it loses a race for a name.
func TestStorm(t *testing.T) {
	p := start(t, nil)
	must(t, os.WriteFile(filepath.Join(p.home, "log"), nil, 0o644))
	end := time.Now().Add(duration(t, "SPOKEFS_STORM", 5*time.Second))
	const clients, record = 8, "a record\n"
	kinds := []string{harness.Overwrite, harness.Rename, harness.Append, harness.ReadFile, harness.ReadDir, harness.Remove}
	var running, calls, appended atomic.Int64
	running.Store(clients)
	for c := range clients {
		go func() {
			defer running.Add(-1)
			chance := rand.New(rand.NewPCG(uint64(c), 0))
			for time.Now().Before(end) {
				op := harness.FileOp{Kind: kinds[chance.IntN(len(kinds))], Path: name(chance.IntN(6)), To: name(chance.IntN(6)), Data: []byte(record)}
				switch {
				case op.Kind == harness.ReadDir:
					op.Path = "."
				case op.Kind == harness.Append, op.Kind == harness.ReadFile && chance.IntN(2) == 0:
					op.Path = "log"
				}
				err := op.Do([]string{p.home, p.away}[c%2]).Err()
				if calls.Add(1); err != nil && !errors.Is(err, os.ErrNotExist) {
					t.Errorf("%s: %v", op.Kind, err)
				} else if op.Kind == harness.Append {
					appended.Add(1)
				}
			}
		}()
	}
	time.Sleep(time.Until(end))
	harness.Eventually(t, "all calls return", func() error {
		if n := running.Load(); n > 0 {
			return fmt.Errorf("%d hang", n)
		}
		return nil
	})
	t.Log(calls.Load(), "calls")
	for _, dir := range []string{p.home, p.away} {
		if got, err := os.ReadFile(filepath.Join(dir, "log")); err != nil || !bytes.Equal(got, bytes.Repeat([]byte(record), int(appended.Load()))) {
			t.Errorf("%s: %d records of %d, %v", dir, len(got)/len(record), appended.Load(), err)
		}
	}
	for _, n := range []*harness.Node{p.world.Hub, p.spoke} {
		if n.Logged("kernel cache invalidation failed") { // a deadlock that a time limit has broken
			t.Error("an invalidation hung")
		}
	}
	fsck(t, p.world, p.world.Hub)
}
