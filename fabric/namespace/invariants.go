package namespace

import (
	"encoding/binary"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/invariant"
	"github.com/spokefs/spokefs/storage"
)

// These checks read records again, so they run only if invariant.Enabled.

// assertNextInSlot checks, before a session's command is recorded as applied, that its epoch is live and that it is
// the next one in its slot. So a command of an expired session changes nothing, and none is applied twice.
func (m *machine) assertNextInSlot() {
	var last uint32
	if p, ok := m.v.Get(slotKey(m.from.Session, m.from.Slot)); ok {
		last = binary.BigEndian.Uint32(p)
	}
	if s, ok := GetSession(m.v, m.from.Session); !ok || s.Epoch != m.from.Epoch || m.from.Seq != last+1 {
		invariant.Violated("applied command %+v after seq %d of epoch %d", m.from, last, s.Epoch)
	}
}

// assertContentStored checks that an op has left no reference to a blob that is not in the index.
func (m *machine) assertContentStored(op Op, res *OpResult) {
	if res.Code != fabric.OK {
		return
	}
	if ino := FootprintOf(op).Content; ino != 0 {
		if n, ok := getNode(m.v, ino); ok {
			m.assertIndexed(n.Content.Root, "the root of a published file")
		}
	}
	if end, ok := op.(*PackEnd); ok {
		for _, e := range end.Entries {
			if l, _ := Locate(m.v, e.Ref); l.Key == end.Key && !l.Gone {
				for _, child := range e.Children {
					m.assertIndexed(child, "a child of an indexed manifest node")
				}
			}
		}
	}
}

func (m *machine) assertIndexed(ref storage.Ref, what string) {
	if _, ok := Locate(m.v, ref); !ok && !ref.IsZero() && !ref.External() {
		invariant.Violated("%s, %v, is not in the index", what, ref)
	}
}

// assertPackChange checks that a pack's key is never opened for writing again, and that deletion is never undone.
func (m *machine) assertPackChange(p *Pack) {
	old, ok := GetPack(m.v, p.Number)
	if ok && (old.Key != p.Key || old.State != PackOpen && p.State == PackOpen || old.State == PackDeleting && p.State != PackDeleting) {
		invariant.Violated("pack %q in state %d becomes %q in state %d", old.Key, old.State, p.Key, p.State)
	}
}
