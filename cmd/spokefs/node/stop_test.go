package node

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/protocols/fuse/mountkeeper"
	"github.com/spokefs/spokefs/storage"
)

func TestAStopLastsWhileUploadsMakeProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const uploading = 5 * time.Minute
		began := time.Now()
		ctx, cancel := whileGrowing(t.Context(), func() int64 { return int64(min(time.Since(began), uploading) / time.Microsecond) })
		defer cancel()
		<-ctx.Done()
		if took := time.Since(began); took != uploading+stopPatience {
			t.Errorf("it ended after %v", took)
		}
	})
}

func TestUploadsToAFullBucketAreNoProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		s, _ := h.Far("writer", spoke.Config{}, time.Millisecond)
		spokes := map[string]*spoke.Spoke{"main": s.Spoke}
		h.Bucket.FailPuts(storage.ErrNoSpace)
		written := make(chan error)
		go func() {
			content := strings.NewReader(strings.Repeat("x", 2*fabric.MaxInline))
			written <- fsutil.ReplaceFile(t.Context(), s.Portal("main").As(fabric.Root()), "f", content)
		}()
		time.Sleep(stopPatience / 10)
		early := sendsInVain(spokes)
		time.Sleep(stopPatience)
		late := sendsInVain(spokes)
		h.Bucket.FailPuts(nil)
		noError(t, <-written)
		if after := s.Counts().UploadsFailing; early || !late || after != 0 {
			t.Errorf("in vain at first: %v, after a minute: %v; failing for %v at the end; want false, true and 0", early, late, after)
		}
	})
}

func TestAStopIsShortOnlyIfAKeeperTakesTheMounts(t *testing.T) {
	const uploading = 5 * time.Minute
	stop := func(leave func(context.Context) bool) (offering, total time.Duration) {
		began := time.Now()
		ctx, cancel := whileGrowing(context.Background(), func() int64 { return min(time.Since(began), uploading).Microseconds() })
		defer cancel()
		ctx, cancel = shortenIfKept(ctx, leave)
		defer cancel()
		offering = time.Since(began)
		<-ctx.Done()
		return offering, time.Since(began)
	}
	synctest.Test(t, func(t *testing.T) {
		client, _, err := mountkeeper.Connect(filepath.Join("testdata", "no-keeper.sock"), quiet)
		noError(t, err)
		defer client.Close()
		noError(t, client.Put(mountkeeper.Mount{Key: "mount"}))
		gone := &keeper{client: client, log: quiet, following: true}
		if offering, total := stop(gone.leave); offering != keeperWait || total != uploading+stopPatience {
			t.Errorf("without a keeper, it waited %v for one and ended after %v", offering, total)
		}
		if _, total := stop(func(context.Context) bool { return true }); total != stopPatience {
			t.Errorf("with a keeper, it ended after %v", total)
		}
	})
}
