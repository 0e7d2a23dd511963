// Package prefetch defines the types that the prefetch cache shares with the rest of spokefs: what clients
// did (Access), how much may be fetched ahead of them (Mode), what a job says it will read (Plan), and what
// came of it (Report). Package engine does the work.
//
// Prefetch changes when bytes arrive, never which bytes a client reads.
package prefetch

import (
	"net/netip"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Op is what a client did.
type Op uint8

// The operations a model sees.
const (
	Open Op = iota
	Read
	Close
	List
	Stat
	Write
	Rename
	// Wait follows an Open or a Read that missed, once its bytes have arrived.
	Wait
)

// Hit says where a read's bytes were.
type Hit uint8

// The kinds of hit.
const (
	Resident Hit = iota // in the local cache
	Late                // being fetched when asked
	Miss                // fetched because asked
)

// Access is one thing seen. It is reused by the caller: copy what you keep.
type Access struct {
	At             fabric.Instant
	Stream         uint32 // who reads: a front end's handle or connection
	Process        uint32 // the thread that opened the file, if the front end knows it
	Op             Op
	Ino, Parent    fabric.Ino
	Off, Len, Size int64
	Cookie         fabric.Cookie // List: the entry's place in its directory
	Name           []byte        // Open, List only; valid during the call
	Hit            Hit
	Above          [3]fabric.Ino // the directories above Parent, nearest first; 0 where unknown
	Kind           Kind
	Mode           Mode          // of the portal that the client uses
	Executable     bool          // somebody may execute the file
	Foretold       bool          // a start list has fetched it, so no model should guess from it
	Waited         time.Duration // Wait only
	Missing        int64         // a Read that missed, or an Open's Wait: the bytes that it has asked for, or 0 if unknown
	Client         netip.Addr    // the machine that reads, if the front end tells
}
