package train

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/e2e/harness"
)

// smallCache is a spoke with a cache of 64 MiB and no prefetching, and its hub.
type smallCache struct {
	testing.TB
	bin   string
	hub   *testbed.Hub
	spoke *testbed.Spoke
}

func newSmallCache(t testing.TB) *smallCache {
	needFUSE(t)
	s := &smallCache{TB: t}
	dir, err := os.MkdirTemp("", "warm") // short, because sockets are created below it
	s.must(err)
	t.Cleanup(func() { s.must(os.RemoveAll(dir)) })
	s.bin, err = harness.Binary()
	s.must(err)
	s.hub, err = testbed.StartHub(t.Context(), testbed.HubConfig{Binary: s.bin, Dir: dir})
	s.must(err)
	t.Cleanup(func() { s.must(s.hub.Stop()) })
	s.spoke, err = s.hub.StartSpoke(t.Context(), testbed.SpokeConfig{Link: "2ms", Cache: 64 << 20, Protocol: "fuse", NoPrefetch: true})
	s.must(err)
	t.Cleanup(func() { s.must(s.spoke.Stop()) })
	return s
}

func (s *smallCache) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// put writes a file of incompressible MiBs at the hub.
func (s *smallCache) put(name string, mib int64) {
	var seed [32]byte
	copy(seed[:], name)
	s.must(s.hub.Admin.MakeDir(s.Context(), testbed.Portal, filepath.Dir("/"+name)))
	s.must(s.hub.Admin.Write(s.Context(), testbed.Portal, name, io.LimitReader(rand.NewChaCha8(seed), mib<<20)))
}

// spokefs runs a command against the spoke, and checks its exit status and output.
func (s *smallCache) spokefs(ok bool, want string, args ...string) {
	s.Helper()
	out, err := exec.Command(s.bin, append(args, "--socket", s.spoke.Socket)...).CombinedOutput()
	if (err == nil) != ok || !strings.Contains(string(out), want) {
		s.Fatalf("spokefs %s: %v; want %q in:\n%s", args, err, want, out)
	}
}

// wantCached reads files at the spoke, and checks whether that fetched content from the hub.
func (s *smallCache) wantCached(want bool, names ...string) {
	s.Helper()
	for _, name := range names {
		before, err := s.spoke.Admin.Status(s.Context())
		s.must(errors.Join(err, s.spoke.Admin.Read(s.Context(), testbed.Portal, name, io.Discard)))
		after, err := s.spoke.Admin.Status(s.Context())
		s.must(err)
		if fetched := after.Wan.Raw - before.Wan.Raw; (fetched == 0) != want {
			s.Fatalf("reading %s fetched %d bytes; want cached = %v", name, fetched, want)
		}
	}
}

func TestWarmAndEvict(t *testing.T) {
	s := newSmallCache(t)
	for _, name := range []string{"d/a/1.jpg", "d/a/2.txt", "d/b/3.jpg", "d/c/4.jpg", "d/c/5.jpg"} {
		s.put(name, 1)
	}
	s.spokefs(true, "1 more file did not fit", "warm", filepath.Join(s.spoke.Address, "d"), "--include=*.jpg", "--exclude=b", "--budget=2MiB")
	s.wantCached(true, "d/a/1.jpg", "d/c/4.jpg")
	s.wantCached(false, "d/a/2.txt", "d/b/3.jpg", "d/c/5.jpg")
	s.spokefs(true, "of 2 files", "evict", "bench:/d/c")
	s.wantCached(true, "d/a/1.jpg")
	s.wantCached(false, "d/c/4.jpg")

	s.spokefs(false, "not exist", "warm", "bench:/none")
	s.spokefs(false, "syntax error in pattern", "warm", "bench:/d", "--include=[")
	s.spokefs(false, "not on a mount", "warm", s.TempDir())
	s.spokefs(false, "no job 9", "warm", "wait", "9")
}

func TestWarmCancelResumeAndRestart(t *testing.T) {
	s := newSmallCache(t)
	s.put("d/1", 3)
	s.put("d/2", 3)
	s.spokefs(true, "1 file (", "warm", "bench:/d/1")
	s.spokefs(true, "2 files", "warm", "bench:/d")
	s.spokefs(true, "evicted", "evict", "bench:/d")
	// With the hub paused, the job cannot finish before it is canceled.
	s.must(s.hub.Signal(syscall.SIGSTOP))
	resume := func() { s.must(s.hub.Signal(syscall.SIGCONT)) }
	defer resume()
	_, err := s.spoke.Admin.ResumeWarm(s.Context(), 2)
	s.must(err)
	s.spokefs(true, "job 2 is canceled", "warm", "cancel", "2")
	resume()
	s.must(s.spoke.Restart(s.Context()))
	s.spokefs(false, "warm resume 2", "warm", "wait", "2")
	s.spokefs(true, "2 files", "warm", "resume", "2")
	s.wantCached(true, "d/1", "d/2")
}

func TestPins(t *testing.T) {
	s := newSmallCache(t)
	s.put("keep/1", 8)
	s.put("other", 48)
	s.put("big", 56)
	s.spokefs(true, "cached and pinned", "pin", "bench:/keep")
	s.spokefs(false, "needs 56.0 MiB, but only 43.2 MiB are available", "pin", "bench:/big")
	s.spokefs(false, "needs 48.0 MiB, but only 43.2 MiB are available", "pin", "bench:/other")
	s.put("keep/2", 1)
	s.spokefs(true, "job 1: 2 files", "pin", "bench:/keep")

	s.must(s.spoke.Restart(s.Context()))
	s.spokefs(true, "cached and pinned", "warm", "wait", "1")
	s.wantCached(false, "big", "other") // more than the cache holds
	s.spokefs(true, "are pinned and stay", "evict", "bench:/")
	s.wantCached(true, "keep/1", "keep/2")

	s.spokefs(false, "no pin at or below", "unpin", "bench:/kee")
	s.spokefs(true, `unpinned "bench:/keep"`, "unpin", "bench:/")
	s.spokefs(true, "evicted", "evict", "bench:/keep")
	s.wantCached(false, "keep/1")
	s.spokefs(true, "cached and pinned", "pin", "bench:/other")
}
