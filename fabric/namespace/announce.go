package namespace

import (
	"github.com/spokefs/spokefs/fabric"
)

const opAnnounce Opcode = 254

// Announce records the highest cluster version that a session's node supports. Only the hub sends it.
type Announce struct {
	Session fabric.SessionID
	Version uint32
}

func (*Announce) opcode() Opcode  { return opAnnounce }
func (o *Announce) put(w *writer) { w.session(o.Session); w.uint(uint64(o.Version)) }
func (o *Announce) get(r *reader) { o.Session, o.Version = r.session(), r.u32() }

func (m *machine) announce(o *Announce) OpResult {
	s, ok := GetSession(m.v, o.Session)
	if !ok {
		return OpResult{Code: fabric.NotExist}
	}
	s.Version = o.Version
	save(m.v, sessionKey(keySession, s.ID), func(w *writer) { w.sessionRecord(&s) })
	return OpResult{}
}
