package manifest

import (
	"github.com/spokefs/spokefs/storage"
)

// Extent is a part of a file: Len bytes at Off are those of the chunk Ref from At on, or a hole if
// Ref is zero.
type Extent struct {
	Off, Len int64
	Ref      storage.Ref
	At       uint32
}

// Source returns the node for a ref, with its digest verified. The node must not change afterwards. Its errors are
// passed on unchanged.
type Source func(ref storage.Ref) (Node, error)

// get loads a node and checks it against the level and length that its parent gives. Level -1 accepts any.
func (src Source) get(ref storage.Ref, level int, sum int64) (Node, error) {
	n, err := src(ref)
	if err != nil {
		return Node{}, err
	}
	if n.Len() == 0 {
		return Node{}, bad("node %s is empty", ref)
	}
	if level >= 0 && n.Level() != level {
		return Node{}, bad("node %s is of level %d, not %d", ref, n.Level(), level)
	}
	if n.Sum() != sum {
		return Node{}, bad("node %s covers %d bytes, not %d", ref, n.Sum(), sum)
	}
	return n, nil
}

// Walk yields, in order, the extents of n bytes at off in a file of size bytes, clipped to that range and to the file.
// It stops without an error when yield returns false. It allocates only if src does.
func Walk(src Source, root storage.Ref, size, off, n int64, yield func(Extent) bool) error {
	return walkRange(src, root, size, off, n, nil, yield)
}

// WalkRuns is Walk, and also yields the first chunk of each extent's run. A run is about 16 neighbouring chunks of one
// leaf. Their digests decide where runs begin, so an edit or a copy of the file leaves most runs as they are.
func WalkRuns(src Source, root storage.Ref, size, off, n int64, yield func(e Extent, first storage.Ref) bool) error {
	var first storage.Ref
	return walkRange(src, root, size, off, n, &first, func(e Extent) bool { return yield(e, first) })
}

// Runs returns the chunks of a leaf, by run. An inner node has none.
func (n Node) Runs() (runs [][]storage.Ref) {
	for i := 0; i < n.Len() && n.Level() == 0; i++ {
		switch ref := n.Item(i).Ref; {
		case ref.IsZero():
		case len(runs) == 0 || n.runStart(i) != runs[len(runs)-1][0]:
			runs = append(runs, []storage.Ref{ref})
		default:
			runs[len(runs)-1] = append(runs[len(runs)-1], ref)
		}
	}
	return runs
}

// runStart returns the first chunk of the run of a leaf's item. The byte that decides is also the low byte of an
// external ref's index.
func (n Node) runStart(i int) storage.Ref {
	ref := n.Item(i).Ref
	for ; i > 0 && ref.Sum[20]%16 != 0; i-- {
		before := n.Item(i - 1).Ref
		if before.IsZero() {
			break
		}
		ref = before
	}
	return ref
}

func walkRange(src Source, root storage.Ref, size, off, n int64, run *storage.Ref, yield func(Extent) bool) error {
	if off < 0 || n <= 0 || off >= size {
		return nil
	}
	end := size
	if n < size-off {
		end = off + n
	}
	if root.IsZero() {
		yield(Extent{Off: off, Len: end - off})
		return nil
	}
	w := walk{src: src, off: off, end: end, run: run, yield: yield}
	_, err := w.node(root, -1, 0, size)
	return err
}

type walk struct {
	src      Source
	off, end int64
	run      *storage.Ref // if not nil, it is set before each yield
	yield    func(Extent) bool
}

// node walks the node ref that covers sum bytes of the file from start on.
func (w *walk) node(ref storage.Ref, level int, start, sum int64) (goOn bool, err error) {
	n, err := w.src.get(ref, level, sum)
	if err != nil {
		return false, err
	}
	for i := n.find(max(w.off-start, 0)); i < n.Len(); i++ {
		from := start + n.end(i-1)
		if from >= w.end {
			return true, nil
		}
		it := n.Item(i)
		if n.Level() > 0 {
			goOn, err = w.node(it.Ref, n.Level()-1, from, it.Len)
		} else {
			if w.run != nil {
				*w.run = n.runStart(i)
			}
			goOn = w.yield(clip(it, from, w.off, w.end))
		}
		if !goOn || err != nil {
			return false, err
		}
	}
	return true, nil
}

// clip returns the part of a leaf's item at from that lies in [off, end).
func clip(it Item, from, off, end int64) Extent {
	lo, hi := max(from, off), min(from+it.Len, end)
	e := Extent{Off: lo, Len: hi - lo, Ref: it.Ref}
	if !it.Ref.IsZero() {
		e.At = it.At + uint32(lo-from)
	}
	return e
}
