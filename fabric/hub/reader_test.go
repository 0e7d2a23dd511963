package hub_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

func TestOlderNodesNeverGetPlanes(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		writer, raw := w.open("writer", nil), local.Weights(1, 40_000, 2)
		blobs, content := file(t, w.hasher, raw)
		blobs[0] = w.hasher.SealDense(raw, nil, storage.Planes)
		if err := writer.Blobs().Put(w.ctx, storage.Upload, blobs); err != nil {
			t.Fatal(err)
		}
		_, f := writer.make(fabric.RootIno, "f", true)
		if _, r, err := writer.do(&namespace.Publish{Ino: f.Attr.Ino, Content: content}); err != nil || r.Code != fabric.OK {
			t.Fatal(r.Code, err)
		}
		if err := writer.Close(w.ctx); err != nil {
			t.Fatal(err)
		}
		for name, version := range map[string]uint32{"old": fabric.VersionPlanes - 1, "new": fabric.VersionPlanes} {
			s, _, _, _, err := w.hub.OpenSpeaking(w.ctx, name, version, false, namespace.Ticket{})
			if err != nil {
				t.Fatal(err)
			}
			_, found, err := s.Lookup(w.ctx, fabric.RootIno, []string{"f"}, len(raw))
			if err != nil {
				t.Fatal(err)
			}
			got := found[len(found)-1].Blobs
			keep := func(b storage.Blob, _ error) bool {
				b.Data = bytes.Clone(b.Data)
				got = append(got, b)
				return true
			}
			s.Blobs().Fetch(w.ctx, storage.Demand, []storage.Ref{blobs[0].Ref})(keep)
			s.Blobs().FetchRange(w.ctx, storage.Demand, content.Root, 0, content.Size)(keep)
			chunks := 0
			for _, b := range got {
				if b.Kind != storage.Chunk {
					continue
				}
				chunks++
				if _, err := w.hasher.Verify(b, nil); err != nil || (b.Form == storage.Planes) != (name == "new") {
					t.Errorf("the %s node got form %d: %v", name, b.Form, err)
				}
			}
			if chunks != 3 {
				t.Errorf("the %s node got the chunk %d times from a lookup, a fetch and a range", name, chunks)
			}
		}
	})
}

func TestTheHubVerifiesForNodesThatDoNotAskAgain(t *testing.T) {
	for _, version := range []uint32{fabric.VersionRefetch - 1, fabric.VersionRefetch} {
		run(t, model.Config{}, func(w *world) {
			s, _, _, _, err := w.hub.OpenSpeaking(w.ctx, "reader", version, false, namespace.Ticket{})
			if err != nil {
				t.Fatal(err)
			}
			blob := w.hasher.Seal(storage.Chunk, []byte("a chunk"), nil)
			if err := s.Blobs().Put(w.ctx, storage.Upload, []storage.Blob{blob}); err != nil {
				t.Fatal(err)
			}
			for o := range w.bucket.List(w.ctx, "", "") {
				if err := errors.Join(w.bucket.Delete(w.ctx, o.Key), w.bucket.Put(w.ctx, o.Key, make([]byte, o.Size))); err != nil {
					t.Fatal(err)
				}
			}
			_, first := fetch(w.ctx, s.Blobs(), blob.Ref)
			_, second := fetch(w.ctx, s.Blobs(), blob.Ref)
			if errors.Is(first, storage.ErrCorrupt) != (version < fabric.VersionRefetch) || !errors.Is(second, storage.ErrCorrupt) {
				t.Errorf("version %d: first %v, then %v", version, first, second)
			}
		})
	}
}
