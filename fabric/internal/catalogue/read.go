package catalogue

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"math"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// ReadAt fills p from an offset of a catalogue.
type ReadAt func(ctx context.Context, p []byte, off int64) error

// Reader reads one catalogue. It is safe for concurrent use, and keeps nothing in memory beside its Cache. Its errors are
// ErrMalformed and those of ReadAt.
type Reader struct {
	head  head
	read  ReadAt
	pages *Cache
}

// Open reads the head of a catalogue of size bytes.
func Open(ctx context.Context, read ReadAt, size int64, pages *Cache) (*Reader, error) {
	if size < int64(headLen) {
		return nil, ErrMalformed
	}
	p := make([]byte, headLen)
	if err := read(ctx, p, 0); err != nil {
		return nil, err
	}
	h, err := decodeHead(p, size)
	if err != nil {
		return nil, err
	}
	return &Reader{head: h, read: read, pages: pages}, nil
}

// TablesEnd returns how many bytes at the start of the catalogue have everything but inline content.
func (r *Reader) TablesEnd() int64 { return r.head.start(Data) }

// Inode returns an entry of an inode, or nil if the catalogue has none. The entry of its root has no name.
func (r *Reader) Inode(ctx context.Context, ino fabric.Ino) (*Entry, error) {
	if ino.Snapshot() != r.head.root.Snapshot() {
		return nil, nil
	}
	key, ok, err := r.get(ctx, Inodes, inodeKey(ino))
	if !ok {
		return nil, err
	}
	e := &Entry{}
	return e, r.entry(ctx, key, e)
}

// Lookup returns the entry of a name in a directory, or nil if there is none.
func (r *Reader) Lookup(ctx context.Context, dir *Entry, name string) (*Entry, error) {
	if dir.number == 0 {
		return nil, nil
	}
	cookie, ok, err := r.get(ctx, Names, nameKey(dir.number, name))
	if !ok {
		return nil, err
	}
	e := &Entry{}
	return e, r.named(ctx, dir, cookie, e)
}

// List calls yield for the entries of a directory from a position on, until it returns false. The entry is valid during
// that call only.
func (r *Reader) List(ctx context.Context, dir *Entry, from fabric.Pos, yield func(*Entry) bool) error {
	if dir.number == 0 || !from.ByName && from.After == math.MaxUint64 {
		return nil
	}
	table, start := Entries, entryKey(dir.number, from.After+1)
	if from.ByName {
		table, start = Names, nameKey(dir.number, from.At)
	}
	var e Entry
	return r.scan(ctx, table, start, func(key, value []byte) (more bool, err error) {
		switch {
		case !bytes.HasPrefix(key, start[:dirKeyLen]):
			return false, nil
		case from.ByName:
			err = r.named(ctx, dir, value, &e)
		default:
			err = decodeEntry(key, value, r.head.root.Snapshot(), &e)
		}
		return err == nil && yield(&e), err
	})
}

// All is like List, for the entries of all directories.
func (r *Reader) All(ctx context.Context, yield func(*Entry) bool) error {
	var e Entry
	return r.scan(ctx, Entries, nil, func(key, value []byte) (more bool, err error) {
		err = decodeEntry(key, value, r.head.root.Snapshot(), &e)
		return err == nil && yield(&e), err
	})
}

// Load returns an entry's complete inode.
func (r *Reader) Load(ctx context.Context, e *Entry) (namespace.Inode, error) {
	n := e.Inode
	if !n.Partial {
		return n, nil
	}
	if e.dataAt > r.head.sizes[Data]-n.Size {
		return namespace.Inode{}, ErrMalformed
	}
	n.Partial, n.Content.Inline = false, make([]byte, n.Size)
	return n, r.read(ctx, n.Content.Inline, r.head.start(Data)+e.dataAt)
}

// named reads the entry that a value of Names refers to.
func (r *Reader) named(ctx context.Context, dir *Entry, value []byte, e *Entry) error {
	cookie, _ := binary.Uvarint(value)
	return r.entry(ctx, entryKey(dir.number, fabric.Cookie(cookie)), e)
}

// entry reads a record of Entries that must exist.
func (r *Reader) entry(ctx context.Context, key []byte, e *Entry) error {
	value, ok, err := r.get(ctx, Entries, key)
	if !ok {
		return cmp.Or(err, ErrMalformed)
	}
	return decodeEntry(key, value, r.head.root.Snapshot(), e)
}

// top returns a table's top page, or nil if the table is empty.
func (r *Reader) top(ctx context.Context, table Section) (page, error) {
	n := int64(r.head.tops[table])
	if n == 0 {
		return nil, nil
	}
	return r.page(ctx, table, place{r.head.sizes[table] - n, n})
}

// child returns the page that record i of parent refers to. Levels fall by one, so there is no cycle.
func (r *Reader) child(ctx context.Context, table Section, parent page, i int) (page, error) {
	p, err := r.page(ctx, table, parent.child(i))
	if err == nil && p.level() != parent.level()-1 {
		return nil, ErrMalformed
	}
	return p, err
}

func (r *Reader) page(ctx context.Context, table Section, at place) (page, error) {
	if at.len == 0 || at.len > maxPage || at.off < 0 || at.off > r.head.sizes[table]-at.len {
		return nil, ErrMalformed
	}
	id := pageID{r, r.head.start(table) + at.off, at.len}
	if p := r.pages.get(id); p != nil {
		return p, nil
	}
	p := make(page, at.len)
	if err := r.read(ctx, p, id.off); err != nil {
		return nil, err
	}
	if !p.valid() {
		return nil, ErrMalformed
	}
	r.pages.put(id, p)
	return p, nil
}

func (r *Reader) get(ctx context.Context, table Section, key []byte) (value []byte, ok bool, err error) {
	p, err := r.top(ctx, table)
	for p != nil {
		i := p.after(key) - 1
		if i < 0 {
			break
		}
		if p.level() == 0 {
			k, value := p.record(i)
			return value, bytes.Equal(k, key), nil
		}
		p, err = r.child(ctx, table, p, i)
	}
	return nil, false, err
}

// scan visits the records of a table from a key on, until visit returns false.
func (r *Reader) scan(ctx context.Context, table Section, from []byte, visit func(key, value []byte) (more bool, err error)) error {
	top, err := r.top(ctx, table)
	if top == nil {
		return err
	}
	s := scanner{r: r, table: table, from: from, visit: visit}
	_, err = s.scanPage(ctx, top)
	return err
}

// scanner is one scan of a table.
type scanner struct {
	r     *Reader
	table Section
	from  []byte
	visit func(key, value []byte) (more bool, err error)
	last  []byte // keys must grow, so that no page can be visited twice
}

func (s *scanner) scanPage(ctx context.Context, p page) (more bool, err error) {
	for i := max(p.after(s.from)-1, 0); i < p.count(); i++ {
		if more, err = s.scanRecord(ctx, p, i); !more {
			return false, err
		}
	}
	return true, nil
}

func (s *scanner) scanRecord(ctx context.Context, p page, i int) (more bool, err error) {
	if p.level() > 0 {
		child, err := s.r.child(ctx, s.table, p, i)
		if err != nil {
			return false, err
		}
		return s.scanPage(ctx, child)
	}
	key, value := p.record(i)
	if bytes.Compare(key, s.last) <= 0 {
		return false, ErrMalformed
	}
	s.last = key
	if bytes.Compare(key, s.from) < 0 {
		return true, nil
	}
	return s.visit(key, value)
}
