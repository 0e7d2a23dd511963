package manifest

import (
	"errors"
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// FuzzExternal: at any size, the nodes on the way to any byte decode, and lead to the chunk that has it.
func FuzzExternal(f *testing.F) {
	for _, size := range []uint64{1, 1 << 20, 1<<20 + 1, 32 << 20, 32<<20 + 1, 5<<40 + 7, 1 << 50} {
		f.Add(size, size/2)
		f.Add(size, size-1)
	}
	f.Fuzz(func(t *testing.T, size, at uint64) {
		e := External{Object: storage.ObjectID{1}, Size: int64((size-1)%(1<<50) + 1)}
		off := int64(at % uint64(e.Size))
		decoded := func(ref storage.Ref) (Node, error) {
			n, _ := e.Node(ref)
			return Decode(n.Bytes())
		}
		var found Extent
		err := Walk(decoded, e.Root(), e.Size, off, 1, func(x Extent) bool { found = x; return true })
		if start, ok := e.Offset(found.Ref); err != nil || !ok || start+int64(found.At) != off {
			t.Fatalf("byte %d of %d is in %+v at %d: %v", off, e.Size, found, start, err)
		}
		for _, a := range []storage.Address{{Object: e.Object, Height: 255}, {Object: e.Object, Index: 1 << 31}, {}} {
			if _, ok := e.Offset(a.Ref(found.Ref.Len)); ok {
				t.Errorf("%+v is taken for a blob of the tree", a)
			}
		}
	})
}

func TestExternalBlobs(t *testing.T) {
	h, e := chunk.New([32]byte{1}), External{Object: storage.ObjectID{1}, Size: 1<<20 + 3}
	root, _ := e.Node(e.Root())
	b := h.SealExternal(root.Item(1).Ref, storage.Chunk, []byte("abc"))
	const golden = "0100000000000000000000000000000000000000010065787465726e616c000103000000 616263c059f57353113599933bd693ae10e7ebc54dcb32b504bb6b20867e5702ccad3a"
	if got := fmt.Sprintf("%x %x", b.Ref.Append(nil), b.Data); got != golden {
		t.Errorf("the format has changed: %s", got)
	}
	if raw, err := h.Verify(b, nil); err != nil || string(raw) != "abc" {
		t.Errorf("%q, %v", raw, err)
	}
	flipped, short, misplaced := b, b, b
	flipped.Data, short.Data = append([]byte("A"), b.Data[1:]...), b.Data[:3]
	misplaced.Ref = storage.Address{Object: e.Object}.Ref(3)
	for _, bad := range []storage.Blob{flipped, short, misplaced} {
		if _, err := h.Verify(bad, nil); !errors.Is(err, storage.ErrCorrupt) {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}
