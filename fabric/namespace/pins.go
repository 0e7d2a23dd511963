package namespace

import (
	"encoding/binary"
	"iter"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// Pins lists the pinned blobs, ordered by session.
func Pins(v kv.View) iter.Seq2[fabric.SessionID, storage.Ref] {
	return func(yield func(fabric.SessionID, storage.Ref) bool) {
		from := []byte{keyPin}
		for k, p := range v.Scan(from, after(from)) {
			if !yield(fabric.SessionID(k[1:17]), storage.Ref{Sum: [32]byte(k[17:]), Len: binary.BigEndian.Uint32(p)}) {
				return
			}
		}
	}
}

// EndPins removes all pins of its session, whose node has no upload in progress. It needs cluster version 14.
type EndPins struct{}

func (*EndPins) opcode() Opcode { return opEndPins }
func (*EndPins) put(*writer)    {}
func (*EndPins) get(*reader)    {}

func (m *machine) endPins(*EndPins) OpResult {
	m.endRecords(m.sess.ID, keyPin)
	return OpResult{}
}
