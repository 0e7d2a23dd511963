package pack

import (
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
)

// Builder builds a pack object. Chunks come first and manifest nodes after them, each in the order in which they were
// added. So a node follows its children, neighbours stay together, and one read gets all nodes of a pack. The zero
// value is ready to use.
type Builder struct {
	chunks, nodes []Entry
	body, tail    []byte // the header and chunks; the manifest nodes
	children      int
	buf           *[]byte // the pooled buffer that body is in, if reserve was called
}

// Add appends a blob; data is copied.
func (b *Builder) Add(e Entry, data []byte) {
	if b.body == nil {
		b.body = appendHead(nil)
	}
	e.Len = uint32(len(data))
	b.children += len(e.Children)
	if e.Kind == storage.Node {
		e.Off = uint32(len(b.tail))
		b.nodes, b.tail = append(b.nodes, e), append(b.tail, data...)
		return
	}
	e.Off = uint32(len(b.body))
	b.chunks, b.body = append(b.chunks, e), append(b.body, data...)
}

// reserve makes room for blobs of n bytes in all, and for their index.
func (b *Builder) reserve(n, blobs int) {
	if b.body == nil {
		b.body = appendHead(nil)
	}
	need := b.Size() + n + (b.Len()+blobs)*entryLen + footLen
	if need <= cap(b.body) {
		return
	}
	old := b.buf
	b.buf = bufpool.Get(need)
	b.body = append((*b.buf)[:0], b.body...)
	bufpool.Put(old)
}

// Len returns the number of blobs.
func (b *Builder) Len() int { return len(b.chunks) + len(b.nodes) }

// Size returns the total size of the blobs.
func (b *Builder) Size() int { return len(b.body) + len(b.tail) }

// Seal returns the object and its entries. The Builder must not be used afterwards.
func (b *Builder) Seal() (object []byte, entries []Entry) {
	at := uint32(len(b.body))
	for i := range b.nodes {
		b.nodes[i].Off += at
	}
	entries = append(b.chunks, b.nodes...)
	return appendFoot(append(b.body, b.tail...), b.Size(), entries), entries
}

// Parts returns the object that a Builder makes of chunks, in parts that share their data.
func Parts(chunks []storage.Blob) [][]byte {
	parts, at := [][]byte{appendHead(nil)}, headLen
	entries := make([]Entry, len(chunks))
	for i, c := range chunks {
		entries[i] = Entry{Ref: c.Ref, Kind: c.Kind, Form: c.Form, Off: uint32(at), Len: uint32(len(c.Data))}
		parts, at = append(parts, c.Data), at+len(c.Data)
	}
	return append(parts, appendFoot(nil, at, entries))
}
