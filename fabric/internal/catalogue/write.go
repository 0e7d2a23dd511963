package catalogue

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// MaxEntries limits the names in a catalogue, because Write sorts 18 bytes for each in memory.
const MaxEntries = 32 << 20

// List returns some entries of a directory from a position on, and none at its end. In the order of cookies they have
// complete inodes.
type List func(dir fabric.Ino, from fabric.Pos) ([]namespace.Dirent, error)

// Write writes the sections of the catalogue of the directory root, and returns the head that goes before them. It fails
// with TooBig beyond limit entries.
func Write(root namespace.Inode, list List, limit int, out [Sections]io.Writer) ([]byte, error) {
	w := &writer{list: list, limit: limit, data: out[Data]}
	for s := range w.tables {
		w.tables[s].out = out[s]
	}
	if err := w.addEntry(0, &Entry{Inode: root, Dir: root.Parent}); err != nil {
		return nil, err
	}
	for i := 0; i < len(w.dirs); i++ { // which grows meanwhile
		if err := w.addDirectory(uint32(i+1), w.dirs[i]); err != nil {
			return nil, err
		}
	}
	w.addInodes()
	h := head{root: root.Ino}
	h.sizes[Data] = w.dataSize
	for s := range w.tables {
		t := &w.tables[s]
		if err := t.finish(); err != nil {
			return nil, err
		}
		h.sizes[s], h.tops[s] = t.size, uint32(t.last.len)
	}
	return h.encode(), nil
}

// writer walks a tree breadth first. It numbers the directories in that order, so that it meets the keys of Entries and
// Names sorted.
type writer struct {
	list     List
	limit    int
	tables   [Data]tableWriter
	data     io.Writer
	dataSize int64
	dirs     []fabric.Ino // by number, from 1 on
	inodes   []inodeRecord
	value    []byte // a buffer
}

// inodeRecord is the key and the value of a record of Inodes.
type inodeRecord [inodeKeyLen + entryKeyLen]byte

func (w *writer) addDirectory(number uint32, dir fabric.Ino) error {
	err := w.each(dir, false, func(d *namespace.Dirent) error { return w.addEntry(number, &Entry{Dirent: *d, Dir: dir}) })
	if err != nil {
		return err
	}
	return w.each(dir, true, func(d *namespace.Dirent) error {
		w.value = binary.AppendUvarint(w.value[:0], uint64(d.Cookie))
		w.tables[Names].add(nameKey(number, d.Name), w.value)
		return w.tables[Names].err
	})
}

func (w *writer) each(dir fabric.Ino, byName bool, add func(*namespace.Dirent) error) error {
	for from := (fabric.Pos{ByName: byName}); ; {
		some, err := w.list(dir, from)
		if err != nil || len(some) == 0 {
			return err
		}
		for i := range some {
			if err := add(&some[i]); err != nil {
				return err
			}
		}
		last := &some[len(some)-1]
		from.After, from.At = last.Cookie, last.Name+"\x00"
	}
}

func (w *writer) addEntry(dir uint32, e *Entry) (err error) {
	if len(w.inodes) > w.limit { // the root does not count
		return fmt.Errorf("a catalogue can have %d entries: %w", w.limit, fabric.TooBig)
	}
	if e.Inode.Type == fabric.TypeDir {
		w.dirs = append(w.dirs, e.Inode.Ino)
		e.number = uint32(len(w.dirs))
	}
	if inline := e.Inode.Content.Inline; len(inline) > 0 {
		e.dataAt = w.dataSize
		w.dataSize += int64(len(inline))
		_, err = w.data.Write(inline)
	}
	key := entryKey(dir, e.Cookie)
	w.value = appendEntry(w.value[:0], e)
	w.tables[Entries].add(key, w.value)
	w.inodes = append(w.inodes, inodeRecord(append(inodeKey(e.Inode.Ino), key...)))
	return cmp.Or(err, w.tables[Entries].err)
}

// addInodes writes Inodes. Of a file with several names it has the first entry.
func (w *writer) addInodes() {
	slices.SortFunc(w.inodes, func(a, b inodeRecord) int { return bytes.Compare(a[:], b[:]) })
	var previous []byte
	for i := range w.inodes {
		key, value := w.inodes[i][:inodeKeyLen], w.inodes[i][inodeKeyLen:]
		if !bytes.Equal(key, previous) {
			w.tables[Inodes].add(key, value)
		}
		previous = key
	}
}
