package rights

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Right is a set of rights on one inode.
type Right uint8

// The rights.
const (
	R Right = 1 << iota
	D
	W
)

// Want asks for rights. Wait: queue while the inode is under change or another's W, as an open
// must (A30); without it such an inode is answered with no grant (A12), and so is one under another's
// W, once that has published (A11).
type Want struct {
	Ino   fabric.Ino
	Right Right
	Wait  bool
	// Urgent: the node's own Ack may be waiting for this answer (A14). While its W on Ino is asked back it
	// gets what is committed, without a grant, and lays over that what it has not published.
	Urgent bool
}

// Grant gives Right on Ino; Right 0 means none is given, and what came with it may be used once
// and not kept. Seq grows with each grant of a session; Epoch and Term say whose it is (A15).
type Grant struct {
	Ino   fabric.Ino
	Right Right
	Seq   uint64
	Epoch uint64
	Term  fabric.Term
}

// RecallKind says what a recall asks for (A11).
type RecallKind uint8

// The kinds.
const (
	Take          RecallKind = iota // keep nothing
	Shared                          // flush, publish, keep R (of a directory D)
	RecallPublish                   // flush, publish, keep W, or R alone where nothing is being written
)

// Message is what the hub tells a spoke node unasked: *Recall, *Invalidation, *Push, *Waiting or *Turn.
type Message interface{ message() }

// Recall asks a right back. Seq is the newest grant on Ino that it revokes: a grant that arrives
// later with a Seq up to it is discarded (A15).
type Recall struct {
	Ino  fabric.Ino
	Kind RecallKind
	Seq  uint64
	Term fabric.Term
	// Name, if not empty, is the entry under change: kernels need to drop no more than that.
	Name string
}

// Waiting says that a call of this node waits for other nodes.
type Waiting struct{ Ino fabric.Ino }

// Invalidation tells a holder of D that some names are about to change (A16). It is answered by an Ack with
// its Seq and Change, and followed by a Push or a Recall.
type Invalidation struct {
	Ino    fabric.Ino
	Names  []string
	Change uint64 // not 0; unique in the term
	Seq    uint64 // the newest grant on Ino
	Term   fabric.Term
}

// Push tells what the names of an Invalidation are at some moment after its change (A12).
type Push struct {
	Ino     fabric.Ino
	Change  uint64
	Term    fabric.Term
	Dir     fabric.Attr // at that moment; zero if it is gone
	Entries []Dentry
}

// Dentry is a name of a Push; Ino 0: there is none such.
type Dentry struct {
	Name   string
	Ino    fabric.Ino
	Cookie fabric.Cookie
}

func (*Recall) message()       {}
func (*Invalidation) message() {}
func (*Waiting) message()      {}
func (*Push) message()         {}

// Ack answers a Recall. Kept is what the node still uses (R or D after Shared, else 0). Open says
// that a process of it has the file open (A30). Left > 0 means not done yet: so many bytes are
// to be flushed (A13).
type Ack struct {
	Ino  fabric.Ino
	Seq  uint64 // of the Recall
	Kept Right
	Open bool
	Left int64
	// Change, if not 0, says that it answers that Invalidation. Without D in Kept the node would rather
	// be recalled than told of more.
	Change uint64
}

// Lease is the answer to a renewal.
type Lease struct {
	Epoch  uint64
	Term   fabric.Term
	Length time.Duration // L of coherence.md 1.2
	Wall   fabric.Time   // the hub's wall clock when it answered
}
