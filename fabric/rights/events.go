package rights

import "github.com/spokefs/spokefs/fabric"

// Event is something that happened at the hub's leader.
type Event interface{ event() }

// Known is a session that exists in the log.
type Known struct {
	Session fabric.SessionID
	Epoch   uint64
}

// Owned is one W right in the log.
type Owned struct {
	Session fabric.SessionID
	Ino     fabric.Ino
}

// Intent announces that a change will touch an inode. Dir means that one of its entries will change.
type Intent struct {
	Ino fabric.Ino
	Dir bool
	// Names, if set, are all that the change does to the directory, so holders of D may keep it.
	Names []string
}

// With merges two intents on the same inode.
func (m Intent) With(other Intent) Intent {
	both := Intent{Ino: m.Ino, Dir: m.Dir || other.Dir}
	if m.Names != nil && other.Names != nil {
		both.Names = append(m.Names, other.Names...)
	}
	return both
}

// Session events. An event for an unknown session or another epoch is answered with Fenced if it has an answer, and is
// otherwise ignored.
type (
	// Led starts a term, with the state after the leader's first entry was applied. The table forgets earlier terms,
	// and the hub must answer their waiters itself.
	Led struct {
		Term     fabric.Term
		Sessions []Known
		Interest []Interested
		W        []Owned
	}
	// Deposed ends the term.
	Deposed struct{}
	// Opened adds a session.
	Opened struct {
		Session fabric.SessionID
		Epoch   uint64
	}
	// Renewed reports that a renewal was just received, and results in a LeaseEffect at once. Send it before the
	// barrier, so that no expiry starts while the reply is in flight.
	Renewed struct {
		Session fabric.SessionID
		Epoch   uint64
		Dropped fabric.Term // the node caches nothing from before this term
		Open    []fabric.Ino
	}
	// Expired reports that the end of a session, by expiry or close, was applied.
	Expired struct {
		Session fabric.SessionID
		Epoch   uint64
	}
	// Reopened reports that a new process continues the session under the epoch Next. W lists its W rights in the log.
	// Of the work in progress for the old epoch, only Applied, Failed and Dropped are still reported.
	Reopened struct {
		Session fabric.SessionID
		Epoch   uint64 // the one that ended
		Next    uint64
		W       []fabric.Ino
	}
	// Retired reports that another process of the same node is waiting. This session's renewals are refused from now
	// on, so that it expires.
	Retired struct {
		Session fabric.SessionID
		Epoch   uint64
	}
	// Reconnected reports that the node reopened its event stream. Unanswered recalls are repeated.
	Reconnected struct {
		Session fabric.SessionID
		Epoch   uint64
	}
	// Ticked reports that time has passed. Send it a few times a second. Stalled means that the hub or its bucket
	// accepts no uploads, so recalls of W cannot be answered.
	Ticked struct{ Stalled bool }
	// UploadsWaited reports that the hub keeps a session's uploads waiting. For the next half lease, which outlasts the
	// time to the next renewal, that session's recalls of W are treated as if Stalled.
	UploadsWaited struct {
		Session fabric.SessionID
		Epoch   uint64
	}
)

// Events about rights.
type (
	// Wanted asks for a right. ID must be unique in the term. Exactly one GrantEffect answers it, now or later.
	Wanted struct {
		ID      uint64
		Session fabric.SessionID
		Epoch   uint64
		Want    Want
	}
	// Withdrawn cancels a want that has not been answered.
	Withdrawn struct{ ID uint64 }
	// Interested reports that the log has the session's interest in these inode groups.
	Interested struct {
		Session fabric.SessionID
		Epoch   uint64
		Buckets []uint16
	}
	// Forgotten reports that the log has dropped the interest named in a ForgetEffect, except in groups where the
	// session has W.
	Forgotten struct {
		Session fabric.SessionID
		Epoch   uint64
		Buckets []uint16
	}
	// Logged reports that the W of a GrantEffect was committed.
	Logged struct {
		Session fabric.SessionID
		Ino     fabric.Ino
	}
	// Undone reports that the W of a GrantEffect will never be committed, and that the node has not heard of it.
	Undone struct {
		Session fabric.SessionID
		Ino     fabric.Ino
	}
	// Created reports that an applied command gave the session W on a new inode. A GrantEffect with this ID follows at
	// once.
	Created struct {
		ID      uint64
		Session fabric.SessionID
		Epoch   uint64
		Ino     fabric.Ino
	}
	// Dropped reports that the log no longer has the session's W, after DropW or a Publish with DropW.
	Dropped struct {
		Session fabric.SessionID
		Ino     fabric.Ino
	}
	// Acked is a node's answer to a recall.
	Acked struct {
		Session fabric.SessionID
		Epoch   uint64
		Ack     Ack
	}
	// Released reports that a node gave rights back without a recall. Right 0 means that the file is no longer open
	// there.
	Released struct {
		Session fabric.SessionID
		Epoch   uint64
		Grant   Grant
	}
)

