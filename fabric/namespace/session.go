package namespace

import (
	"crypto/subtle"
	"encoding/binary"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// OpenSession starts a session and returns its Epoch. It expires any live session of the same Node.
type OpenSession struct {
	ID         fabric.SessionID
	Node       string   // certificate identity: spoke name and node
	SecretHash [32]byte // SHA-256 of the secret
	ReadOnly   bool
}

func (*OpenSession) opcode() Opcode { return opOpenSession }

func (o *OpenSession) put(w *writer) {
	w.session(o.ID)
	w.str(o.Node)
	w.raw(o.SecretHash[:])
	w.bool(o.ReadOnly)
}

func (o *OpenSession) get(r *reader) {
	o.ID, o.Node, o.SecretHash, o.ReadOnly = r.session(), r.str(), r.key(), r.bool()
}

// CloseSession ends a session cleanly, with its W rights, pins and slots.
type CloseSession struct {
	ID    fabric.SessionID
	Epoch uint64
}

func (*CloseSession) opcode() Opcode  { return opCloseSession }
func (o *CloseSession) put(w *writer) { w.session(o.ID); w.uint(o.Epoch) }
func (o *CloseSession) get(r *reader) { o.ID, o.Epoch = r.session(), r.uint() }

// ExpireSession fences a silent session. Its commands are refused from now on.
type ExpireSession struct {
	ID    fabric.SessionID
	Epoch uint64
}

func (*ExpireSession) opcode() Opcode  { return opExpireSession }
func (o *ExpireSession) put(w *writer) { w.session(o.ID); w.uint(o.Epoch) }
func (o *ExpireSession) get(r *reader) { o.ID, o.Epoch = r.session(), r.uint() }

// Reopen continues a session under its next epoch for a new process, and returns that Epoch. W rights and blob pins
// stay. Slots start over, and orphan pins end, as do locks other than those of NFS clients.
type Reopen struct {
	ID    fabric.SessionID
	Epoch uint64 // the one that ends
}

func (*Reopen) opcode() Opcode  { return opReopen }
func (o *Reopen) put(w *writer) { w.session(o.ID); w.uint(o.Epoch) }
func (o *Reopen) get(r *reader) { o.ID, o.Epoch = r.session(), r.uint() }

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

// GrantW logs W rights before they are sent. It returns Raced if another session has W on one of the inodes.
type GrantW struct {
	Session fabric.SessionID
	Epoch   uint64
	Inos    []fabric.Ino
}

func (*GrantW) opcode() Opcode { return opGrantW }

func (o *GrantW) put(w *writer) {
	w.session(o.Session)
	w.uint(o.Epoch)
	w.inos(o.Inos)
}

func (o *GrantW) get(r *reader) { o.Session, o.Epoch, o.Inos = r.session(), r.uint(), r.inos() }

// DropW logs the return of W rights.
type DropW struct {
	Session fabric.SessionID
	Inos    []fabric.Ino
}

func (*DropW) opcode() Opcode  { return opDropW }
func (o *DropW) put(w *writer) { w.session(o.Session); w.inos(o.Inos) }
func (o *DropW) get(r *reader) { o.Session, o.Inos = r.session(), r.inos() }

// Revoke takes W from a session that cannot flush. A later publish of that session is refused if another node has
// changed the file, and the data is parked.
type Revoke struct {
	Session fabric.SessionID
	Inos    []fabric.Ino
}

func (*Revoke) opcode() Opcode  { return opRevoke }
func (o *Revoke) put(w *writer) { w.session(o.Session); w.inos(o.Inos) }
func (o *Revoke) get(r *reader) { o.Session, o.Inos = r.session(), r.inos() }

// DropHold ends this session's pins on unlinked inodes.
type DropHold struct{ Inos []fabric.Ino }

func (*DropHold) opcode() Opcode  { return opDropHold }
func (o *DropHold) put(w *writer) { w.inos(o.Inos) }
func (o *DropHold) get(r *reader) { o.Inos = r.inos() }

// openSession starts a session under a new epoch, and ends any other session of the same node. The hub decides when
// that is safe.
func (m *machine) openSession(o *OpenSession) OpResult {
	if o.ID == (fabric.SessionID{}) || o.Node == "" {
		return OpResult{Code: fabric.Invalid}
	}
	if old, ok := GetSession(m.v, o.ID); ok { // the proposal was applied twice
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
		m.expireSession(&ExpireSession{ID: s.ID, Epoch: s.Epoch})
	}
	m.c.epoch++
	s := Session{Epoch: m.c.epoch, Node: o.Node, SecretHash: o.SecretHash, ReadOnly: o.ReadOnly}
	s.Limited = !GetAllowance(m.v, SpokeOf(o.Node)).None()
	save(m.v, sessionKey(keySession, o.ID), func(w *writer) { w.sessionRecord(&s) })
	return OpResult{Epoch: s.Epoch}
}

// reopen fences a session's epoch and continues it under the next. It closes the dead process's open files and saves
// the results of its last commands.
func (m *machine) reopen(o *Reopen) OpResult {
	s, ok := GetSession(m.v, o.ID)
	switch {
	case ok && s.Epoch == o.Epoch+1: // the proposal was applied twice
		return OpResult{Epoch: s.Epoch}
	case !ok || s.Epoch != o.Epoch:
		return OpResult{Code: fabric.NotExist}
	}
	m.endClaims(o.ID)
	m.endOrphanPins(o.ID)
	m.inheritLocks(o.ID)
	m.saveResults(&s)
	m.endRecords(o.ID, keySlot, keyResult, keyInterest)
	for _, ino := range OwnedBy(m.v, o.ID) {
		m.interest(o.ID, ino)
	}
	s.Epoch++
	m.c.epoch = max(m.c.epoch, s.Epoch)
	save(m.v, sessionKey(keySession, o.ID), func(w *writer) { w.sessionRecord(&s) })
	return OpResult{Epoch: s.Epoch}
}

// closeSession ends the session of a node that will send no more deferred ops, and so needs no inode reservations.
func (m *machine) closeSession(o *CloseSession) OpResult {
	if s, ok := GetSession(m.v, o.ID); ok && s.Epoch == o.Epoch {
		m.endInodeReservations(s.Node)
	}
	return m.endSession(o.ID, o.Epoch)
}

// endSession fences a session. Its epoch is refused from now on, and its W rights, pins and stored results are removed.
func (m *machine) endSession(id fabric.SessionID, epoch uint64) OpResult {
	s, ok := GetSession(m.v, id)
	if !ok || s.Epoch != epoch {
		return OpResult{Code: fabric.NotExist}
	}
	for _, ino := range sessionInos(m.v, keyOwned, id) {
		m.dropW(id, ino)
	}
	m.endClaims(id)
	m.endOrphanPins(id)
	m.endByteReservations(id)
	m.dropLocks(id)
	m.saveResults(&s)
	m.endRecords(id, keyPin, keySlot, keyResult, keyInterest, keySession)
	return OpResult{}
}

func (m *machine) endOrphanPins(id fabric.SessionID) {
	for _, ino := range sessionInos(m.v, keyHeld, id) {
		m.unpinOrphan(id, ino)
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

// grantW logs W rights. It skips inodes that are gone, which the requester finds out anyway.
func (m *machine) grantW(o *GrantW) OpResult {
	s, ok := GetSession(m.v, o.Session)
	if !ok || s.Epoch != o.Epoch {
		return OpResult{Code: fabric.Fenced}
	}
	if s.ReadOnly {
		return OpResult{Code: fabric.ReadOnly}
	}
	if slices.ContainsFunc(o.Inos, func(ino fabric.Ino) bool { return m.writeForbidden(&s, ino) }) {
		return OpResult{Code: fabric.Denied}
	}
	if dirtyElsewhere(m.v, s.Node, o.Inos...) {
		return OpResult{Code: fabric.Held}
	}
	for _, ino := range o.Inos {
		if _, ok := m.v.Get(inoKey(keyInode, ino)); ok {
			m.overtake(ino, s.Node)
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

// dropW ends W on an inode if this session has it.
func (m *machine) dropW(id fabric.SessionID, ino fabric.Ino) {
	if owner, ok := GetW(m.v, ino); ok && owner == id {
		m.v.Delete(inoKey(keyW, ino))
		m.v.Delete(sessionInoKey(keyOwned, id, ino))
		if d, ok := GetDirtyMark(m.v, ino); ok {
			m.putMarker(ino, d.Node, d.Hold) // the inode is held from now on
		}
	}
}

// mayWrite reports whether this session may change an inode's content. It must have W or the dirty marker, or else
// nobody may have them and the inode must still be at version base.
func (m *machine) mayWrite(n *node, base uint64) bool {
	if owner, ok := GetW(m.v, n.Ino); ok {
		return owner == m.sess.ID
	}
	if d, ok := GetDirtyMark(m.v, n.Ino); ok {
		return d.Node == m.sess.Node
	}
	return base == n.Iver
}

// pinOrphan keeps an unlinked inode alive for a session.
func (m *machine) pinOrphan(id fabric.SessionID, ino fabric.Ino) {
	m.v.Set(holdKey(ino, id), nil)
	m.v.Set(sessionInoKey(keyHeld, id, ino), nil)
}

// unpinOrphan ends an orphan pin, and frees the inode with the last one.
func (m *machine) unpinOrphan(id fabric.SessionID, ino fabric.Ino) {
	m.v.Delete(holdKey(ino, id))
	m.v.Delete(sessionInoKey(keyHeld, id, ino))
	m.freeIfUnused(ino)
}

func (m *machine) freeIfUnused(ino fabric.Ino) {
	if n, ok := getNode(m.v, ino); ok && n.Nlink == 0 && !m.isPinnedOrphan(ino) {
		m.free(n)
	}
}

// isPinnedOrphan reports whether a session, a client or an undo log keeps an inode alive.
func (m *machine) isPinnedOrphan(ino fabric.Ino) bool {
	from := inoKey(keyHold, ino)
	for range m.v.Scan(from, after(from)) {
		return true
	}
	return getLoggedInode(m.v, ino).entries > 0
}

// pinHolders returns the sessions and clients that have pinned an inode.
func pinHolders(v kv.View, ino fabric.Ino) (ids []fabric.SessionID) {
	from := inoKey(keyHold, ino)
	for k := range v.Scan(from, after(from)) {
		ids = append(ids, fabric.SessionID(k[9:25]))
	}
	return ids
}

// unpinAll ends the pins of an inode that has a name again.
func (m *machine) unpinAll(ino fabric.Ino) {
	for _, id := range pinHolders(m.v, ino) {
		m.v.Delete(holdKey(ino, id))
		m.v.Delete(sessionInoKey(keyHeld, id, ino))
	}
}

func (m *machine) dropHold(o *DropHold) OpResult {
	for _, ino := range o.Inos {
		if _, ok := m.v.Get(holdKey(ino, m.sess.ID)); ok {
			m.unpinOrphan(m.sess.ID, ino)
		}
	}
	return OpResult{}
}

// free removes an inode that has neither a name nor a pin.
func (m *machine) free(n *node) {
	for _, kind := range []byte{keyInode, keyInline, keyXattrs, keyLostW} {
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

func (m *machine) dropAllW(session fabric.SessionID, inos []fabric.Ino) OpResult {
	for _, ino := range inos {
		m.dropW(session, ino)
	}
	return OpResult{}
}

// SameSecret compares a ticket's secret with a session's hash of it, in constant time.
func (s *Session) SameSecret(hash [32]byte) bool {
	return subtle.ConstantTimeCompare(s.SecretHash[:], hash[:]) == 1
}
