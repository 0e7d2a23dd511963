package manifest

import "github.com/spokefs/spokefs/storage"

// Diff yields, in order, the ranges in which two files refer to different chunks or offsets. It skips shared subtrees
// without loading them. The tail of the longer file counts as a difference, and so does equal content that is chunked
// differently. Adjacent ranges are not merged.
func Diff(src Source, a storage.Ref, aSize int64, b storage.Ref, bSize int64, yield func(off, n int64) bool) error {
	var x, y front
	x.start(a, aSize)
	y.start(b, bSize)
	for {
		p, okP := x.head()
		q, okQ := y.head()
		switch {
		case !okP && !okQ:
			return nil
		case !okP || !okQ:
			rest := p
			if okQ {
				rest = q
			}
			yield(rest.off, max(aSize, bSize)-rest.off)
			return nil
		case p.off == q.off && p.Item == q.Item && (p.node == q.node):
			x.skip(p.Len)
			y.skip(q.Len)
		case p.node && (!q.node || p.Len >= q.Len):
			if err := x.open(src); err != nil {
				return err
			}
		case q.node:
			if err := y.open(src); err != nil {
				return err
			}
		default:
			n := min(p.Len, q.Len)
			if !(p.Ref == q.Ref && p.At == q.At) && !yield(p.off, n) {
				return nil
			}
			x.skip(n)
			y.skip(n)
		}
	}
}

// front is a stack of a file's items that are still to be compared. Nodes are expanded only when necessary.
type front struct{ stack []piece }

type piece struct {
	Item
	off  int64
	node bool
	// level of the node; -1 not known
	level int
}

func (f *front) start(root storage.Ref, size int64) {
	if size > 0 {
		f.stack = append(f.stack, piece{Len: size, Ref: root, node: !root.IsZero(), level: -1})
	}
}

func (f *front) head() (piece, bool) {
	if len(f.stack) == 0 {
		return piece{}, false
	}
	return f.stack[len(f.stack)-1], true
}

// skip drops n bytes of the first piece.
func (f *front) skip(n int64) {
	p := &f.stack[len(f.stack)-1]
	if n == p.Len {
		f.stack = f.stack[:len(f.stack)-1]
		return
	}
	p.off += n
	p.Item = part(p.Item, n, p.Len)
}

// open replaces a node with its items.
func (f *front) open(src Source) error {
	p := f.stack[len(f.stack)-1]
	n, err := src.get(p.Ref, p.level, p.Len)
	if err != nil {
		return err
	}
	f.stack = f.stack[:len(f.stack)-1]
	for i := n.Len() - 1; i >= 0; i-- {
		f.stack = append(f.stack, piece{Item: n.Item(i), off: p.off + n.end(i-1), node: n.Level() > 0, level: n.Level() - 1})
	}
	return nil
}
