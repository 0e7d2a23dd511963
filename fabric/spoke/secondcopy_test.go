package spoke_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// copyFrom is a second copy of the journal that exists from some time on.
type copyFrom struct{ time.Time }

func (c copyFrom) Sync(context.Context) (bool, error) { return time.Now().After(c.Time), nil }

func TestSyncWaitsForTheSecondCopyOrTheHub(t *testing.T) {
	for missing, want := range map[time.Duration]time.Duration{10 * time.Second: 10 * time.Second, time.Hour: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			h, began := local.NewHub(t), time.Now()
			h.Mirror = copyFrom{began.Add(missing)}
			s := h.Volatile("writer", spoke.Config{})
			s.Site.Set("main", s.Spoke, "/", fabric.Policy{DurableAtSpoke: true})
			fs := s.Portal("main").As(fabric.Cred{Commit: fabric.CommitSync})
			m := &mirrored{t: t, fs: fs, file: must[fabric.File](t)(fs.Open(t.Context(), makeFile(t, fs, "f", ""), fabric.OpenWrite))}
			h.Bucket.SlowPuts.Store(true)
			m.write(make([]byte, 100_000), 0)
			err := m.file.Sync(t.Context())
			if took := time.Since(began); err != nil || took < want || took > want+2*time.Second {
				t.Errorf("without a copy for %v, Sync took %v: %v", missing, took, err)
			}
			h.Bucket.SlowPuts.Store(false)
			if err := s.FlushAll(t.Context()); err != nil {
				t.Fatal(err)
			}
			m.check(h.Volatile("reader", spoke.Config{}))
		})
	}
}
