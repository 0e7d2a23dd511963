package namespace

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Interest tells a new leader which sessions may hold R or D on an inode. It is one bit per session and inode group,
// because logging each grant would turn reads into writes. See "New leaders" in docs/internals/coherence.md.

// AddInterest records inode groups in which a session may hold R or D, before the first such grant is sent. GrantW
// adds interest by itself.
type AddInterest struct {
	Session fabric.SessionID
	Epoch   uint64
	Buckets []uint16 // fabric.Ino.Bucket
}

func (*AddInterest) opcode() Opcode  { return opAddInterest }
func (o *AddInterest) put(w *writer) { w.session(o.Session); w.uint(o.Epoch); w.buckets(o.Buckets) }

func (o *AddInterest) get(r *reader) {
	o.Session, o.Epoch, o.Buckets = r.session(), r.uint(), r.buckets()
}

// DropInterest removes a session's interest in inode groups, except those in which it has W.
type DropInterest struct {
	Session fabric.SessionID
	Epoch   uint64
	Buckets []uint16
}

func (*DropInterest) opcode() Opcode  { return opDropInterest }
func (o *DropInterest) put(w *writer) { w.session(o.Session); w.uint(o.Epoch); w.buckets(o.Buckets) }

func (o *DropInterest) get(r *reader) {
	o.Session, o.Epoch, o.Buckets = r.session(), r.uint(), r.buckets()
}

// Interests lists, in order, the inode groups in which a session may hold R or D.
func Interests(v kv.View, id fabric.SessionID) iter.Seq[uint16] {
	return func(yield func(uint16) bool) {
		from := sessionKey(keyInterest, id)
		for k := range v.Scan(from, after(from)) {
			if !yield(binary.BigEndian.Uint16(k[17:])) {
				return
			}
		}
	}
}

// interest records interest for a W right, which may later be reduced to R.
func (m *machine) interest(id fabric.SessionID, ino fabric.Ino) {
	key := interestKey(id, ino.Bucket())
	if _, ok := m.v.Get(key); !ok {
		m.v.Set(key, nil)
	}
}

func (m *machine) addInterest(o *AddInterest) OpResult {
	if s, ok := GetSession(m.v, o.Session); !ok || s.Epoch != o.Epoch {
		return OpResult{Code: fabric.Fenced}
	}
	for _, b := range o.Buckets {
		m.v.Set(interestKey(o.Session, b), nil)
	}
	return OpResult{}
}

func (m *machine) dropInterest(o *DropInterest) OpResult {
	if s, ok := GetSession(m.v, o.Session); !ok || s.Epoch != o.Epoch {
		return OpResult{Code: fabric.Fenced}
	}
	var kept []uint16
	for _, ino := range OwnedBy(m.v, o.Session) {
		kept = append(kept, ino.Bucket())
	}
	for _, b := range o.Buckets {
		if !slices.Contains(kept, b) {
			m.v.Delete(interestKey(o.Session, b))
		}
	}
	return OpResult{}
}
