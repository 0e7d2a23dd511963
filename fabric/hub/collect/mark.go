package collect

import (
	"cmp"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// Space is one set of marks in a scratch view. Each is a key prefix, followed by the sum of a live blob.
type Space byte

// The spaces. They are separate so that their tasks can run at the same time.
const (
	ForCollection Space = 'c'
	ForRepair     Space = 'r' // has only manifest nodes
	ForReport     Space = 'm'
	ForUsage      Space = 'u'
)

// The other keys of the view. Package maintenance uses 'i' and 'k', and namespace.CheckWith 'f'.
const (
	keyParts byte = 'p' // sum of a manifest node -> its level and children
	keyOwner byte = 'o' // -> the collection that ForCollection belongs to
)

func key(kind byte, s namespace.Sum) []byte { return append([]byte{kind}, s[:]...) }

// Clear removes the marks. The children of manifest nodes stay known.
func (s Space) Clear(marks kv.View) { marks.DeleteRange([]byte{byte(s)}, []byte{byte(s) + 1}) }

// Marker returns a Marker that adds to the marks. Several may work at once if the view allows it.
func (s Space) Marker(marks kv.View) *Marker {
	return &Marker{marks: marks, space: s, open: map[namespace.Sum]bool{}}
}

// KeySetter is a view that sets many keys faster at once than one by one.
type KeySetter interface {
	// SetKeys sets empty values, in order. keys is a run of keys that have size bytes each.
	SetKeys(keys []byte, size int)
}

// Marker finds what is alive. It marks a manifest node only after everything below it, so marking can stop at any write
// and be continued by another Marker.
type Marker struct {
	marks kv.View
	space Space
	queue []storage.Ref          // manifest nodes to look at
	asked []storage.Ref          // those that Next last returned
	open  map[namespace.Sum]bool // nodes that were asked for or expanded, and are not marked yet
	inner []innerNode            // the expanded ones among them, which are marked once the queue is empty
	keys  []byte                 // reused
}

type innerNode struct {
	sum   namespace.Sum
	level byte
}

// NewMarker clears the marks of ForReport, and returns a Marker for them.
func NewMarker(marks kv.View) *Marker {
	ForReport.Clear(marks)
	return ForReport.Marker(marks)
}

// Mark declares a blob, and so everything below it, live. It is marked by the time that Next returns nothing.
func (m *Marker) Mark(r storage.Ref, k storage.Kind) {
	if k == storage.Node {
		m.queue = append(m.queue, r)
	} else {
		m.set(namespace.SumOf(r))
	}
}

func (m *Marker) set(s namespace.Sum) { m.marks.Set(key(byte(m.space), s), nil) }

func (m *Marker) all() iter.Seq2[[]byte, []byte] {
	return m.marks.Scan([]byte{byte(m.space)}, []byte{byte(m.space) + 1})
}

// Len counts the marked blobs.
func (m *Marker) Len() (n int) {
	for range m.all() {
		n++
	}
	return n
}

// Alive reports whether a blob was marked.
func (m *Marker) Alive(s namespace.Sum) bool {
	_, ok := m.marks.Get(key(byte(m.space), s))
	return ok
}

// Next returns at most n manifest nodes that the caller must read and pass to Parts. One that is not passed before the
// next call is marked without its children. Next returns none once everything is marked. To bound the queue, mark a
// bounded number of roots at a time: each adds at most a node's width times the tree's depth.
func (m *Marker) Next(n int) []storage.Ref {
	for _, r := range m.asked {
		if s := namespace.SumOf(r); !m.known(s) {
			m.set(s)
		}
	}
	m.asked = nil
	for len(m.queue) > 0 && len(m.asked) < n {
		r := m.queue[len(m.queue)-1]
		m.queue = m.queue[:len(m.queue)-1]
		s := namespace.SumOf(r)
		if _, open := m.open[s]; open || m.Alive(s) {
			continue
		}
		if p, ok := m.marks.Get(key(keyParts, s)); ok {
			m.expand(s, slices.Clone(p))
			continue
		}
		m.open[s], m.asked = false, append(m.asked, r)
	}
	if len(m.asked) == 0 {
		m.markInner()
	}
	return slices.Clone(m.asked)
}

// known reports whether Parts was called for a node that Next returned.
func (m *Marker) known(s namespace.Sum) bool {
	expanded, open := m.open[s]
	return expanded || !open
}

func (m *Marker) markInner() {
	slices.SortStableFunc(m.inner, func(a, b innerNode) int { return cmp.Compare(a.level, b.level) })
	for _, n := range m.inner {
		m.set(n.sum)
	}
	m.inner = m.inner[:0]
	clear(m.open)
}

// Parts records the children of a manifest node.
func (m *Marker) Parts(node storage.Ref, level int, parts []storage.Ref) {
	p := []byte{byte(level)}
	for _, r := range parts {
		if level == 0 {
			p = append(p, r.Sum[:16]...)
		} else {
			p = r.Append(p)
		}
	}
	m.marks.Set(key(keyParts, namespace.SumOf(node)), p)
	m.expand(namespace.SumOf(node), p)
}

// expand marks the chunks of a leaf and then the leaf, or queues the children of another node.
func (m *Marker) expand(node namespace.Sum, p []byte) {
	level, p := p[0], p[1:]
	if level > 0 {
		m.open[node], m.inner = true, append(m.inner, innerNode{node, level})
		for ; len(p) >= storage.RefLen; p = p[storage.RefLen:] {
			r, _ := storage.DecodeRef(p)
			m.queue = append(m.queue, r)
		}
		return
	}
	const size = 1 + len(node)
	keys := m.keys[:0]
	for ; len(p) >= len(node) && m.space != ForRepair; p = p[len(node):] {
		keys = append(append(keys, byte(m.space)), p[:len(node)]...)
	}
	m.keys = append(append(keys, byte(m.space)), node[:]...)
	if fast, ok := m.marks.(KeySetter); ok {
		fast.SetKeys(m.keys, size)
	} else {
		for k := range slices.Chunk(m.keys, size) {
			m.marks.Set(k, nil)
		}
	}
	delete(m.open, node)
}

// Forget drops the stored children of a manifest node.
func Forget(marks kv.View, s namespace.Sum) { marks.Delete(key(keyParts, s)) }

// Unneeded yields the manifest nodes whose children are stored although they are not marked.
func (m *Marker) Unneeded() iter.Seq[namespace.Sum] {
	return func(yield func(namespace.Sum) bool) {
		for k := range m.marks.Scan([]byte{keyParts}, []byte{keyParts + 1}) {
			if s := namespace.Sum(k[1:]); !m.Alive(s) && !yield(s) {
				return
			}
		}
	}
}

// Index yields the indexed blobs of v and whether each is live, in one ordered pass.
func (m *Marker) Index(v kv.View) iter.Seq2[namespace.Indexed, bool] {
	return func(yield func(namespace.Indexed, bool) bool) {
		next, stop := iter.Pull2(m.all())
		defer stop()
		mark, _, more := next()
		for b := range namespace.Index(v) {
			for more && string(mark[1:]) < string(b.Sum[:]) {
				mark, _, more = next()
			}
			if !yield(b, more && string(mark[1:]) == string(b.Sum[:])) {
				return
			}
		}
	}
}
