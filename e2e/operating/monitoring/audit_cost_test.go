package monitoring

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// BenchmarkAccessAudit reports how fast eight readers read cached small files through an audited portal, as a ratio to
// one without an audit.
//
// Three spokes take turns. "control" has no audit on either side. Each turn reads as a new user, so that no access is
// left out as a repeat. An audit does most of its work after the turn, so "cpu" compares all the CPU time of the run:
// that of the readers and the spoke, and on the audited side the hub's too.
func BenchmarkAccessAudit(b *testing.B) {
	const files, size = 1000, 110_000
	w, ctx := harness.Open(b, harness.Spec{}), b.Context()
	hub := w.Hub.Admin
	must(b, hub.MakeDir(ctx, "main", "/train/class"))
	for i := range files {
		must(b, hub.Write(ctx, "main", fmt.Sprintf("/train/class/%04d.jpg", i), bytes.NewReader(noise(byte(i), size))))
	}
	var sides []*auditSide
	for _, name := range []string{"plain", "audited", "control"} {
		must(b, hub.SetPortal(ctx, system.Portal{Name: name, Namespace: "main", Path: "/", ReadOnly: true, Audit: name == "audited"}))
		n, err := w.Join(ctx, name, harness.Spec{})
		must(b, err)
		s := &auditSide{dir: filepath.Join(w.Dir, name+"-mount"), pids: []int{n.PID()}}
		must(b, n.Admin.Mount(ctx, admin.Mount{Portal: name, Dir: s.dir}))
		s.read(b, files, size, 0)
		sides = append(sides, s)
	}
	sides[1].pids = append(sides[1].pids, w.Hub.PID())
	for _, s := range sides {
		s.turns, s.cpu = nil, -cpuTime(b, s.pids...)
	}
	for user := 10_000; b.Loop(); user++ {
		for _, i := range rand.Perm(len(sides)) {
			sides[i].read(b, files, size, user)
		}
	}
	for _, s := range sides {
		s.cpu += cpuTime(b, s.pids...)
	}
	harness.Eventually(b, "the last turn is at the hub", func() error {
		if page, err := hub.SearchAccesses(ctx, admin.AccessQuery{Limit: files, Since: sides[1].began}); len(page.Entries) != files {
			return fmt.Errorf("%d entries: %v", len(page.Entries), err)
		}
		return nil
	})
	b.ReportMetric(0, "ns/op")
	for i, name := range []string{"ratio", "control"} {
		var ratios []float64
		for turn, took := range sides[i+1].turns {
			ratios = append(ratios, float64(sides[0].turns[turn])/float64(took))
		}
		slices.Sort(ratios)
		b.ReportMetric(ratios[len(ratios)/2], name)
		b.ReportMetric(float64(sides[0].cpu)/float64(sides[i+1].cpu), name+"-cpu")
	}
}

type auditSide struct {
	dir   string
	pids  []int
	began time.Time // the last turn
	turns []time.Duration
	cpu   time.Duration
}

func (s *auditSide) read(b *testing.B, files, size, user int) {
	const readers = 8
	root, err := syscall.Open(s.dir, syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0) // the user cannot reach it by its path
	must(b, err)
	defer syscall.Close(root)
	before := ownCPUTime()
	s.began = time.Now()
	var all sync.WaitGroup
	for first := range readers {
		all.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			syscall.Setfsuid(user)
			defer syscall.Setfsuid(0)
			buf := make([]byte, size+1)
			for i := first; i < files; i += readers {
				fd, err := syscall.Openat(root, fmt.Sprintf("train/class/%04d.jpg", i), syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
				if n, _ := syscall.Read(fd, buf); n != size {
					b.Errorf("read %d bytes: %v", n, err)
				}
				syscall.Close(fd)
			}
		})
	}
	all.Wait()
	s.turns, s.cpu = append(s.turns, time.Since(s.began)), s.cpu+ownCPUTime()-before
}

func ownCPUTime() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func cpuTime(b *testing.B, pids ...int) (sum time.Duration) {
	for _, pid := range pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		must(b, err)
		for _, field := range strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))[11:13] {
			ticks, _ := strconv.Atoi(field)
			sum += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return sum
}
