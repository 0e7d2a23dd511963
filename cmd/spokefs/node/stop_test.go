package node

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/host/mountkeeper"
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
