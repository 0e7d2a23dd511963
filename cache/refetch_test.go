package cache

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// damaging sends wrong bytes for one blob, a number of times.
type damaging struct {
	transfer.Blobs
	ref   storage.Ref
	times int
	asked []storage.Class // of the fetches of ref
}

func (d *damaging) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		for b, err := range d.Blobs.Fetch(ctx, how, refs) {
			if b.Ref == d.ref {
				if d.asked = append(d.asked, how.Class); len(d.asked) <= d.times {
					b.Data = bytes.Repeat([]byte{1}, len(b.Data))
				}
			}
			if !yield(b, err) {
				return
			}
		}
	}
}

func TestABlobThatDoesNotMatchIsFetchedAgain(t *testing.T) {
	all := []storage.Class{storage.ReadAhead, storage.ReadAhead, storage.Scrub}
	for times := range len(all) + 1 {
		r := newRig(t, Config{})
		bad, _ := r.put(1, 50_000)
		good, _ := r.put(2, 50_000)
		source := &damaging{Blobs: r.blobs, ref: bad, times: times}
		r.store.SetBlobs(source)
		err, healed := r.store.Fill(t.Context(), storage.ReadAhead, []storage.Ref{bad, good}), times < len(all)
		if healed && err != nil || !healed && !errors.Is(err, storage.ErrCorrupt) || r.store.Has(bad) != healed {
			t.Errorf("damaged %d times: %v", times, err)
		}
		if !slices.Equal(source.asked, all[:min(times+1, len(all))]) || r.blobs.fetched[good] != 1 {
			t.Errorf("damaged %d times: asked for in the classes %v, and the good blob %d times", times, source.asked, r.blobs.fetched[good])
		}
	}
}
