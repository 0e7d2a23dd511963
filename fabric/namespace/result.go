package namespace

import "github.com/spokefs/spokefs/fabric"

// Verdict is what became of a command as a whole.
type Verdict uint8

// The verdicts.
const (
	Applied   Verdict = iota // each op has its own code
	NotYet                   // an earlier command of the slot is missing; send again
	Dropped                  // the session is expired or unknown, or the seq is too old
	Refused                  // the command is invalid
	ReadAgain                // applied before; its result was too long to keep
)

// Result is the result of a Command.
type Result struct {
	Verdict Verdict
	Index   uint64 // log index of the first application
	Ops     []OpResult
}

// OpResult is the result of one op. Fields that do not apply to it are zero.
type OpResult struct {
	Code fabric.Code
	// Raced means that an Expect failed or another session has W. Code is Unavailable. The hub retries, so it never
	// reaches a spoke.
	Raced bool
	// Attr holds the attributes of the inode that was created, linked, renamed, changed or published, after the op.
	Attr fabric.Attr
	// Before is that inode's version before the op.
	Before fabric.Version
	// Cookie is the cookie of the new name.
	Cookie fabric.Cookie
	// Dir is what happened to the (source) directory, Dir2 to Rename's target directory. They
	// are set when the op failed too, with Before equal to After.
	Dir, Dir2 fabric.Change
	// Lost is the inode that lost a name, after the op, or the other inode of an exchange. Its Ino is 0 if there is
	// none.
	Lost fabric.Attr
	// Held means that Lost has no name left and is pinned for this session, which sends DropHold after the last close.
	Held bool
	// W means that the op granted W.
	W bool
	// Epoch is the result of OpenSession, Reopen and MarkBegin.
	Epoch uint64
	// Credit is the reservation after Reserve or ReserveInodes. An op that clears dirty markers sets it to the number of
	// undo logs that it has undone.
	Credit int64
	// Lock is the lock that was taken or, with Locked, the conflicting one. Its Token is 0 if there is none.
	Lock GrantedLock
	// Again means that this is the stored result of a retransmitted request.
	Again bool
	// Number is the answer of KeepMarks, Allot and Reintegrate. In that of Lock, the hub's leader sets it to 1 if it has kept
	// the lock for the owner over a restart of its node.
	Number uint64
}
