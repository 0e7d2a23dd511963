package namespace

import (
	"encoding/binary"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// openSession starts a session under a new epoch. Another session of the same node ends: one node
// identity has one live session (A10). When that may be said is the hub's to know.
func (m *machine) openSession(o *OpenSession) OpResult {
	if o.ID == (fabric.SessionID{}) || o.Node == "" {
		return OpResult{Code: fabric.Invalid}
	}
	if old, ok := GetSession(m.v, o.ID); ok { // the proposal came twice
		if old.SecretHash != o.SecretHash {
			return OpResult{Code: fabric.Exist}
		}
		return OpResult{Epoch: old.Epoch}
	}
	var ended []Session
	for s := range Sessions(m.v) {
		if s.Node == o.Node {
			ended = append(ended, s)
		}
	}
	for _, s := range ended {
		m.endSession(s.ID, s.Epoch)
	}
	m.c.epoch++
	s := Session{Epoch: m.c.epoch, Node: o.Node, SecretHash: o.SecretHash, ReadOnly: o.ReadOnly}
	s.Limited = !GetAllowance(m.v, SpokeOf(o.Node)).None()
	save(m.v, sessionKey(keySession, o.ID), func(w *writer) { w.sessionRecord(&s) })
	return OpResult{Epoch: s.Epoch}
}

// reopen fences an epoch of a session, which goes on under the next one. The files that the dead
// process had open are open no more; of the results of its commands an epitaph is left.
func (m *machine) reopen(o *Reopen) OpResult {
	s, ok := GetSession(m.v, o.ID)
	switch {
	case ok && s.Epoch == o.Epoch+1: // the proposal came twice
		return OpResult{Epoch: s.Epoch}
	case !ok || s.Epoch != o.Epoch:
		return OpResult{Code: fabric.NotExist}
	}
	m.endHolds(o.ID)
	m.dropLocks(o.ID) // those who had them are gone with the process
	m.bury(&s)
	m.endRecords(o.ID, keySlot, keyResult, keyInterest)
	for _, ino := range OwnedBy(m.v, o.ID) {
		m.interest(o.ID, ino)
	}
	s.Epoch++
	m.c.epoch = max(m.c.epoch, s.Epoch)
	save(m.v, sessionKey(keySession, o.ID), func(w *writer) { w.sessionRecord(&s) })
	return OpResult{Epoch: s.Epoch}
}

// closeSession ends the session of a node that will send no more steps, and so needs no credit for them.
func (m *machine) closeSession(o *CloseSession) OpResult {
	if s, ok := GetSession(m.v, o.ID); ok && s.Epoch == o.Epoch {
		m.endPromises(s.Node)
	}
	return m.endSession(o.ID, o.Epoch)
}

// endSession fences a session: from here on its epoch is refused, and its W, holds, pins and
// results are gone.
func (m *machine) endSession(id fabric.SessionID, epoch uint64) OpResult {
	s, ok := GetSession(m.v, id)
	if !ok || s.Epoch != epoch {
		return OpResult{Code: fabric.NotExist}
	}
	for _, ino := range sessionInos(m.v, keyOwned, id) {
		m.dropW(id, ino)
	}
	m.endHolds(id)
	m.forgive(id)
	m.dropLocks(id)
	m.bury(&s)
	m.endRecords(id, keyPin, keySlot, keyResult, keyInterest, keySession)
	return OpResult{}
}

func (m *machine) endHolds(id fabric.SessionID) {
	for _, ino := range sessionInos(m.v, keyHeld, id) {
		m.unhold(id, ino)
	}
}

func (m *machine) endRecords(id fabric.SessionID, kinds ...byte) {
	for _, kind := range kinds {
		from := sessionKey(kind, id)
		m.v.DeleteRange(from, after(from))
	}
}

// sessionInos lists the inodes under a session's records of a kind.
func sessionInos(v kv.View, kind byte, id fabric.SessionID) []fabric.Ino {
	var out []fabric.Ino
	from := sessionKey(kind, id)
	for k := range v.Scan(from, after(from)) {
		out = append(out, fabric.Ino(binary.BigEndian.Uint64(k[17:])))
	}
	return out
}

// grantW logs W rights. An inode that is gone gets none: whoever asked finds out.
func (m *machine) grantW(o *GrantW) OpResult {
	s, ok := GetSession(m.v, o.Session)
	if !ok || s.Epoch != o.Epoch {
		return OpResult{Code: fabric.Fenced}
	}
	if s.ReadOnly {
		return OpResult{Code: fabric.ReadOnly}
	}
	if slices.ContainsFunc(o.Inos, func(ino fabric.Ino) bool { return m.barred(&s, ino) }) {
		return OpResult{Code: fabric.Denied}
	}
	if withheld(m.v, s.Node, o.Inos...) {
		return OpResult{Code: fabric.Held}
	}
	for _, ino := range o.Inos {
		if _, ok := m.v.Get(inoKey(keyInode, ino)); ok {
			m.setW(o.Session, ino)
		}
	}
	return OpResult{W: true}
}

func (m *machine) setW(id fabric.SessionID, ino fabric.Ino) {
	m.v.Set(inoKey(keyW, ino), id[:])
	m.v.Set(sessionInoKey(keyOwned, id, ino), nil)
	m.interest(id, ino)
}

// dropW ends a session's W; another's stays.
func (m *machine) dropW(id fabric.SessionID, ino fabric.Ino) {
	if owner, ok := GetW(m.v, ino); ok && owner == id {
		m.v.Delete(inoKey(keyW, ino))
		m.v.Delete(sessionInoKey(keyOwned, id, ino))
		if d, ok := GetDirtyMark(m.v, ino); ok {
			m.putMark(ino, d.Node, d.Hold) // held from now on
		}
	}
}

// mayWrite says whether this session may change the content of an inode whose version it thinks is
// base: it has W or the dirty mark, or nobody has and nothing changed (A22).
func (m *machine) mayWrite(n *node, base uint64) bool {
	if owner, ok := GetW(m.v, n.Ino); ok {
		return owner == m.sess.ID
	}
	if d, ok := GetDirtyMark(m.v, n.Ino); ok {
		return d.Node == m.sess.Node
	}
	return base == n.Iver
}

// hold keeps an inode without a name for a session (A30).
func (m *machine) hold(id fabric.SessionID, ino fabric.Ino) {
	m.v.Set(holdKey(ino, id), nil)
	m.v.Set(sessionInoKey(keyHeld, id, ino), nil)
}

// unhold ends a hold, and the inode with the last one.
func (m *machine) unhold(id fabric.SessionID, ino fabric.Ino) {
	m.v.Delete(holdKey(ino, id))
	m.v.Delete(sessionInoKey(keyHeld, id, ino))
	if n, ok := getNode(m.v, ino); ok && n.Nlink == 0 && !m.isHeld(ino) {
		m.free(n)
	}
}

func (m *machine) isHeld(ino fabric.Ino) bool {
	from := inoKey(keyHold, ino)
	for range m.v.Scan(from, after(from)) {
		return true
	}
	return false
}

// unholdAll ends the holds of an inode that has a name again.
func (m *machine) unholdAll(ino fabric.Ino) {
	var ids []fabric.SessionID
	from := inoKey(keyHold, ino)
	for k := range m.v.Scan(from, after(from)) {
		ids = append(ids, fabric.SessionID(k[9:25]))
	}
	for _, id := range ids {
		m.v.Delete(holdKey(ino, id))
		m.v.Delete(sessionInoKey(keyHeld, id, ino))
	}
}

func (m *machine) dropHold(o *DropHold) OpResult {
	for _, ino := range o.Inos {
		if _, ok := m.v.Get(holdKey(ino, m.sess.ID)); ok {
			m.unhold(m.sess.ID, ino)
		}
	}
	return OpResult{}
}

// free removes an inode that has neither name nor hold.
func (m *machine) free(n *node) {
	for _, kind := range []byte{keyInode, keyInline, keyXattrs} {
		m.v.Delete(inoKey(kind, n.Ino))
	}
	if owner, ok := GetW(m.v, n.Ino); ok {
		m.dropW(owner, n.Ino)
	}
	if _, ok := GetDirtyMark(m.v, n.Ino); ok {
		m.v.Delete(inoKey(keyDirty, n.Ino))
	}
	if n.Tree == n.Ino {
		m.dropQuota(&DropQuota{Dir: n.Ino})
	}
	m.charge(n.Tree, -n.Used, -1)
	m.freeLocks(n.Ino)
}
