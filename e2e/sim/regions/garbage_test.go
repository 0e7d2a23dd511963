package regions

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/internal/testenv"
)

// withGarbage runs a test on a hub with a short grace period and one spoke.
func withGarbage(t *testing.T, withStandby bool, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // for the timers that are left
		w := &world{t: t, hubKeys: "orphan = \"2s\"\nbackup.keep = 1\n"}
		if !withStandby { // a standby's bucket would be swept as often
			w.hubKeys += "collect = \"2s\"\n"
		}
		w.startHubWithMain(withStandby)
		s := w.joinSite(2)
		s.start()
		test(s)
	})
}

// makeGarbage publishes a file and removes it.
func (s *site) makeGarbage(seed byte) {
	ctx, fs := s.t.Context(), s.mount("main")
	data := make([]byte, 100_000)
	rand.NewChaCha8([32]byte{seed}).Read(data)
	s.must(fsutil.ReplaceFile(ctx, fs, "file", bytes.NewReader(data)))
	s.must(fsutil.RemoveAll(ctx, fs, "file"))
}

// expectPacks returns an error unless a region's bucket has so many packs of that size.
func (w *world) expectPacks(region, want int) error {
	if got := w.largePacks(region); len(got) != want {
		return fmt.Errorf("the bucket has %v", got)
	}
	return nil
}

func (w *world) largePacks(region int) (keys []string) {
	for o, err := range w.buckets[region].List(w.t.Context(), "main-", "") {
		w.must(err)
		if o.Size >= 100_000 {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

func TestOneUndeletablePackStopsNoOther(t *testing.T) {
	testenv.Long(t)
	withGarbage(t, false, func(s *site) {
		s.makeGarbage(1)
		s.undeletable.Store(s.largePacks(east)[0])
		reported := func() error {
			var status admin.Status
			s.hub.Describe(&status)
			if !slices.ContainsFunc(health.StuckJobs(&status), func(j admin.BackgroundJob) bool { return j.Name == "collect garbage" }) {
				return errors.New("the status does not report the collection")
			}
			return nil
		}
		s.until("the refusal is reported", reported)
		s.makeGarbage(2)
		s.until("the other pack is deleted", func() error {
			s.must(reported())
			return s.expectPacks(east, 1)
		})
		s.undeletable.Store("")
		s.until("the first pack is deleted", func() error { return s.expectPacks(east, 0) })
	})
}

func TestAnUndeletableBackupStopsNoCollection(t *testing.T) {
	testenv.Long(t)
	withGarbage(t, false, func(s *site) {
		ctx := s.t.Context()
		_, err := s.admin.Backup(ctx)
		s.must(err)
		for o, err := range s.buckets[east].List(ctx, "backup", "") {
			s.must(err)
			s.undeletable.Store(o.Key)
		}
		s.makeGarbage(1)
		s.until("the pack is deleted", func() error {
			_, err := s.admin.Backup(ctx)
			return errors.Join(err, s.expectPacks(east, 0))
		})
		var status admin.Status
		if s.hub.Describe(&status); !strings.Contains(status.Backup.Error, "not all deleted") {
			t.Errorf("the status says %q", status.Backup.Error)
		}
	})
}

func TestAPlannedSwitchStrandsNoGarbage(t *testing.T) {
	testenv.Long(t)
	withGarbage(t, true, func(s *site) {
		ctx := s.t.Context()
		collect := func() error {
			_, err := s.admin.Backup(ctx)
			return errors.Join(err, s.admin.Collect(ctx, "main"), s.expectPacks(s.hubRegion, 0))
		}
		promote := s.startStandby()
		s.makeGarbage(1)
		time.Sleep(time.Minute) // until the standby reports
		s.until("the old hub deletes the pack", collect)
		s.must(s.expectPacks(west, 1))
		old, kill := s.hub, s.killHub
		go func() {
			<-old.Failed()
			old.HandOver(context.Background())
			kill()
		}()
		promote(true)
		s.until("the new hub deletes the pack", collect)
	})
}
