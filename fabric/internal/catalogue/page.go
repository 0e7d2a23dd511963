package catalogue

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"slices"
	"sort"
)

// Sizes of pages, in bytes. A lookup reads and verifies whole pages, so they are small.
const (
	pageTarget = 4 << 10 // a page ends with the record that reaches this
	maxPage    = 1 << 20 // far more than the largest record needs
	pageHead   = 3       // level and count
	maxLevel   = 16
)

// page is a node of a table's tree that has been checked. At level 0 it has the table's records, and above that the
// first key and the place of each child.
type page []byte

func (p page) level() int { return int(p[0]) }
func (p page) count() int { return int(binary.BigEndian.Uint16(p[1:])) }

// end returns the offset after record i, or that of the first record if i is -1.
func (p page) end(i int) int {
	if i < 0 {
		return pageHead + 4*p.count()
	}
	return p.end(-1) + int(binary.BigEndian.Uint32(p[pageHead+4*i:]))
}

func (p page) record(i int) (key, value []byte) {
	r := p[p.end(i-1):p.end(i)]
	n := 2 + int(binary.BigEndian.Uint16(r))
	return r[2:n], r[n:]
}

// after returns the number of records whose keys are at most key.
func (p page) after(key []byte) int {
	return sort.Search(p.count(), func(i int) bool {
		k, _ := p.record(i)
		return bytes.Compare(k, key) > 0
	})
}

// valid reports whether all records lie within the page.
func (p page) valid() bool {
	if len(p) < pageHead || p.level() > maxLevel || p.count() == 0 || p.end(-1) > len(p) {
		return false
	}
	start := p.end(-1)
	for i := range p.count() {
		end := p.end(i)
		if end > len(p) || end < start+2 || start+2+int(binary.BigEndian.Uint16(p[start:])) > end {
			return false
		}
		start = end
	}
	return start == len(p)
}

// place is where a section has a page.
type place struct{ off, len int64 }

func (at place) encode() []byte {
	return binary.AppendUvarint(binary.AppendUvarint(nil, uint64(at.off)), uint64(at.len))
}

// child returns the place in record i of a page above level 0. It is empty if that is malformed.
func (p page) child(i int) place {
	_, value := p.record(i)
	d := decoder{p: value}
	return place{int64(d.uint(math.MaxInt64)), int64(d.uint(maxPage))}
}

// tableWriter writes a table from records in the order of their keys. It keeps one page of each level in memory.
type tableWriter struct {
	out    io.Writer
	err    error // the first of out
	size   int64
	last   place
	levels []*openPage
}

// openPage is a page that is being filled.
type openPage struct {
	first   []byte // key
	ends    []byte
	records []byte
}

func (w *tableWriter) add(key, value []byte) { w.addAt(0, key, value) }

func (w *tableWriter) addAt(level int, key, value []byte) {
	if level == len(w.levels) {
		w.levels = append(w.levels, &openPage{})
	}
	p := w.levels[level]
	if len(p.ends)+len(p.records) >= pageTarget {
		w.closePage(level)
	}
	if len(p.ends) == 0 {
		p.first = append(p.first[:0], key...)
	}
	p.records = binary.BigEndian.AppendUint16(p.records, uint16(len(key)))
	p.records = append(append(p.records, key...), value...)
	p.ends = binary.BigEndian.AppendUint32(p.ends, uint32(len(p.records)))
}

// closePage writes the open page of a level, and adds it to its parent.
func (w *tableWriter) closePage(level int) {
	w.writePage(level)
	w.addAt(level+1, w.levels[level].first, w.last.encode())
}

func (w *tableWriter) writePage(level int) {
	p := w.levels[level]
	whole := slices.Concat(binary.BigEndian.AppendUint16([]byte{byte(level)}, uint16(len(p.ends)/4)), p.ends, p.records)
	if w.err == nil {
		_, w.err = w.out.Write(whole)
	}
	w.last = place{w.size, int64(len(whole))}
	w.size += w.last.len
	p.ends, p.records = p.ends[:0], p.records[:0]
}

// finish writes the open pages. The top page is then in last.
func (w *tableWriter) finish() error {
	for level := 0; level < len(w.levels)-1; level++ { // closing a page may add a level
		w.closePage(level)
	}
	if len(w.levels) > 0 {
		w.writePage(len(w.levels) - 1)
	}
	return w.err
}
