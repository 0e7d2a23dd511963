package spoke_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

// A kernel walks a path only twice, so no two opens in a row may fail.
func TestAFileThatIsReplacedAllTheTimeCanBeRead(t *testing.T) {
	for _, policy := range []fabric.Policy{{}, durable} {
		for _, pause := range []time.Duration{rtt / 10, rtt / 2, 2 * rtt} {
			t.Run(fmt.Sprint("durable at spoke ", policy.DurableAtSpoke, ", pause ", pause), func(t *testing.T) {
				twoSites(t, policy, func(t *testing.T, _ *local.Hub, a, b *farSite) { readWhileReplaced(t, a, b, pause) })
			})
		}
	}
}

func TestAFileThatIsReplacedFasterThanItsUploadCanBeRead(t *testing.T) {
	for _, pause := range []time.Duration{2 * time.Second, 10 * time.Second} {
		twoSites(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite) {
			h.Bucket.SlowPuts.Store(true)
			defer a.keepReplacing(pause, 10*time.Minute)()
			defer h.Bucket.SlowPuts.Store(false)
			b.readsState(4 * time.Minute)
		})
	}
}

// An NFS request gives up after 6 s. Linux repeats it after 5 s in version 3, and after up to 15 s in version 4.
func TestAReaderThatMustRetryKeepsItsTurn(t *testing.T) {
	for _, pause := range []time.Duration{5 * time.Second, 15 * time.Second} {
		twoSites(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite) {
			h.Bucket.SlowPuts.Store(true)
			defer a.keepReplacing(2*time.Second, 10*time.Minute)()
			defer h.Bucket.SlowPuts.Store(false)
			open := func() error {
				ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
				defer cancel()
				f, err := b.fs().Open(ctx, b.ino("run/state"), fabric.OpenRead)
				if ctx.Err() != nil {
					time.Sleep(pause)
				}
				if err != nil {
					return err
				}
				return f.Close(ctx)
			}
			for began := time.Now(); open() != nil; {
				if time.Since(began) > 5*time.Minute {
					t.Fatalf("with pauses of %v, the reader has missed every version", pause)
				}
			}
		})
	}
}

func readWhileReplaced(t *testing.T, a, b *farSite, pause time.Duration) {
	const reads = 10
	stop := a.keepReplacing(pause, time.Minute)
	for i := range reads {
		time.Sleep(time.Duration(i) * 37 * time.Millisecond)
		b.readsState(5 * time.Second)
	}
	if saves := stop(); saves < reads/2 {
		t.Errorf("the job has saved only %d times", saves)
	}
}

// keepReplacing starts a job that replaces run/state until limit or stop, which returns how often it has done so.
func (s *farSite) keepReplacing(pause, limit time.Duration) (stop func() int) {
	saves := 0
	save := func() {
		saves++
		s.add("run/tmp", strings.Repeat(fmt.Sprint("version ", saves), 2000))
		s.rename("run/tmp", "run/state")
	}
	s.mkdir("run")
	save()
	var done atomic.Bool
	var job sync.WaitGroup
	job.Go(func() {
		for began := time.Now(); !done.Load() && time.Since(began) < limit; time.Sleep(pause) {
			save()
		}
	})
	return func() int {
		done.Store(true)
		job.Wait()
		return saves
	}
}

// readsState checks that run/state can be read in two attempts.
func (s *farSite) readsState(within time.Duration) {
	began := time.Now()
	got := s.show("run/state")
	if got == fmt.Sprintf("<%v>", fabric.Stale) {
		got = s.show("run/state")
	}
	if took := time.Since(began); !strings.HasPrefix(got, "version") || took > within {
		s.t.Errorf("a read gave %.20q after %v", got, took)
	}
}
