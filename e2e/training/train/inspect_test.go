package train

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/randperm"
)

// A job on a real mount is recognised, explained and traced, and its trace can be replayed.
func TestJobsExplainAndTrace(t *testing.T) {
	// The folders are too large to be fetched whole. Otherwise the node might do that and never look for a job.
	const files, perFolder, size, seed = 400, 100, 20_000, 4242
	s := newSmallCache(t)
	name := func(i int32) string { return fmt.Sprintf("set/c%d/%03d.jpg", i/perFolder, i) }
	for i := range int32(files) {
		s.must(s.hub.Admin.MakeDir(s.Context(), testbed.Portal, filepath.Dir("/"+name(i))))
		s.must(s.hub.Admin.Write(s.Context(), testbed.Portal, name(i), io.LimitReader(rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}), size)))
	}
	read := func(order []int32) {
		for _, i := range order {
			_, err := os.ReadFile(filepath.Join(s.spoke.Address, name(i)))
			s.must(err)
		}
	}
	order := randperm.Perm(seed, files)

	// A node with prefetch off fetches nothing else, whatever the portal says.
	s.must(s.hub.Admin.SetPortal(s.Context(), system.Portal{Name: testbed.Portal, Namespace: testbed.Portal, Path: "/", Prefetch: "eager"}))
	read(order[:100])
	s.spokefs(true, "0 B of 19.5 KiB cached", "explain", filepath.Join(s.spoke.Address, name(order[100])))
	s.spokefs(true, "Prefetch is off", "explain", testbed.Portal+":"+name(order[100]))
	s.spokefs(false, "not a regular file", "explain", testbed.Portal+":set")

	spoke, err := s.hub.StartSpoke(s.Context(), testbed.SpokeConfig{Link: "2ms", Cache: 64 << 20, Protocol: "fuse", Mode: "frugal"})
	s.must(err)
	t.Cleanup(func() { s.must(spoke.Stop()) })
	off := s.spoke
	defer func() { s.spoke = off }()
	s.spoke = spoke
	trace := exec.CommandContext(s.Context(), s.bin, "trace", testbed.Portal, "-o", "-", "--socket", spoke.Socket)
	out, err := trace.StdoutPipe()
	s.must(err)
	s.must(trace.Start())
	lines := bufio.NewScanner(out)
	lines.Scan() // the head is written once the node is recording
	awaitJob := func(patterns ...string) {
		harness.Eventually(t, fmt.Sprintf("a job with one of the patterns %q", patterns), func() error {
			reports, err := spoke.Admin.Jobs(s.Context())
			shown := func(pattern string) bool { return strings.Contains(reports[0].Jobs[0].Pattern, pattern) }
			if err == nil && !slices.ContainsFunc(patterns, shown) {
				err = fmt.Errorf("%+v", reports)
			}
			return err
		})
	}
	seeded := fmt.Sprint("shuffled with seed ", seed)
	read(order[:32])
	awaitJob("epochs", seeded) // the search for the seed starts only at a read after the files have been listed
	read(order[32:100])
	awaitJob(seeded)

	// The portal's mode counts before the node's: in frugal mode the rest would not come.
	harness.Eventually(t, "the last file is cached", func() error {
		x, err := spoke.Admin.Explain(s.Context(), testbed.Portal, name(order[files-1]))
		if err == nil && x.Cached != size {
			err = fmt.Errorf("%+v", x)
		}
		return err
	})
	s.spokefs(true, `job 1: "/set", 400 files`, "jobs")
	s.spokefs(true, "The job will read it after about", "explain", testbed.Portal+":"+name(order[150]))

	var recorded strings.Builder
	for !strings.Contains(recorded.String(), name(order[99])) && lines.Scan() {
		fmt.Fprintln(&recorded, lines.Text())
	}
	s.must(trace.Process.Signal(os.Interrupt))
	io.Copy(io.Discard, out)
	s.must(trace.Wait())
	if rows := strings.Count(recorded.String(), ",20000\n"); rows < 100 {
		t.Errorf("the trace has %d rows:\n%s", rows, &recorded)
	}
	file := filepath.Join(t.TempDir(), "job.csv")
	s.must(os.WriteFile(file, []byte(recorded.String()), 0o600))
	if text, err := exec.Command(s.bin, "bench", "prefetch", "--trace", file).CombinedOutput(); err != nil || !strings.Contains(string(text), "job.csv") {
		t.Errorf("replay: %v\n%s", err, text)
	}
}
