package fabric

import (
	"context"
	"errors"
	"fmt"
)

// Code says why a call failed. Each protocol maps the codes in one table. Values cross the wire, so the set is
// append-only. A Code is an error, and hot paths return it unwrapped.
type Code uint8

// The codes. OK is never returned as an error.
const (
	OK           Code = iota
	NotExist          // no such name
	Exist             // the name is taken
	NotDir            // a directory was needed
	IsDir             // a directory was not allowed
	NotEmpty          // the directory has entries
	Denied            // mode bits forbid it
	NotOwner          // only the owner or root may
	ReadOnly          // the portal or grant is read-only
	Invalid           // an argument is invalid
	NameTooLong       // over MaxName or MaxTarget
	TooBig            // over MaxFileSize, or a value over its limit
	Loop              // too many levels
	CrossDevice       // two namespaces or portals
	TooManyLinks      // over MaxLinks
	Unsupported       // not supported by this file system or object
	NoXattr           // no such extended attribute
	BadCookie         // a listing position that was never issued
	BadHandle         // not a handle that we issued
	Precondition      // a Cond did not hold
	Locked            // another holds the lock
	Stale             // the inode is gone
	NoSpace           // the store is full
	Quota             // over a quota
	Unavailable       // no quorum, hub, bucket or lease now; try again
	Held              // has unpublished data at a partitioned site
	Fenced            // the session or right was lost while data was dirty
	Unknown           // the outcome is not known
	Corrupt           // no good copy of the bytes
	Canceled          // the caller gave up
	Internal          // a bug
	codeEnd
)

// Codes is the number of codes; tests use it to show that a protocol's table is complete.
const Codes = int(codeEnd)

var codeNames = [...]string{
	"ok", "not exist", "exist", "not a directory", "is a directory", "not empty", "denied",
	"not owner", "read-only", "invalid", "name too long", "too big", "loop", "cross device",
	"too many links", "unsupported", "no xattr", "bad cookie", "bad handle", "precondition",
	"locked", "stale", "no space", "quota", "unavailable", "held", "fenced", "unknown outcome",
	"corrupt", "canceled", "internal",
}

// String returns the code's description.
func (c Code) String() string {
	if int(c) < len(codeNames) {
		return codeNames[c]
	}
	return fmt.Sprintf("code %d", uint8(c))
}

// Error makes a Code an error.
func (c Code) Error() string { return c.String() }

// Error is a Code with context.
type Error struct {
	Op   string // the operation, such as "read"
	Ino  Ino    // 0 if none
	Code Code
	Err  error // the cause; nil if the code says all
}

// Error returns "op ino: code: cause". The code is left out if the cause already carries it.
func (e *Error) Error() string {
	s := e.Op
	if e.Ino != 0 {
		s += fmt.Sprintf(" %#x", uint64(e.Ino))
	}
	if !errors.Is(e.Err, e.Code) {
		s += ": " + e.Code.String()
	}
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

// Unwrap returns the code and the cause, so that errors.Is(err, fabric.NotExist) works.
func (e *Error) Unwrap() []error {
	if e.Err == nil {
		return []error{e.Code}
	}
	return []error{e.Code, e.Err}
}

// CodeOf returns the code of err: OK for nil, Canceled for a context error, and Internal if it has no code.
func CodeOf(err error) Code {
	if err == nil {
		return OK
	}
	if c, ok := errors.AsType[Code](err); ok {
		return c
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return Canceled
	}
	return Internal
}

// OpID identifies a command whose outcome a node could not learn, so that it can be looked up at the hub. It is the
// cause of the caller's error, where errors.As finds it.
type OpID string

// Error implements error.
func (id OpID) Error() string { return "operation " + string(id) }
