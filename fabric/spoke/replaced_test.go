package spoke_test

import (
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

func readWhileReplaced(t *testing.T, a, b *farSite, pause time.Duration) {
	const reads = 10
	var saves atomic.Int64
	save := func() {
		a.add("run/tmp", strings.Repeat(fmt.Sprint("version ", saves.Add(1)), 2000))
		a.rename("run/tmp", "run/state")
	}
	a.mkdir("run")
	save()
	var done atomic.Bool
	var job sync.WaitGroup
	defer job.Wait()
	defer done.Store(true)
	job.Go(func() {
		for began := time.Now(); !done.Load() && time.Since(began) < time.Minute; time.Sleep(pause) {
			save()
		}
	})
	for i := range reads {
		time.Sleep(time.Duration(i) * 37 * time.Millisecond)
		began := time.Now()
		got := b.show("run/state")
		if got == fmt.Sprintf("<%v>", fabric.Stale) {
			got = b.show("run/state")
		}
		if took := time.Since(began); !strings.HasPrefix(got, "version") || took > 5*time.Second {
			t.Fatalf("read %d gave %.20q after %v", i, got, took)
		}
	}
	if saves.Load() < reads/2 {
		t.Errorf("the job has saved only %d times", saves.Load())
	}
}
