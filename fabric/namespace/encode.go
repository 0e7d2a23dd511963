package namespace

import (
	"cmp"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
)

// formatVersion is the first byte of every encoding that leaves this package: commands, results,
// records and the values of messages (docs/internals/formats/command.md, docs/internals/formats/records.md).
const formatVersion = 1

// encode appends the format version and a value.
func encode(dst []byte, put func(w *writer)) []byte {
	if dst == nil {
		dst = make([]byte, 0, 192) // enough for most values
	}
	w := writer{p: append(dst, formatVersion)}
	put(&w)
	return w.p
}

// decode decodes what encode wrote, and refuses trailing bytes.
func decode[T any](p []byte, what string, get func(r *reader) T) (T, error) {
	r := reader{p: p}
	if r.u8() != formatVersion {
		r.fail()
	}
	v := get(&r)
	if r.bad || len(r.p) != 0 {
		var zero T
		cause := cmp.Or(r.cause, fmt.Errorf("malformed %s, or not format version %d", what, formatVersion))
		return zero, &fabric.Error{Op: "decode", Code: fabric.Invalid, Err: cause}
	}
	return v, nil
}

// AppendInode encodes an inode.
func AppendInode(dst []byte, n *Inode) []byte { return encode(dst, func(w *writer) { w.inode(n) }) }

// DecodeInode decodes an inode. It returns Invalid if p is malformed.
func DecodeInode(p []byte) (Inode, error) { return decode(p, "inode", (*reader).inode) }

// AppendFound encodes one component of a Lookup.
func AppendFound(dst []byte, f *Found) []byte {
	return encode(dst, func(w *writer) {
		w.uint(uint64(f.Dir))
		w.str(f.Name)
		w.uint(uint64(f.Cookie))
		w.inode(&f.Inode)
		w.uint(uint64(len(f.Blobs)))
		for i := range f.Blobs {
			w.blob(&f.Blobs[i])
		}
	})
}

// DecodeFound decodes one component of a Lookup. It returns Invalid if p is malformed.
func DecodeFound(p []byte) (Found, error) {
	return decode(p, "found", func(r *reader) (f Found) {
		f.Dir, f.Name, f.Cookie, f.Inode = fabric.Ino(r.uint()), r.str(), fabric.Cookie(r.uint()), r.inode()
		for range r.count(39) {
			f.Blobs = append(f.Blobs, r.blob())
		}
		return f
	})
}

// AppendDirent encodes an entry of a page.
func AppendDirent(dst []byte, d *Dirent) []byte {
	return encode(dst, func(w *writer) {
		w.str(d.Name)
		w.uint(uint64(d.Cookie))
		w.inode(&d.Inode)
	})
}

// DecodeDirent decodes an entry of a page. It returns Invalid if p is malformed.
func DecodeDirent(p []byte) (Dirent, error) {
	return decode(p, "dirent", func(r *reader) Dirent {
		return Dirent{Name: r.str(), Cookie: fabric.Cookie(r.uint()), Inode: r.inode()}
	})
}

// AppendInfo encodes a namespace's Info.
func AppendInfo(dst []byte, i *Info) []byte { return encode(dst, func(w *writer) { w.info(i) }) }

// DecodeInfo decodes a namespace's Info. It returns Invalid if p is malformed.
func DecodeInfo(p []byte) (Info, error) { return decode(p, "info", (*reader).info) }

// AppendTicket encodes a ticket, including its secret.
func AppendTicket(dst []byte, t *Ticket) []byte {
	return encode(dst, func(w *writer) {
		w.session(t.Session)
		w.uint(t.Epoch)
		w.raw(t.Secret[:])
	})
}

// DecodeTicket decodes a ticket. It returns Invalid if p is malformed.
func DecodeTicket(p []byte) (Ticket, error) {
	return decode(p, "ticket", func(r *reader) Ticket {
		return Ticket{Session: r.session(), Epoch: r.uint(), Secret: r.key()}
	})
}

