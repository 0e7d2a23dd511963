package namespace

import (
	"encoding/binary"
	"iter"
	"slices"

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

// EndPins removes the pins of its session that have not been set again since its last EndPins. The node sends it only when the
// uploads that were going on then have ended.
type EndPins struct{}

func (*EndPins) opcode() Opcode { return opEndPins }
func (*EndPins) put(*writer)    {}
func (*EndPins) get(*reader)    {}

// agedPin follows the length in the record of a pin that an EndPins has seen.
const agedPin = 1

func (m *machine) endPins(*EndPins) OpResult {
	var pins [][2][]byte
	from := sessionKey(keyPin, m.sess.ID)
	for key, value := range m.v.Scan(from, after(from)) {
		pins = append(pins, [2][]byte{slices.Clone(key), slices.Clone(value)})
	}
	for _, pin := range pins {
		key, value := pin[0], pin[1]
		if len(value) > 4 {
			m.v.Delete(key)
		} else {
			m.v.Set(key, append(value, agedPin))
		}
	}
	return OpResult{}
}
