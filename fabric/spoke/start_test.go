package spoke

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer"
)

func TestAStartCanBeStoppedWhileACommandIsUnanswered(t *testing.T) {
	h := newLateHub()
	defer h.keep()()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-h.held
		cancel()
	}()
	jrn, err := journal.Open(journal.Config{}, disk.NewMem(), "n")
	if err != nil {
		t.Fatal(err)
	}
	defer jrn.Close()
	log := slog.New(slog.DiscardHandler)
	_, err = New(ctx, Config{}, Deps{
		Connector: h, Tickets: h, Journal: jrn, Boot: func() fabric.Instant { return 1 }, Wall: time.Now, Slog: log,
		OpenCache: func(hs *chunk.Hasher, blobs transfer.Blobs) (*cache.Store, error) {
			return cache.Open(cache.Config{Capacity: 1 << 20}, cache.Deps{Disk: disk.NewMem(), Blobs: blobs, Verify: hs.Verify, Slog: log})
		},
	})
	if fabric.CodeOf(err) != fabric.Unavailable {
		t.Errorf("got %v", err)
	}
}
