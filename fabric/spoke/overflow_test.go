package spoke_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage/disk"
)

// The disk takes no simulated time, so all that a writer takes is spent waiting for the hub.
func TestACheckpointOfTenJournalsWaitsOnlyIfItMustReachTheHub(t *testing.T) {
	testenv.Long(t)
	const quota = 2 << 20
	for _, atSpoke := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			h, ctx := local.NewHub(t), t.Context()
			h.Journal = journal.Config{Quota: quota, Segment: quota / 4, KeepFree: 1}
			s := h.On(disk.NewMem(), "writer", spoke.Config{})
			s.Site.Set("main", s.Spoke, "/", fabric.Policy{DurableAtSpoke: atSpoke})
			h.Bucket.SlowPuts.Store(true)
			fs := s.Portal("main").As(fabric.Cred{Commit: fabric.CommitSync})
			m := &mirrored{t: t, fs: fs, file: must[fabric.File](t)(fs.Open(ctx, makeFile(t, fs, "f", ""), fabric.OpenWrite))}
			part, noise, began := make([]byte, quota/8), rand.NewChaCha8([32]byte{}), time.Now()
			for len(m.want) < 10*quota {
				noise.Read(part)
				m.write(part, len(m.want))
			}
			if waited := time.Since(began); waited < time.Second != atSpoke {
				t.Errorf("durable at the spoke %v: the writes took %v", atSpoke, waited)
			}
			if err := m.file.Sync(ctx); err != nil || atSpoke && time.Since(began) > time.Second {
				t.Errorf("durable at the spoke %v: synced after %v: %v", atSpoke, time.Since(began), err)
			}
			h.Bucket.SlowPuts.Store(false)
			if err := s.FlushAll(ctx); err != nil || s.Status().Journal != 0 {
				t.Fatalf("%d bytes are left in the journal: %v", s.Status().Journal, err)
			}
			m.check(h.Volatile("reader", spoke.Config{}))
		})
	}
}
