package collect

import (
	"iter"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// Keys in the Marker's private view, which need not survive a restart.
const (
	keyMark  byte = 'm' // sum of a live blob
	keyParts byte = 'p' // sum of a manifest node -> its level and children
)

// Marker finds what is alive.
type Marker struct {
	marks kv.View
	queue []storage.Ref // marked manifest nodes whose children are not marked yet
	count int
}

// NewMarker clears the marks, and keeps the children of manifest nodes that it knows from earlier collections.
func NewMarker(marks kv.View) *Marker {
	marks.DeleteRange([]byte{keyMark}, []byte{keyMark + 1})
	return &Marker{marks: marks}
}

func key(kind byte, s namespace.Sum) []byte { return append([]byte{kind}, s[:]...) }

// Mark marks a blob, and so everything below it, as live.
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

// Len returns how many blobs are marked.
func (m *Marker) Len() int { return m.count }

// Alive reports whether a blob was marked.
func (m *Marker) Alive(s namespace.Sum) bool {
	_, ok := m.marks.Get(key(keyMark, s))
	return ok
}

// Next returns at most n manifest nodes that the caller must read and pass to Parts. It returns none once everything
// below the marked blobs is marked. To bound the queue, mark a bounded number of roots at a time: each adds at most a
// node's width times the tree's depth.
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

// Forget drops the stored children of a deleted manifest node.
func Forget(marks kv.View, s namespace.Sum) { marks.Delete(key(keyParts, s)) }

// Index yields the indexed blobs of v and whether each is live, in one ordered pass.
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
