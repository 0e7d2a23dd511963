package hubnode

import (
	"bytes"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

func TestWeightsAreStoredAsPlanes(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	s := h.west(t)
	s.cfg.Spoke.Wan = "10ms,100mbit" // beside its hub, a spoke does not compress weights
	s.start(t)
	files := map[string][]byte{}
	// storedForms returns the forms of two new chunks: one that the spoke has written, and one that was sent as planes.
	storedForms := func(name string) (written, sent storage.Form) {
		n, err := h.hub.namespaces.Get("main")
		must(t, err)
		hasher, seed := chunk.New(n.Info.DigestKey), uint64(2*len(files))
		files[name] = local.Weights(seed, fabric.MaxInline+1, 2)
		must(t, s.root(t).Sync(t.Context(), write(t, s.root(t), fabric.RootIno, name, files[name])))
		planes := hasher.SealDense(local.Weights(seed+1, 20_000, 2), nil, storage.Planes)
		must(t, n.Packs.Put(t.Context(), storage.Upload, []storage.Blob{planes}))
		v, done := n.State.View()
		defer done()
		cutter := hasher.Cutter(chunk.Params(n.Info.Chunking))
		first, _ := cutter.Next(files[name])
		a, _ := namespace.Locate(v, hasher.Chunk(files[name][:first]))
		b, _ := namespace.Locate(v, planes.Ref)
		return a.Form, b.Form
	}
	if written, sent := storedForms("model"); written != storage.Planes || sent != storage.Planes {
		t.Errorf("forms %d and %d", written, sent)
	}
	s.stop()
	h.stop()
	h.start(t)
	for name, want := range files {
		if !bytes.Equal(read(t, h.root(t), fabric.RootIno, name), want) {
			t.Errorf("%s reads differently at the restarted hub", name)
		}
	}
}
