package startlist

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/spokefs/spokefs/fabric"
)

// version is the first number of an encoded list; see docs/internals/formats/start-lists.md.
const version = 1

// Encode returns a list in the form in which it is sent and stored.
func (l *List) Encode() (p []byte) {
	put := func(numbers ...int64) {
		for _, n := range numbers {
			p = binary.AppendUvarint(p, uint64(n))
		}
	}
	put(version, int64(len(l.Names)))
	for _, n := range l.Names {
		put(int64(n.Dir), n.Size, int64(n.Ino), int64(n.Entries), int64(len(n.Name)))
		p = append(p, n.Name...)
	}
	put(int64(len(l.Steps)))
	for _, s := range l.Steps {
		put(int64(s.Op), int64(s.Name), s.Off, s.Len)
	}
	return p
}

// reader takes an encoded list apart. After a fault it returns zeros.
type reader struct {
	p   []byte
	bad bool
}

func (r *reader) number(most uint64) uint64 {
	n, length := binary.Uvarint(r.p)
	if r.bad = r.bad || length <= 0 || n > most; r.bad {
		return 0
	}
	r.p = r.p[length:]
	return n
}

func (r *reader) size() int64 { return int64(r.number(uint64(fabric.MaxFileSize))) }

func (r *reader) text() string {
	n := r.number(MaxText)
	if r.bad = r.bad || n > uint64(len(r.p)); r.bad {
		return ""
	}
	text := string(r.p[:n])
	r.p = r.p[n:]
	return text
}

var errMalformed = &fabric.Error{Op: "decode", Code: fabric.Invalid, Err: errors.New("malformed start list")}

// Decode reads what Encode wrote. It returns Invalid unless the list is a tree within the limits, and each step names a part of it.
func Decode(p []byte) (l List, err error) {
	r := &reader{p: p}
	if r.number(version) != version {
		return List{}, errMalformed
	}
	text := 0
	for i := range r.number(MaxSteps) {
		n := Name{
			Dir: int32(r.number(max(i, 1) - 1)), Size: r.size(), Ino: fabric.Ino(r.number(math.MaxUint64)),
			Entries: int32(r.number(math.MaxInt32)), Name: r.text(),
		}
		if text += len(n.Name); r.bad || text > MaxText || i > 0 && fabric.CheckName(n.Name) != fabric.OK {
			return List{}, errMalformed
		}
		l.Names = append(l.Names, n)
	}
	if len(l.Names) == 0 {
		return List{}, errMalformed
	}
	for range r.number(MaxSteps) {
		l.Steps = append(l.Steps, Step{
			Op: Op(r.number(uint64(Read))), Name: int32(r.number(uint64(len(l.Names) - 1))),
			Off: r.size(), Len: int64(r.number(Region)),
		})
	}
	if r.bad || len(r.p) > 0 {
		return List{}, errMalformed
	}
	return l, nil
}
