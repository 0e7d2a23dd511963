package hub_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

func TestChunksAreSentInTheirStoredForm(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		writer, raw := w.open("writer", nil), local.Weights(1, 40_000, 2)
		blobs, content := file(t, w.hasher, raw)
		blobs[0] = w.hasher.SealDense(raw, nil, storage.Planes)
		if err := writer.Blobs().Put(w.ctx, storage.Upload, blobs); err != nil {
			t.Fatal(err)
		}
		_, f := writer.make(fabric.RootIno, "f", true)
		writer.must(&namespace.Publish{Ino: f.Attr.Ino, Content: content})
		reader := w.open("reader", nil)
		_, found, err := reader.Lookup(w.ctx, fabric.RootIno, []string{"f"}, len(raw))
		if err != nil {
			t.Fatal(err)
		}
		got := found[len(found)-1].Blobs
		keep := func(b storage.Blob, _ error) bool {
			b.Data = bytes.Clone(b.Data)
			got = append(got, b)
			return true
		}
		reader.Blobs().Fetch(w.ctx, transfer.Request{Class: storage.Demand}, []storage.Ref{blobs[0].Ref})(keep)
		reader.Blobs().FetchRange(w.ctx, transfer.Request{Class: storage.Demand}, content.Root, 0, content.Size)(keep)
		chunks := 0
		for _, b := range got {
			if b.Kind != storage.Chunk {
				continue
			}
			chunks++
			if _, err := w.hasher.Verify(b, nil); err != nil || b.Form != storage.Planes {
				t.Errorf("form %d: %v", b.Form, err)
			}
		}
		if chunks != 3 {
			t.Errorf("got the chunk %d times from a lookup, a fetch and a range", chunks)
		}
	})
}

func TestTheHubVerifiesAChunkOnlyWhenANodeAsksAgain(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		reader := w.open("reader", nil)
		blob := w.hasher.Seal(storage.Chunk, []byte("a chunk"), nil)
		if err := reader.Blobs().Put(w.ctx, storage.Upload, []storage.Blob{blob}); err != nil {
			t.Fatal(err)
		}
		for o := range w.bucket.List(w.ctx, "", "") {
			if err := errors.Join(w.bucket.Delete(w.ctx, o.Key), w.bucket.Put(w.ctx, o.Key, make([]byte, o.Size))); err != nil {
				t.Fatal(err)
			}
		}
		_, first := fetch(w.ctx, reader.Blobs(), blob.Ref)
		_, second := fetch(w.ctx, reader.Blobs(), blob.Ref)
		if first != nil || !errors.Is(second, storage.ErrCorrupt) {
			t.Errorf("first %v, then %v", first, second)
		}
	})
}
