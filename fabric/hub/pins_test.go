package hub_test

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/spokefs/spokefs/storage"
)

func TestAnUploadThatIsNeverPublishedLeavesTheBucket(t *testing.T) {
	y, c := newYard(t, 1, slog.DiscardHandler)
	y.quiet = true
	upload := func(w *writer, text string) storage.Ref {
		b := y.hasher.Seal(storage.Chunk, []byte(text), nil)
		y.put(w.id, []storage.Blob{b})
		return b.Ref
	}
	abandoned := []storage.Ref{upload(y.clients[0], "one"), upload(y.clients[1], "two")}
	retried := upload(y.clients[0], "asked for again")
	for day := 1; day <= 10; day++ {
		y.clock += 24 * time.Hour
		if err := errors.Join(c.Reap(t.Context()), c.Collect(t.Context())); err != nil {
			t.Fatal(err)
		}
		if len(y.clients[0].missing(retried)) > 0 {
			t.Fatalf("day %d: a blob that was pinned yesterday is gone", day)
		}
		for _, ref := range abandoned { // condemned on day 8
			if _, err := y.read(ref); (err == nil) != (day <= 8) {
				t.Errorf("day %d: reading the upload ends with %v", day, err)
			}
		}
	}
}