// AppendResult encodes a result.
func AppendResult(dst []byte, res *Result) []byte {
	return encode(dst, func(w *writer) {
		w.u8(uint8(res.Verdict))
		w.uint(res.Index)
		w.uint(uint64(len(res.Ops)))
		for i := range res.Ops {
			w.opResult(&res.Ops[i])
		}
	})
}

// Bits that say which fields of an OpResult are encoded. Zero fields are left out.
const (
	hasAttr = 1 << iota
	hasBefore
	hasCookie
	hasDir
	hasDir2
	hasLost
	hasHeld
	hasW
	hasEpoch
	hasRaced
	hasCredit
	hasLock
	hasAgain
	hasNumber
	hasEnd
)

func (w *writer) opResult(o *OpResult) {
	var has uint64
	set := func(bit uint64, on bool) {
		if on {
			has |= bit
		}
	}
	set(hasAttr, o.Attr.Ino != 0)
	set(hasBefore, o.Before != fabric.Version{})
	set(hasCookie, o.Cookie != 0)
	set(hasDir, o.Dir.After.Ino != 0)
	set(hasDir2, o.Dir2.After.Ino != 0)
	set(hasLost, o.Lost.Ino != 0)
	set(hasHeld, o.Held)
	set(hasW, o.W)
	set(hasEpoch, o.Epoch != 0)
	set(hasRaced, o.Raced)
	set(hasCredit, o.Credit != 0)
	set(hasLock, o.Lock.Token != 0)
	set(hasAgain, o.Again)
	set(hasNumber, o.Number != 0)
	w.uint(has)
	w.u8(uint8(o.Code))
	if has&hasAttr != 0 {
		w.attr(&o.Attr)
	}
	if has&hasBefore != 0 {
		w.version(o.Before)
	}
	if has&hasCookie != 0 {
		w.uint(uint64(o.Cookie))
	}
	if has&hasDir != 0 {
		w.change(&o.Dir)
	}
	if has&hasDir2 != 0 {
		w.change(&o.Dir2)
	}
	if has&hasLost != 0 {
		w.attr(&o.Lost)
	}
	if has&hasEpoch != 0 {
		w.uint(o.Epoch)
	}
	if has&hasCredit != 0 {
		w.int(o.Credit)
	}
	if has&hasLock != 0 {
		w.held(&o.Lock)
	}
	if has&hasNumber != 0 {
		w.uint(o.Number)
	}
}

func (r *reader) opResult() (o OpResult) {
	has := r.uint()
	if has >= hasEnd {
		r.fail() // a field that this version does not know
	}
	o.Code = fabric.Code(r.u8())
	if has&hasAttr != 0 {
		o.Attr = r.attr()
	}
	if has&hasBefore != 0 {
		o.Before = r.version()
	}
	if has&hasCookie != 0 {
		o.Cookie = fabric.Cookie(r.uint())
	}
	if has&hasDir != 0 {
		o.Dir = r.change()
	}
	if has&hasDir2 != 0 {
		o.Dir2 = r.change()
	}
	if has&hasLost != 0 {
		o.Lost = r.attr()
	}
	if has&hasEpoch != 0 {
		o.Epoch = r.uint()
	}
	if has&hasCredit != 0 {
		o.Credit = r.int()
	}
	if has&hasLock != 0 {
		o.Lock = r.held()
	}
	if has&hasNumber != 0 {
		o.Number = r.uint()
	}
	o.Held = has&hasHeld != 0
	o.W = has&hasW != 0
	o.Raced = has&hasRaced != 0
	o.Again = has&hasAgain != 0
	return o
}

// DecodeResult decodes a result. It returns Invalid if p is malformed or has more than MaxOps ops, so that a short
// message cannot demand much memory.
func DecodeResult(p []byte) (Result, error) {
	return decode(p, "result", func(r *reader) (res Result) {
		res.Verdict, res.Index = Verdict(r.u8()), r.uint()
		n := r.count(2)
		if n > MaxOps {
			r.fail()
			return res
		}
		for range n {
			res.Ops = append(res.Ops, r.opResult())
		}
		return res
	})
}
