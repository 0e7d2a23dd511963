package namespace

import (
	"math"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// A cached lock covers a whole file, and stands for all locks of one kind that a session's node grants by itself. See "Cached
// locks" in docs/internals/coherence.md.

const (
	// CacheOwner is the owner of a cached lock.
	CacheOwner = math.MaxUint64
	// MaxCovered limits the locks that one cached lock stands for.
	MaxCovered = 32
)

// Cached reports whether h is a cached lock. No other lock in a table lacks a token.
func (h *GrantedLock) Cached() bool { return h.Owner == CacheOwner && h.Token == 0 }

// CachedAgainst returns the cached locks that must be returned before anybody can say whether h is free.
func (t Locks) CachedAgainst(h GrantedLock) (cached Locks) {
	for i := range t {
		if t[i].Cached() && t[i].Excludes(&h) {
			cached = append(cached, t[i])
		}
	}
	return cached
}

// LockAskedBy returns the lock that a session's op takes or tests.
func LockAskedBy(op Op, id fabric.SessionID) (ino fabric.Ino, h GrantedLock, ok bool) {
	switch o := op.(type) {
	case *Lock:
		return o.Ino, GrantedLock{Lock: o.Lock.Whole(), Session: id}, true
	case *TestLock:
		return o.Ino, GrantedLock{Lock: o.Lock.Whole(), Session: id}, true
	}
	return 0, h, false
}

// CacheLock replaces the session's flock or fcntl locks on an inode with a cached lock. It fails with Locked if another lock
// is in the way.
type CacheLock struct {
	Ino       fabric.Ino
	Kind      fabric.LockKind
	Exclusive bool
	// Behind means that somebody waits for a lock on the inode. The hub fills it in.
	Behind bool
}

func (*CacheLock) opcode() Opcode { return opCacheLock }

func (o *CacheLock) put(w *writer) {
	w.uint(uint64(o.Ino))
	w.u8(uint8(o.Kind))
	w.bool(o.Exclusive)
	w.bool(o.Behind)
}

func (o *CacheLock) get(r *reader) {
	o.Ino, o.Kind, o.Exclusive, o.Behind = fabric.Ino(r.uint()), fabric.LockKind(r.u8()), r.bool(), r.bool()
}

func (m *machine) cacheLock(o *CacheLock) OpResult {
	cached, t, code := m.wanted(o.Ino, fabric.Lock{Kind: o.Kind, Exclusive: o.Exclusive, End: fabric.LockEnd, Owner: CacheOwner})
	switch {
	case code != fabric.OK:
		return OpResult{Code: code}
	case o.Kind == fabric.LockNFS:
		return OpResult{Code: fabric.Invalid}
	case len(t) >= MaxLocks/2: // idle nodes must not fill the table
		return OpResult{Code: fabric.NoSpace}
	}
	cached.Token = 0
	t = slices.DeleteFunc(t, func(h GrantedLock) bool { return cached.covers(&h) })
	ours := func(h GrantedLock) bool { return h.Session == cached.Session && h.Kind == cached.Kind }
	if _, taken := t.Conflict(cached); taken || o.Behind || slices.ContainsFunc(t, ours) {
		return OpResult{Code: fabric.Locked}
	}
	m.putLocks(o.Ino, append(t, cached))
	m.v.Set(sessionInoKey(keyLocked, m.sess.ID, o.Ino), nil)
	return OpResult{}
}

// covers reports whether a cached lock can stand for o.
func (h *GrantedLock) covers(o *GrantedLock) bool {
	return h.Session == o.Session && h.Kind == o.Kind && (h.Exclusive || !o.Exclusive)
}

// ReturnLock replaces the session's cached lock with the locks that are held under it. Their owners already rely on them, so
// they may take the table beyond MaxLocks. It fails with NotExist if there is no such cached lock.
type ReturnLock struct {
	Ino  fabric.Ino
	Kind fabric.LockKind
	Held []fabric.Lock
}

func (*ReturnLock) opcode() Opcode { return opReturnLock }

func (o *ReturnLock) put(w *writer) {
	w.uint(uint64(o.Ino))
	w.u8(uint8(o.Kind))
	w.uint(uint64(len(o.Held)))
	for i := range o.Held {
		w.lock(&o.Held[i])
	}
}

func (o *ReturnLock) get(r *reader) {
	o.Ino, o.Kind = fabric.Ino(r.uint()), fabric.LockKind(r.u8())
	for range r.count(6) {
		o.Held = append(o.Held, r.lock())
	}
}

func (m *machine) returnLock(o *ReturnLock) OpResult {
	t := GetLocks(m.v, o.Ino)
	i := slices.IndexFunc(t, func(h GrantedLock) bool { return h.Cached() && h.Session == m.sess.ID && h.Kind == o.Kind })
	if i < 0 {
		return OpResult{Code: fabric.NotExist}
	}
	cached := t[i]
	t = slices.Delete(t, i, i+1)
	for n, l := range o.Held {
		h := GrantedLock{Lock: l.Whole(), Session: m.sess.ID, Token: m.index}
		if _, taken := t.Conflict(h); taken || n == MaxCovered || l.Check() != fabric.OK || !cached.covers(&h) {
			return OpResult{Code: fabric.Invalid}
		}
		t = t.With(h)
	}
	m.putLocks(o.Ino, t)
	m.noteLockHolder(o.Ino, t, m.sess.ID)
	return OpResult{}
}
