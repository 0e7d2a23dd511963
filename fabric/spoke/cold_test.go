package spoke_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
)

// Each case makes the calls that a front end makes for a file that nobody at its site has read.
func TestAColdSmallFileCostsOneRoundTrip(t *testing.T) {
	read := func(s *farSite, ino fabric.Ino, p []byte, off int) {
		f, err := s.fs().Open(s.t.Context(), ino, fabric.OpenRead)
		s.must(err)
		_, err = f.ReadAt(s.t.Context(), p, int64(off))
		s.must(err)
		s.must(f.Close(s.t.Context()))
	}
	inPieces := func(s *farSite, p []byte) { // NFS has no open, so each READ opens the file
		ino := s.ino("set/file")
		for off := 0; off < len(p); off += 32 << 10 {
			read(s, ino, p[off:min(len(p), off+32<<10)], off)
		}
	}
	whole := func(s *farSite, p []byte) { read(s, s.ino("set/file"), p, 0) }
	lookUpDirectory := func(s *farSite) { s.ino("set") }
	list := func(s *farSite) {
		for _, err := range s.fs().ReadDir(s.t.Context(), s.ino("set"), fabric.Pos{}) {
			s.must(err)
		}
	}
	for name, c := range map[string]struct {
		before func(*farSite)
		read   func(*farSite, []byte)
	}{
		"FUSE":                 {lookUpDirectory, whole},
		"FUSE after a listing": {list, whole},
		"NFS":                  {lookUpDirectory, inPieces},
		"NFS after a listing":  {list, inPieces},
		"S3": {func(*farSite) {}, func(s *farSite, p []byte) {
			path, err := s.fs().Walk(s.t.Context(), fabric.RootIno, []string{"set", "file"})
			s.must(err)
			read(s, path[1].Ino, p, 0)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, size := range []int{1000, 100_000, 250_000} {
				twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
					want, got := make([]byte, size), make([]byte, size)
					rand.NewChaCha8([32]byte{}).Read(want)
					a.mkdir("set")
					a.sync(a.add("set/file", string(want)))
					list(b) // takes the write rights back from the writer
					b.DelayContent()
					b.crash(100)
					_, err := b.fs().Stat(t.Context(), fabric.RootIno)
					b.must(err)
					c.before(b)
					if n := trips(func() { c.read(b, got) }); n != 1 || !bytes.Equal(got, want) {
						t.Errorf("%d bytes took %d round trips, want 1; right bytes: %v", size, n, bytes.Equal(got, want))
					}
					b.reportsOneMiss(int64(size))
				})
			}
		})
	}
}

func TestAJobThatOnlyWaitsIsCountedUntilItStops(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		a.mkdir("set")
		b.DelayContent()
		for began, i := time.Now(), 0; time.Since(began) < time.Minute; i++ { // in virtual time
			if i%200 == 0 { // writing takes time too, so it is done in batches
				var last fabric.Ino
				for k := range 200 {
					last = a.add(fmt.Sprint("set/", i+k), fmt.Sprint(i+k))
				}
				a.sync(last)
			}
			f, err := b.fs().Open(t.Context(), b.ino(fmt.Sprint("set/", i)), fabric.OpenRead)
			b.must(err)
			_, err = f.ReadAt(t.Context(), make([]byte, 10), 0)
			b.must(err)
			b.must(f.Close(t.Context()))
		}
		for _, want := range []int{1, 0} {
			b.PrefetchTotal(t.Context())
			if got := b.WaitingJobs(); got != want {
				report, _ := b.PrefetchReport(t.Context())
				t.Errorf("%d jobs wait, want %d: %+v", got, want, report.Jobs)
			}
			time.Sleep(time.Minute)
		}
	})
}

// reportsOneMiss checks the report of a spoke that has read one cold file, whichever call has waited for its bytes.
func (s *farSite) reportsOneMiss(size int64) {
	s.t.Helper()
	time.Sleep(time.Second) // in virtual time
	report, err := s.PrefetchReport(s.t.Context())
	s.must(err)
	if len(report.Jobs) != 1 {
		s.t.Fatalf("%d bytes: jobs %+v", size, report.Jobs)
	}
	if job := report.Jobs[0]; job.Hits != 0 || job.Waited == 0 || job.WaitedBytes != size {
		s.t.Errorf("%d bytes: %d hits, and a wait of %v for %d bytes", size, job.Hits, job.Waited, job.WaitedBytes)
	}
}

// DVC and git-annex keep each file in a directory of its own, so a plan looks them up one by one.
func TestAPlansLookupBringsNoContentAndIsNoWait(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		content := make([]byte, 100_000)
		rand.NewChaCha8([32]byte{}).Read(content)
		a.mkdir("set")
		a.sync(a.add("set/opened", string(content[1:])))
		a.sync(a.add("set/other", string(content)))
		forPlan := context.WithValue(t.Context(), caller.NamesOnlyKey{}, true)
		opened, err := b.fs().Lookup(forPlan, b.ino("set"), "opened")
		b.must(err)
		other, err := b.fs().Lookup(forPlan, b.ino("set"), "other")
		b.must(err)
		f, err := b.fs().Open(t.Context(), opened.Ino, fabric.OpenRead)
		b.must(err)
		b.must(f.Close(t.Context()))
		time.Sleep(2 * time.Second) // in virtual time
		report, err := b.PrefetchReport(t.Context())
		b.must(err)
		if len(report.Jobs) != 1 || report.Jobs[0].Waited > 0 {
			t.Errorf("after one open, the jobs are %+v", report.Jobs)
		}
		if file, err := b.Explain(t.Context(), other.Ino); err != nil || file.Cached > 0 {
			t.Errorf("the file that nobody has opened: %+v, %v", file, err)
		}
	})
}
