package hub_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// A read of a pack that is gone fails while nobody has the content, and is served once a node has it,
// be it a read-only one. That node can store nothing else this way.
func TestAReadIsServedFromAnotherNode(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		reader := w.open("reader", nil).Blobs()
		blobs, content := file(t, w.hasher, []byte("lost"))
		other, _ := file(t, w.hasher, []byte("smuggled"))
		if err := reader.Put(w.ctx, storage.Upload, blobs); err != nil {
			t.Fatal(err)
		}
		for o := range w.bucket.List(w.ctx, "", "") {
			_ = w.bucket.Delete(w.ctx, o.Key)
		}
		if _, err := fetch(w.ctx, reader, content.Root); !errors.Is(err, storage.ErrCorrupt) {
			t.Errorf("nobody has it: %v", err)
		}
		donor, _, _, _, err := w.hub.Open(w.ctx, "donor", true, namespace.Ticket{})
		if err != nil {
			t.Fatal(err)
		}
		w.bg.Go(func() {
			for m := range donor.Events(w.ctx) {
				for _, b := range blobs {
					if p, ok := m.(*rights.BlobRequest); ok && string(p.Refs) == string(b.Ref.Append(nil)) {
						_ = donor.Blobs().Put(w.ctx, storage.Scrub, append(other, b)) // the reader tells
					}
				}
			}
		})
		synctest.Wait()
		n := 0
		for _, err := range reader.FetchRange(w.ctx, transfer.Request{Class: storage.Demand}, content.Root, 0, content.Size) {
			if n++; err != nil {
				t.Error(err)
			}
		}
		if _, err := fetch(w.ctx, reader, other[0].Ref); n != 2 || !errors.Is(err, storage.ErrNotExist) {
			t.Errorf("%d blobs came, want node and chunk; what was not asked for: %v", n, err)
		}
	})
}