// Events about changes. See "Order of a change" in docs/internals/coherence.md.
type (
	// Changing records all intents of a command at once. Exactly one Proceed answers it, now or later.
	Changing struct {
		ID      uint64
		Session fabric.SessionID
		Epoch   uint64
		Marks   []Intent // no inode twice
	}
	// Applied reports that the command was applied, and removes its intents.
	Applied struct{ ID uint64 }
	// Failed reports that the command will never be applied, and removes its intents.
	Failed struct{ ID uint64 }
)

func (Led) event()           {}
func (Deposed) event()       {}
func (Opened) event()        {}
func (Renewed) event()       {}
func (Expired) event()       {}
func (Reopened) event()      {}
func (Retired) event()       {}
func (Reconnected) event()   {}
func (Ticked) event()        {}
func (UploadsWaited) event() {}
func (Wanted) event()        {}
func (Withdrawn) event()     {}
func (Interested) event()    {}
func (Forgotten) event()     {}
func (Logged) event()        {}
func (Undone) event()        {}
func (Created) event()       {}
func (Dropped) event()       {}
func (Acked) event()         {}
func (Released) event()      {}
func (Changing) event()      {}
func (Applied) event()       {}
func (Failed) event()        {}

// Effect is something that the hub's leader must do.
type Effect interface{ effect() }

// The effects of Table.Step.
type (
	// LeaseEffect answers a Renewed with OK, Fenced, or Unavailable if the node has an overdue recall or its
	// session is about to end. The hub adds the wall time and replies after a barrier.
	LeaseEffect struct {
		Session fabric.SessionID
		Lease   Lease
		Code    fabric.Code
	}
	// GrantEffect answers a Wanted or Created. Code is OK (Right may still be 0), Unavailable or Fenced. The hub reads
	// the inode after this step.
	//
	// Before the node hears of the grant, the hub must log W (GrantW, then Logged or Undone) and, if Interest is set,
	// the session's interest in the inode's group (then Interested).
	GrantEffect struct {
		ID       uint64
		Session  fabric.SessionID
		Grant    Grant
		Code     fabric.Code
		Interest bool
	}
	// RecallEffect must be sent to the session. If it is lost, Reconnected repeats it.
	RecallEffect struct {
		Session fabric.SessionID
		Recall  Recall
	}
	// InvalidateEffect must be sent to the session. It is not repeated.
	InvalidateEffect struct {
		Session      fabric.SessionID
		Invalidation Invalidation
	}
	// PushEffect asks the hub to push the entries as they are after this step, or later.
	PushEffect struct {
		Session fabric.SessionID
		Ino     fabric.Ino
		Names   []string
		Change  uint64
		Term    fabric.Term
	}
	// WaitingEffect reports that a want or change of this session is waiting for other nodes.
	WaitingEffect struct {
		Session fabric.SessionID
		Ino     fabric.Ino
	}
	// Proceed answers a Changing with OK once no other node uses its inodes, or with Fenced.
	Proceed struct {
		ID   uint64
		Code fabric.Code
	}
	// Expire asks the hub to log ExpireSession and report Expired. It is repeated until then.
	Expire struct {
		Session fabric.SessionID
		Epoch   uint64
	}
	// ForgetEffect asks the hub to log DropInterest and report Forgotten.
	ForgetEffect struct {
		Session fabric.SessionID
		Epoch   uint64
		Buckets []uint16
	}
	// DropWEffect asks the hub to log DropW and report Dropped. If Revoked, the node has not published all its writes,
	// and the hub logs Revoke instead.
	DropWEffect struct {
		Session fabric.SessionID
		Ino     fabric.Ino
		Revoked bool
	}
)

func (LeaseEffect) effect()      {}
func (GrantEffect) effect()      {}
func (RecallEffect) effect()     {}
func (WaitingEffect) effect()    {}
func (InvalidateEffect) effect() {}
func (PushEffect) effect()       {}
func (Proceed) effect()          {}
func (Expire) effect()           {}
func (ForgetEffect) effect()     {}
func (DropWEffect) effect()      {}
