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

// Sole may be added to a want of R, to ask for W if no other node is writing the inode. In the grant, it says that no other
// node has the inode open. It is never held, so neither Table nor Cache sees it. See "Runs of removals" in
// docs/internals/coherence.md.
const Sole Right = W << 1

// Want asks for rights. With Wait, which an open needs, it queues while the inode is being changed or is under another
// node's W. Without Wait it is answered without a grant instead, after the writer has reported or published.
type Want struct {
	Ino   fabric.Ino
	Right Right
	Wait  bool
	// Urgent means that the node's own ack may be waiting for this reply. During a recall of its W on Ino, the node
	// gets the committed state without a grant and applies its unpublished writes to it.
	Urgent bool
	// Content makes a writer publish rather than report, for a want without Wait. It needs cluster version 15.
	Content bool
	// With W, Dir is where the node has found a file, or 0, and UID is the user who will change a directory.
	Dir fabric.Ino
	UID uint32
}

// Grant gives Right on Ino. If Right is 0, the state that came with it may be used once but not cached. Seq grows with
// each grant to a session. Epoch and Term identify the session and the leader.
type Grant struct {
	Ino   fabric.Ino
	Right Right
	Seq   uint64
	Epoch uint64
	Term  fabric.Term
	// Report, if not nil, has newer attributes than the state. Right is then 0.
	Report *Report
	// Held means that the file is held, so nobody knows its size and times. Right is then 0.
	Held bool
	// OpenElsewhere comes with W if another node has the file open. It comes with R if the want has recalled W from such a node.
	OpenElsewhere bool
	// Company comes with W, and holds until a Poll with a number above Polls. If Polls is 0, the grant says nothing about it.
	Company Company
	Polls   uint64
}

// RecallKind says what a recall asks for.
type RecallKind uint8

// The kinds.
const (
	Take          RecallKind = iota // keep nothing
	Shared                          // flush, publish, keep R (and D on a directory)
	RecallPublish                   // flush, publish, keep W; or keep only R if nothing is being written
	RecallReport                    // send a Report and keep W; or act as for RecallPublish. Cache never sees it.
)

// Message is an event from the hub to a spoke node: *Recall, *Invalidation, *Push, *Waiting, *LockAvailable,
// *ClientMoved, *Poll or *BlobRequest.
type Message interface{ message() }

// Recall asks for rights back. Seq is the newest grant on Ino that it revokes. A grant up to Seq that arrives later is
// discarded.
type Recall struct {
	Ino  fabric.Ino
	Kind RecallKind
	Seq  uint64
	Term fabric.Term
	// Name, if not empty, is the entry being changed. Kernels need to drop only that one.
	Name string
}

// Waiting says that a call of this node waits for other nodes.
type Waiting struct{ Ino fabric.Ino }

// Invalidation tells a holder of D that some names are about to change. It is answered by an Ack with
// its Seq and Change, and followed by a Push or a Recall.
type Invalidation struct {
	Ino    fabric.Ino
	Names  []string
	Change uint64 // not 0; unique in the term
	Seq    uint64 // the newest grant on Ino
	Term   fabric.Term
}

// Push carries the values of an Invalidation's names at some moment after the change.
type Push struct {
	Ino     fabric.Ino
	Change  uint64
	Term    fabric.Term
	Dir     fabric.Attr // at that moment; zero if it is gone
	Entries []Dentry
}

// Dentry is one name in a Push. Ino is 0 if the name does not exist.
type Dentry struct {
	Name   string
	Ino    fabric.Ino
	Cookie fabric.Cookie
}

func (*Recall) message() {}

func (*Invalidation) message() {}

func (*Waiting) message() {}

func (*Push) message() {}

// Ack answers a Recall. Kept is what the node still uses. Open means that a process there has the file open. If Left is
// positive, this is a progress report with the bytes still to flush.
type Ack struct {
	Ino  fabric.Ino
	Seq  uint64 // of the Recall
	Kept Right
	Open bool
	Left int64
	// Change, if not 0, makes this the answer to that Invalidation. If Kept lacks D, the node prefers a recall to
	// further invalidations.
	Change uint64
	// Report answers a RecallReport. It is nil if the hub has all changes of the inode.
	Report *Report
	// UID is that of the Poll which it answers, if Ino is 0.
	UID uint32
}

// Lease is the answer to a renewal.
type Lease struct {
	Epoch  uint64
	Term   fabric.Term
	Length time.Duration
	Wall   fabric.Time // the hub's wall clock when it answered
}

// BlobRequest says that the bucket has lost blobs. A node uploads those that it has cached, in the scrub class. There
// is no other reply.
type BlobRequest struct {
	Refs []byte // concatenated encodings of storage.Ref
}

func (*BlobRequest) message() {}

// LockAvailable says that a lock for which an owner at this node waits is free. The hub reserves it for that owner for
// a moment. With the owner of a cached lock, it recalls that lock instead.
type LockAvailable struct {
	Ino   fabric.Ino
	Kind  fabric.LockKind
	Owner uint64
}

func (*LockAvailable) message() {}
