package shipping

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/pack"
)

// frozenBucket takes no write until the test ends, whatever the caller's context says.
type frozenBucket struct {
	storage.Bucket
	t *testing.T
}

func (b frozenBucket) Put(context.Context, string, []byte) error {
	<-b.t.Context().Done()
	return nil
}

func recordsIn(t *testing.T, own, far storage.Bucket) recordBucket {
	b := &standbyBucket{env: &env{slog: slog.New(slog.DiscardHandler)}, stored: &mem.Bucket{}}
	b.node.Bucket = &hubbucket.Layers{Owned: &hubbucket.Owned{Cluster: "ours"}}
	if err := pack.Own(t.Context(), b.stored, "", "ours"); err != nil {
		t.Fatal(err)
	}
	b.attached.Store(&replica.Replica{Plain: far})
	return recordBucket{own, b}
}

func TestAWithdrawalWaitsOnceForAFrozenStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records, began, warnings := recordsIn(t, &mem.Bucket{}, frozenBucket{t: t}), time.Now(), 0
		for _, key := range []string{"first", "second"} {
			ctx := notice.To(t.Context(), func(string) { warnings++ })
			if err := records.Put(ctx, key, []byte("record")); err != nil {
				t.Fatal(err)
			}
		}
		if warnings != 2 || time.Since(began) != farRecordTime {
			t.Errorf("%d warnings after %v", warnings, time.Since(began))
		}
	})
}

func TestAWithdrawalReachesTheStandbyWhileTheHubsBucketHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		far := &mem.Bucket{}
		go recordsIn(t, frozenBucket{t: t}, far).Put(t.Context(), "key", []byte("record"))
		synctest.Wait()
		if _, err := far.Size(t.Context(), "key"); err != nil {
			t.Error(err)
		}
	})
}
