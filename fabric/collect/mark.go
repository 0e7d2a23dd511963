package collect

import (
	"iter"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// Keys of the marks. They are nobody else's, and need not survive a restart.
const (
	keyMark  byte = 'm' // sum: the blob is alive
	keyParts byte = 'p' // sum of a node -> its level, and what it names
)

// Marker finds what is alive.
type Marker struct {
	marks kv.View
	queue []storage.Ref // marked nodes whose parts are not
	count int
}

// NewMarker starts without a mark. What marks knows of nodes from before is used.
func NewMarker(marks kv.View) *Marker {
	marks.DeleteRange([]byte{keyMark}, []byte{keyMark + 1})
	return &Marker{marks: marks}
}

func key(kind byte, s namespace.Sum) []byte { return append([]byte{kind}, s[:]...) }

// Mark says that a blob is alive, and so is what it names.
func (m *Marker) Mark(r storage.Ref, k storage.Kind) {
	if m.mark(namespace.SumOf(r)) && k == storage.Node {
		m.queue = append(m.queue, r)
	}
}

func (m *Marker) mark(s namespace.Sum) (fresh bool) {
	k := key(keyMark, s)
	if _, known := m.marks.Get(k); known {
		return false
	}
	m.marks.Set(k, nil)
	m.count++
	return true
}

// Len is how many blobs are marked.
func (m *Marker) Len() int { return m.count }

// Alive says whether a blob was marked.
func (m *Marker) Alive(s namespace.Sum) bool {
	_, ok := m.marks.Get(key(keyMark, s))
	return ok
}

// Next gives at most n nodes that the engine is to read and hand to Parts. None: all that is alive
// below what was marked so far is marked. Marking a bounded number of roots between two ends of
// Next keeps the queue bounded: by the width of a node times the depth of a tree for each.
func (m *Marker) Next(n int) []storage.Ref {
	var out []storage.Ref
	for len(m.queue) > 0 && len(out) < n {
		r := m.queue[len(m.queue)-1]
		m.queue = m.queue[:len(m.queue)-1]
		if p, ok := m.marks.Get(key(keyParts, namespace.SumOf(r))); ok {
			m.follow(append([]byte(nil), p...))
			continue
		}
		out = append(out, r)
	}
	return out
}

// Parts says what a node names.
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
	m.follow(p)
}

func (m *Marker) follow(p []byte) {
	level, p := p[0], p[1:]
	if level == 0 {
		for ; len(p) >= 16; p = p[16:] {
			m.mark(namespace.Sum(p[:16]))
		}
		return
	}
	for ; len(p) >= storage.RefLen; p = p[storage.RefLen:] {
		r, _ := storage.DecodeRef(p)
		m.Mark(r, storage.Node)
	}
}

// Forget drops what is known of a node that is no more.
func Forget(marks kv.View, s namespace.Sum) { marks.Delete(key(keyParts, s)) }

// Index lists the blobs of v, and whether each is alive. It reads both in their order, once.
func (m *Marker) Index(v kv.View) iter.Seq2[namespace.Indexed, bool] {
	return func(yield func(namespace.Indexed, bool) bool) {
		next, stop := iter.Pull2(m.marks.Scan([]byte{keyMark}, []byte{keyMark + 1}))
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
