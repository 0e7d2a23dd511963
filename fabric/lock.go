package fabric

import "math"

// LockKind says how a lock was taken. Locks of flock and fcntl never conflict with each other.
type LockKind uint8

// The kinds of locks. The values are part of stored formats.
const (
	LockFlock LockKind = iota // covers the whole file; Start and End are ignored
	LockPosix                 // fcntl; covers a range
	// LockNFS is held for an NFS client, and covers a range. It conflicts with all kinds, because clients send flock
	// and fcntl locks alike. It outlives the node's process, as its owner does. It needs VersionProtocols.
	LockNFS
)

// Lock is an advisory lock on the bytes Start to End, inclusive. If its owner already has a lock on some of them, the
// new lock replaces that part and the rest stays.
type Lock struct {
	Kind       LockKind
	Exclusive  bool
	Start, End uint64
	Owner      uint64 // chosen by the front end, unique within a node; an owner's locks never conflict
	PID        uint32 // reported by TestLock; 0 for a holder at another node
	// File, if not nil, is the open file through which the lock is taken. If the lock is lost with the node's
	// session, that file returns Fenced from then on.
	File File
}

// LockEnd is the End of a lock that extends to any file size.
const LockEnd = math.MaxUint64

// Whole returns l with its effective range, which for flock is the whole file.
func (l Lock) Whole() Lock {
	if l.Kind == LockFlock {
		l.Start, l.End = 0, LockEnd
	}
	return l
}

// Check returns Invalid for an unknown kind, or a range that ends before it starts.
func (l *Lock) Check() Code {
	if l.Kind > LockNFS || l.Start > l.End {
		return Invalid
	}
	return OK
}

// Meets reports whether two locks overlap, and are of kinds that can conflict.
func (l *Lock) Meets(o *Lock) bool {
	return (l.Kind == o.Kind || l.Kind == LockNFS || o.Kind == LockNFS) && l.Start <= o.End && o.Start <= l.End
}
