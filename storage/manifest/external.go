package manifest

import (
	"encoding/binary"

	"github.com/spokefs/spokefs/storage"
)

// The shape of an External tree. Values are part of the format.
const (
	ExternalChunk  = 1 << 20  // bytes of each chunk but the last: one ranged GET
	externalFanOut = MinItems // the largest for which no item's content can end a node early
)

// External is the manifest of an imported object. It follows from the size alone, so it is computed when
// asked for and stored nowhere (docs/internals/formats/external.md).
type External struct {
	Object storage.ObjectID
	Size   int64 // bytes, 0 to 2⁵⁰
}

// reach returns the bytes of the file that a full blob of a height covers.
func reach(height uint8) int64 {
	n := int64(ExternalChunk)
	for range height {
		n *= externalFanOut
	}
	return n
}

// height returns the height of the root.
func (e External) height() uint8 {
	h := uint8(1)
	for reach(h) < e.Size {
		h++
	}
	return h
}

// Root returns the tree's root, which is zero for an empty object.
func (e External) Root() storage.Ref {
	if e.Size == 0 {
		return storage.Ref{}
	}
	return e.item(e.height(), 0).Ref
}

// item describes the blob of a height that begins at off.
func (e External) item(height uint8, off int64) Item {
	n := min(reach(height), e.Size-off)
	length := n
	if height > 0 {
		width := int64(innerItem)
		if height == 1 {
			width = leafItem
		}
		length = headLen + width*(1+(n-1)/reach(height-1))
	}
	at := storage.Address{Object: e.Object, Height: height, Index: uint32(off / reach(height))}
	return Item{Len: n, Used: n, Ref: at.Ref(uint32(length))}
}

// Offset returns where in the object a blob begins. ok is false if ref is not in this tree.
func (e External) Offset(ref storage.Ref) (off int64, ok bool) {
	a := ref.Address()
	if e.Size == 0 || a.Height > e.height() || int64(a.Index) > (e.Size-1)/reach(a.Height) {
		return 0, false
	}
	off = int64(a.Index) * reach(a.Height)
	return off, e.item(a.Height, off).Ref == ref
}

// Node is a Source of the tree's nodes. It returns ErrCorrupt if ref is not one of them.
func (e External) Node(ref storage.Ref) (Node, error) {
	off, ok := e.Offset(ref)
	height := ref.Address().Height
	if !ok || height == 0 {
		return Node{}, bad("%s is not a node of an object of %d bytes", ref, e.Size)
	}
	level := height - 1
	raw := append(make([]byte, 0, ref.Len), 'M', version, level, 0, 0, 0, 0, 0)
	var items uint16
	for sum := int64(0); len(raw) < int(ref.Len); items++ {
		it := e.item(level, off+sum)
		raw = appendItem(raw, int(level), it, sum, sum)
		sum += it.Len
	}
	binary.LittleEndian.PutUint16(raw[4:], items)
	return Node{raw}, nil
}
