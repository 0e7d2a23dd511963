package namespace

import (
	"encoding/binary"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Lock takes a lock for an owner at this session's node. It fails with Locked and returns the conflicting lock.
type Lock struct {
	Ino  fabric.Ino
	Lock fabric.Lock
	// Behind means that the lock is reserved for another owner that has waited for it. The hub fills it in.
	Behind bool
}

func (*Lock) opcode() Opcode  { return opLock }
func (o *Lock) put(w *writer) { w.uint(uint64(o.Ino)); w.lock(&o.Lock); w.bool(o.Behind) }
func (o *Lock) get(r *reader) { o.Ino, o.Lock, o.Behind = fabric.Ino(r.uint()), r.lock(), r.bool() }

// Unlock releases the owner's locks in a range. With Ino 0 it releases all of the session's locks or, if the kind is
// LockNFS, those that it inherited from an earlier process and has not taken again.
type Unlock struct {
	Ino  fabric.Ino
	Lock fabric.Lock
}

func (*Unlock) opcode() Opcode  { return opUnlock }
func (o *Unlock) put(w *writer) { w.uint(uint64(o.Ino)); w.lock(&o.Lock) }
func (o *Unlock) get(r *reader) { o.Ino, o.Lock = fabric.Ino(r.uint()), r.lock() }

// TestLock answers as Lock would, and changes nothing.
type TestLock struct {
	Ino  fabric.Ino
	Lock fabric.Lock
}

func (*TestLock) opcode() Opcode  { return opTestLock }
func (o *TestLock) put(w *writer) { w.uint(uint64(o.Ino)); w.lock(&o.Lock) }
func (o *TestLock) get(r *reader) { o.Ino, o.Lock = fabric.Ino(r.uint()), r.lock() }

// MaxLocks limits the locks on one inode. They are one record, which each change rewrites.
const MaxLocks = 1024

// GrantedLock is a lock that a session holds. Its token is the log index of the command that took it, so a later
// holder's token is greater.
type GrantedLock struct {
	fabric.Lock
	Session fabric.SessionID
	Token   uint64
}

// inheritedToken replaces the token of a lock that outlives the process that took it.
const inheritedToken = 1

func (h *GrantedLock) inherited() bool { return h.Kind == fabric.LockNFS && h.Token == inheritedToken }

// Locks is the lock table of one inode. Two locks never overlap if they have the same owner or one of them is
// exclusive.
type Locks []GrantedLock

func (h *GrantedLock) sameOwner(o *GrantedLock) bool {
	return h.Kind == o.Kind && h.Owner == o.Owner && h.Session == o.Session
}

// Excludes reports whether two locks of different owners conflict.
func (h *GrantedLock) Excludes(o *GrantedLock) bool {
	return !h.sameOwner(o) && (h.Exclusive || o.Exclusive) && h.Meets(&o.Lock)
}

// Conflict returns a lock that keeps h from being taken.
func (t Locks) Conflict(h GrantedLock) (GrantedLock, bool) {
	for i := range t {
		if t[i].Excludes(&h) {
			return t[i], true
		}
	}
	return GrantedLock{}, false
}

// Without returns the table after h's owner has unlocked h's range. A lock that extends beyond the range is shortened
// or split.
func (t Locks) Without(h GrantedLock) Locks {
	out := make(Locks, 0, len(t)+1)
	for _, x := range t {
		if !x.sameOwner(&h) || !x.Meets(&h.Lock) {
			out = append(out, x)
			continue
		}
		if x.Start < h.Start {
			left := x
			left.End = h.Start - 1
			out = append(out, left)
		}
		if x.End > h.End {
			x.Start = h.End + 1
			out = append(out, x)
		}
	}
	return out
}

// With returns the table after h was taken, merged with adjacent locks of the same owner and mode. h must not conflict.
func (t Locks) With(h GrantedLock) Locks {
	rest := t.Without(h)
	out := rest[:0]
	whole := h
	for _, x := range rest {
		adjacent := x.End+1 == h.Start && h.Start > 0 || h.End+1 == x.Start && x.Start > 0
		if adjacent && x.sameOwner(&h) && x.Exclusive == h.Exclusive && !x.inherited() {
			whole.Start, whole.End = min(whole.Start, x.Start), max(whole.End, x.End)
			continue
		}
		out = append(out, x)
	}
	return append(out, whole)
}

// of reports whether a session has a lock in the table.
func (t Locks) of(id fabric.SessionID) bool {
	for i := range t {
		if t[i].Session == id {
			return true
		}
	}
	return false
}

func (w *writer) lock(l *fabric.Lock) {
	w.u8(uint8(l.Kind))
	w.bool(l.Exclusive)
	w.uint(l.Start)
	w.uint(l.End)
	w.uint(l.Owner)
	w.uint(uint64(l.PID))
}

func (r *reader) lock() fabric.Lock {
	return fabric.Lock{Kind: fabric.LockKind(r.u8()), Exclusive: r.bool(), Start: r.uint(), End: r.uint(), Owner: r.uint(), PID: r.u32()}
}

func (w *writer) held(h *GrantedLock) {
	w.lock(&h.Lock)
	w.session(h.Session)
	w.uint(h.Token)
}

func (r *reader) held() GrantedLock {
	return GrantedLock{Lock: r.lock(), Session: r.session(), Token: r.uint()}
}

// GetLocks reads the locks of an inode.
func GetLocks(v kv.View, ino fabric.Ino) Locks {
	t, _ := load(v, inoKey(keyLocks, ino), func(r *reader) (t Locks) {
		for range r.count(23) {
			t = append(t, r.held())
		}
		return t
	})
	return t
}

// HasLock reports whether the owner of l has a lock that includes l, also if that is kept for the owner's client.
func HasLock(v kv.View, ino fabric.Ino, l GrantedLock) bool {
	kept := l
	if client, served := servedClient(v, &l); served {
		kept.Session = client
	}
	return slices.ContainsFunc(GetLocks(v, ino), func(h GrantedLock) bool {
		return (h.sameOwner(&l) || h.sameOwner(&kept)) && h.Start <= l.Start && l.End <= h.End && (h.Exclusive || !l.Exclusive)
	})
}

func (m *machine) putLocks(ino fabric.Ino, t Locks) {
	if len(t) == 0 {
		m.v.Delete(inoKey(keyLocks, ino))
		return
	}
	save(m.v, inoKey(keyLocks, ino), func(w *writer) {
		w.uint(uint64(len(t)))
		for i := range t {
			w.held(&t[i])
		}
	})
}

// wanted returns the lock that an op of this session is about, and the inode's table.
func (m *machine) wanted(ino fabric.Ino, l fabric.Lock) (GrantedLock, Locks, fabric.Code) {
	if c := l.Check(); c != fabric.OK {
		return GrantedLock{}, nil, c
	}
	if _, ok := m.v.Get(inoKey(keyInode, ino)); !ok {
		return GrantedLock{}, nil, fabric.Stale
	}
	return GrantedLock{Lock: l.Whole(), Session: m.sess.ID, Token: m.index}, GetLocks(m.v, ino), fabric.OK
}

func (m *machine) lock(o *Lock) (res OpResult) {
	h, t, code := m.wanted(o.Ino, o.Lock)
	if res.Code = code; code != fabric.OK {
		return res
	}
	client, served := servedClient(m.v, &h)
	if served { // the owner takes over what is kept for it
		t = t.Without(GrantedLock{Lock: h.Lock, Session: client})
	}
	other, taken := t.Conflict(h)
	if taken || o.Behind {
		res.Code, res.Lock = fabric.Locked, other
		return res
	}
	if t = t.With(h); len(t) > MaxLocks {
		res.Code = fabric.NoSpace
		return res
	}
	m.putLocks(o.Ino, t)
	m.noteLockHolder(o.Ino, t, m.sess.ID)
	if served {
		m.noteLockHolder(o.Ino, t, client)
	}
	res.Lock = h
	return res
}

// noteLockHolder records whether a session has a lock in an inode's table.
func (m *machine) noteLockHolder(ino fabric.Ino, t Locks, id fabric.SessionID) {
	if t.of(id) {
		m.v.Set(sessionInoKey(keyLocked, id, ino), nil)
	} else {
		m.v.Delete(sessionInoKey(keyLocked, id, ino))
	}
}

// testLock returns Locked and the conflicting lock, as lock would.
func (m *machine) testLock(o *TestLock) (res OpResult) {
	h, t, code := m.wanted(o.Ino, o.Lock)
	if res.Code = code; code != fabric.OK {
		return res
	}
	if other, taken := t.Conflict(h); taken {
		res.Code, res.Lock = fabric.Locked, other
	}
	return res
}

func (m *machine) unlock(o *Unlock) (res OpResult) {
	if o.Ino == 0 && o.Lock.Kind == fabric.LockNFS {
		m.keepLocks(m.sess.ID, func(h *GrantedLock) bool { return !h.inherited() })
		return res
	}
	if o.Ino == 0 {
		m.dropLocks(m.sess.ID)
		return res
	}
	h, t, code := m.wanted(o.Ino, o.Lock)
	if res.Code = code; code != fabric.OK {
		return res
	}
	limit := max(MaxLocks, len(t))        // ReturnLock may have exceeded it
	if t = t.Without(h); len(t) > limit { // a lock was split
		res.Code = fabric.NoSpace
		return res
	}
	m.putLocks(o.Ino, t)
	m.noteLockHolder(o.Ino, t, m.sess.ID)
	return res
}

// dropLocks frees all that a session has locked.
func (m *machine) dropLocks(id fabric.SessionID) {
	m.keepLocks(id, func(*GrantedLock) bool { return false })
}

// inheritLocks passes the locks of NFS clients on to a session's next process. The owners of other locks have died.
func (m *machine) inheritLocks(id fabric.SessionID) {
	m.keepLocks(id, func(h *GrantedLock) bool {
		h.Token = inheritedToken
		return h.Kind == fabric.LockNFS
	})
}

// keepLocks frees the locks of a session for which keep returns false. keep may change the others.
func (m *machine) keepLocks(id fabric.SessionID, keep func(*GrantedLock) bool) {
	for _, ino := range sessionInos(m.v, keyLocked, id) {
		var rest Locks
		for _, h := range GetLocks(m.v, ino) {
			if h.Session != id || keep(&h) {
				rest = append(rest, h)
			}
		}
		m.putLocks(ino, rest)
		m.noteLockHolder(ino, rest, id)
	}
}

// freeLocks forgets the locks of a freed inode.
func (m *machine) freeLocks(ino fabric.Ino) {
	t := GetLocks(m.v, ino)
	for i := range t {
		m.v.Delete(sessionInoKey(keyLocked, t[i].Session, ino))
	}
	m.putLocks(ino, nil)
}

// locks checks that lock tables have no conflicts and agree with their sessions' records.
func (c *checker) locks() {
	from := []byte{keyLocks}
	for k := range c.v.Scan(from, after(from)) {
		ino := fabric.Ino(binary.BigEndian.Uint64(k[1:]))
		if _, ok := GetAttr(c.v, ino); !ok {
			c.report(ino, "is locked, but gone")
		}
		t := GetLocks(c.v, ino)
		for i, h := range t {
			if other, taken := t[:i].Conflict(h); taken {
				c.report(ino, "is locked twice: %+v, %+v", other, h)
			}
			if !mayHold(c.v, h.Session) {
				c.report(ino, "is locked by a session that is gone")
			}
			if _, ok := c.v.Get(sessionInoKey(keyLocked, h.Session, ino)); !ok {
				c.report(ino, "is locked, and the session's record of it is missing")
			}
		}
	}
	from = []byte{keyLocked}
	for k := range c.v.Scan(from, after(from)) {
		if ino := fabric.Ino(binary.BigEndian.Uint64(k[17:])); !GetLocks(c.v, ino).of(fabric.SessionID(k[1:17])) {
			c.report(ino, "a session has a record of a lock that it has not")
		}
	}
}
