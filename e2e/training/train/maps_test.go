package train

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/prefetch"
)

// withPrefetch replaces the spoke by a cold one that prefetches.
func (s *smallCache) withPrefetch(link string, cache int64) {
	spoke, err := s.hub.StartSpoke(s.Context(), testbed.SpokeConfig{Link: link, Cache: cache, Protocol: "fuse"})
	s.must(err)
	first := s.spoke
	s.spoke = spoke
	s.Cleanup(func() {
		s.spoke = first
		s.must(spoke.Stop())
	})
}

// fetched returns the bytes of content that have crossed the link.
func (s *smallCache) fetched() int64 {
	status, err := s.spoke.Admin.Status(s.Context())
	s.must(err)
	return status.Wan.Raw
}

// jobs returns the spoke's jobs.
func (s *smallCache) jobs() []prefetch.Job {
	reports, err := s.spoke.Admin.Jobs(s.Context())
	s.must(err)
	return reports[0].Jobs
}

// bytesPerFault maps a file, touches it at random, and returns what the kernel read for each touch.
func (s *smallCache) bytesPerFault(name string, want []byte) int64 {
	const touches = 16
	read := func() (bytes int64) {
		for _, job := range s.jobs() {
			bytes += job.Read
		}
		return bytes
	}
	before := read()
	f, err := os.Open(filepath.Join(s.spoke.Address, name))
	s.must(err)
	defer f.Close()
	mapped, err := syscall.Mmap(int(f.Fd()), 0, len(want), syscall.PROT_READ, syscall.MAP_SHARED)
	s.must(err)
	defer syscall.Munmap(mapped)
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(touches) {
		if off := len(want) / touches * (2*i + 1) / 2; !bytes.Equal(mapped[off:off+100], want[off:off+100]) {
			s.Fatalf("%s has wrong bytes at %d", name, off)
		}
	}
	return (read() - before) / touches
}

func TestPageFaultsOfAColdFileAreCheap(t *testing.T) {
	harness.Root(t) // only root can set the kernel's window
	s := newSmallCache(t)
	s.withPrefetch("10ms", 256<<20)
	data := make([]byte, 48<<20)
	rand.NewChaCha8([32]byte{1}).Read(data)
	s.must(errors.Join(
		s.hub.Admin.Write(s.Context(), testbed.Portal, "model.pt", bytes.NewReader(data[:20<<20])),
		s.hub.Admin.Write(s.Context(), testbed.Portal, "tokens.bin", bytes.NewReader(data))))

	// Opening a file whose format is read in large pieces leaves the window wide.
	f, err := os.Open(filepath.Join(s.spoke.Address, "model.pt"))
	s.must(err)
	var st syscall.Stat_t
	s.must(errors.Join(syscall.Fstat(int(f.Fd()), &st), f.Close()))
	window, err := os.ReadFile("/sys/class/bdi/0:" + strconv.Itoa(int(unix.Minor(st.Dev))) + "/read_ahead_kb")
	if strings.TrimSpace(string(window)) != "1024" {
		t.Errorf("the window is %q KiB, want 1024: %v", window, err)
	}

	if got := s.bytesPerFault("tokens.bin", data); got > 256<<10 || s.fetched() > 16*512<<10 {
		t.Errorf("the kernel read %d bytes for each fault, and %d crossed the link in all", got, s.fetched())
	}
	if job := s.jobs()[0]; job.Fetched < s.fetched()*3/4 || job.Fetched > s.fetched()*5/4 {
		t.Errorf("the job reports %d bytes fetched, and the link %d", job.Fetched, s.fetched())
	}
	s.spokefs(true, "fetched ", "jobs")

	table := data[:20<<20]
	rand.NewChaCha8([32]byte{2}).Read(table)
	s.must(s.hub.Admin.Write(s.Context(), testbed.Portal, "table.arrow", bytes.NewReader(table)))
	if got := s.bytesPerFault("table.arrow", table); got > 64<<10 {
		t.Errorf("the kernel read %d bytes for each fault in an Arrow file", got)
	}
}
