package rights

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// R and D exist only in the leader's memory. The log records in which groups of inodes a session may hold some (its
// interest), and a new leader recalls from those sessions before it changes anything there. See "New leaders" in
// docs/internals/coherence.md.

// groupSet is a set of inode groups.
type groupSet [fabric.Buckets / 64]uint64

func (b *groupSet) has(n uint16) bool { return b[n/64]&(1<<(n%64)) != 0 }
func (b *groupSet) add(n uint16)      { b[n/64] |= 1 << (n % 64) }
func (b *groupSet) remove(n uint16)   { b[n/64] &^= 1 << (n % 64) }

// assumeOldHolders makes every session that may have rights on i from an earlier term a holder of R and D, so that it
// gets a recall. Sessions that have confirmed the term have no such rights.
func (t *Table) assumeOldHolders(i *inode) {
	if t.unconfirmed == 0 {
		return
	}
	n := i.ino.Bucket()
	for _, s := range t.order {
		if s.confirmed || !s.interest.has(n) {
			continue
		}
		if h := t.holder(i, s); h.right&W == 0 { // a recall of W covers the other rights
			h.assumed |= (R | D) &^ h.right
			h.seq = max(h.seq, uint64(t.term)<<32)
			t.setRight(h, h.right|h.assumed)
		}
	}
}

// confirmTerm records that s has dropped its rights from earlier terms.
func (t *Table) confirmTerm(now fabric.Instant, s *session, out []Effect) []Effect {
	if s.confirmed {
		return out
	}
	s.confirmed = true
	t.unconfirmed--
	var free []*holder
	for h := s.oldest; h != nil; h = h.next {
		if h.assumed != 0 {
			free = append(free, h)
		}
	}
	for _, h := range free {
		t.setRight(h, h.right&^h.assumed)
		h.assumed = 0
		out = t.afterReduce(now, h, out)
	}
	return out
}

// interested records logged interest.
func (t *Table) interested(e Interested) {
	if s := t.session(e.Session, e.Epoch); s != nil {
		for _, n := range e.Buckets {
			s.interest.add(n)
		}
	}
}

// emptyRest replaces Config.InterestRest for a session without rights. That is often the spoke of a hub node after an admin
// command, whose loss together with the leader would hold up changes for a lease.
const emptyRest = 5 * time.Second

// dropIdleInterest asks the log to drop the interest of s in groups where it holds nothing. Nothing is granted there
// until that is applied, because a new grant's interest could be logged first and then be dropped.
func (t *Table) dropIdleInterest(now fabric.Instant, s *session, out []Effect) []Effect {
	rest := t.cfg.InterestRest
	if s.rights == 0 && s.interest != (groupSet{}) {
		rest = min(rest, emptyRest)
	}
	if !s.confirmed || s.droppingInterest != nil || now < s.interestChecked.Add(rest) {
		return out
	}
	s.interestChecked = now
	var idle []uint16
	for n := range uint16(fabric.Buckets) {
		if s.interest.has(n) && s.holdersIn[n] == 0 {
			idle = append(idle, n)
		}
	}
	if len(idle) == 0 {
		return out
	}
	s.droppingInterest = &groupSet{}
	for _, n := range idle {
		s.droppingInterest.add(n)
	}
	return append(out, ForgetEffect{Session: s.id, Epoch: s.epoch, Buckets: idle})
}

// forgotten completes dropIdleInterest.
func (t *Table) forgotten(now fabric.Instant, e Forgotten, out []Effect) []Effect {
	s := t.session(e.Session, e.Epoch)
	if s == nil {
		return out
	}
	for _, n := range e.Buckets {
		s.interest.remove(n)
	}
	s.droppingInterest = nil
	return t.unstall(now, out)
}

// stall records that a want on i waits for interest to be dropped. unstall resumes it.
func (t *Table) stall(i *inode) {
	if !i.stalled {
		i.stalled = true
		t.stalled = append(t.stalled, i)
	}
}

func (t *Table) unstall(now fabric.Instant, out []Effect) []Effect {
	stalled := t.stalled
	t.stalled = nil
	for _, i := range stalled {
		i.stalled = false
	}
	for _, i := range stalled {
		out = t.settle(now, i, out)
	}
	return out
}
