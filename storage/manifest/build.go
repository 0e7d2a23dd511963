package manifest

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Tree is a new manifest: its root, and the nodes that may not be stored yet, children first.
type Tree struct {
	Root  storage.Ref // zero if the file is one hole
	Size  int64
	Used  int64 // bytes of data, not counting holes
	Nodes []storage.Blob
}

// Builder builds a tree from items in file order. It is not safe for concurrent use. It holds only the nodes that Take
// has not returned yet.
type Builder struct {
	h      *chunk.Hasher
	levels []*row
	nodes  []storage.Blob
	size   int64
	used   int64
}

// NewBuilder returns an empty Builder.
func NewBuilder(h *chunk.Hasher) *Builder { return &Builder{h: h} }

// Add appends n bytes from offset at of the chunk ref, or a hole if ref is zero. It does nothing if n is 0. It returns
// ErrInvalid if the range is outside the chunk or the file would reach 2⁶³ bytes.
func (b *Builder) Add(ref storage.Ref, at uint32, n int64) error {
	it, err := leaf(ref, at, n)
	if err != nil || n == 0 {
		return err
	}
	if n > math.MaxInt64-b.size {
		return fmt.Errorf("manifest: more than 2^63 bytes: %w", storage.ErrInvalid)
	}
	b.size += n
	b.used += it.Used
	b.row(0).add(it)
	b.rise(0)
	return nil
}

// Take returns the finished nodes not taken yet, children first.
func (b *Builder) Take() []storage.Blob {
	nodes := b.nodes
	b.nodes = nil
	return nodes
}

// Done finishes the file and returns the nodes that were not taken. The Builder cannot be used afterwards.
func (b *Builder) Done() Tree {
	t := Tree{Size: b.size, Used: b.used}
	if b.used == 0 {
		return t // at most one hole, and no node is full
	}
	for level := 0; ; level++ {
		r := b.row(level)
		r.end()
		if r.made == 1 && len(b.levels) == level+1 {
			t.Root = r.out[0].Ref
			break
		}
		b.rise(level)
	}
	t.Nodes = b.Take()
	return t
}

func (b *Builder) row(level int) *row {
	if level == len(b.levels) {
		b.levels = append(b.levels, &row{h: b.h, level: level, nodes: &b.nodes})
	}
	return b.levels[level]
}

// rise passes a level's finished nodes to the level above once there are two, since a single one may be the root.
func (b *Builder) rise(level int) {
	r := b.row(level)
	if r.made < 2 {
		return
	}
	up := b.row(level + 1)
	for _, it := range r.out {
		up.add(it)
	}
	r.out = r.out[:0]
	b.rise(level + 1)
}

// leaf makes and checks a leaf's item.
func leaf(ref storage.Ref, at uint32, n int64) (Item, error) {
	if n < 0 || ref.IsZero() && at != 0 ||
		!ref.IsZero() && (ref.Len > storage.MaxRaw || n > int64(ref.Len) || int64(at)+n > int64(ref.Len)) {
		return Item{}, fmt.Errorf("manifest: %d bytes at %d of chunk %s: %w", n, at, ref, storage.ErrInvalid)
	}
	it := Item{Len: n, Ref: ref, At: at}
	if !ref.IsZero() {
		it.Used = n
	}
	return it, nil
}

// row groups the items of one level into nodes.
type row struct {
	h     *chunk.Hasher
	level int
	nodes *[]storage.Blob // receives the finished nodes

	held Item // the last item, which at level 0 may still merge with the next
	has  bool

	raw       []byte // the node being made
	n         int
	sum, used int64

	out  []Item // finished nodes, as items of the level above
	made int    // nodes finished so far
}

func (r *row) add(it Item) {
	if r.has && r.level == 0 && joins(r.held, it) {
		r.held.Len += it.Len
		r.held.Used += it.Used
		return
	}
	r.settle()
	r.held, r.has = it, true
}

// settle adds the held item to the node, which may end there. It reports whether no node is open.
func (r *row) settle() bool {
	if r.has {
		r.put(r.held)
		r.has = false
	}
	return r.n == 0
}

func (r *row) put(it Item) {
	if r.n == 0 {
		r.raw = append(r.raw[:0], 'M', version, byte(r.level), 0, 0, 0, 0, 0)
	}
	r.raw = appendItem(r.raw, r.level, it, r.sum, r.used)
	r.n++
	r.sum += it.Len
	r.used += it.Used
	if r.n == MaxItems || r.n >= MinItems && ends(it) {
		r.cut()
	}
}

// end finishes the last node of the level.
func (r *row) end() {
	if !r.settle() {
		r.cut()
	}
}

func (r *row) cut() {
	binary.LittleEndian.PutUint16(r.raw[4:], uint16(r.n))
	raw := append([]byte(nil), r.raw...)
	blob := r.h.Seal(storage.Node, raw, nil)
	*r.nodes = append(*r.nodes, blob)
	r.out = append(r.out, Item{Len: r.sum, Used: r.used, Ref: blob.Ref})
	r.made++
	r.n, r.sum, r.used = 0, 0, 0
}

// Build builds the tree of a file of size bytes from ordered extents. Gaps become holes. It returns ErrInvalid if
// extents overlap, are out of order or range, or lie outside their chunks.
func Build(h *chunk.Hasher, size int64, extents []Extent) (Tree, error) {
	b := NewBuilder(h)
	for _, e := range extents {
		if e.Off < b.size || e.Len < 0 || e.Len > size-e.Off {
			return Tree{}, fmt.Errorf("manifest: extent at %d after %d: %w", e.Off, b.size, storage.ErrInvalid)
		}
		if err := b.Add(storage.Ref{}, 0, e.Off-b.size); err != nil {
			return Tree{}, err
		}
		if err := b.Add(e.Ref, e.At, e.Len); err != nil {
			return Tree{}, err
		}
	}
	if err := b.Add(storage.Ref{}, 0, size-b.size); err != nil {
		return Tree{}, err
	}
	return b.Done(), nil
}

// Single returns 1 to storage.MaxRaw bytes as one chunk under one node, which is the form of inline data in a pack. The
// chunk may share p's memory.
func Single(h *chunk.Hasher, p []byte) (data, root storage.Blob) {
	data = h.Seal(storage.Chunk, p, nil)
	tree, err := Build(h, int64(len(p)), []Extent{{Len: int64(len(p)), Ref: data.Ref}})
	if err != nil { // one extent that is all of the file
		panic(err)
	}
	return data, tree.Nodes[0]
}
