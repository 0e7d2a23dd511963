package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// The hub keeps an unlinked inode alive while a session has it open. This file tells the hub when this node no longer
// needs one. See "Unlinked open files" in docs/internals/coherence.md.

// releaseOrphan gives up the hold on an inode without a name that nobody here has open (A30).
func (s *Spoke) releaseOrphan(ino fabric.Ino) {
	if s.forgetOrphan(ino) {
		s.workers.Go(func() { s.unpinOrphan(s.ctx, ino) }) // else the session's end frees it
	}
}

// forgetOrphan forgets what is held here of an inode without a name, unless it is open or waits for Replace.
// If it did, unpinOrphan must follow.
func (s *Spoke) forgetOrphan(ino fabric.Ino) bool {
	s.mu.Lock()
	n := s.meta.inodes[ino]
	var f *file
	free := ino != 0 && n != nil && n.orphanPinned && n.opens == 0 && !n.tmpfile
	if free {
		n.orphanPinned, n.stateValid = false, false // it is gone: who asks is told by the hub
		delete(s.dirty, ino)
		addCount(s.inflight.closes, ino, 1)
		f = n.file
	}
	s.mu.Unlock()
	if f != nil {
		f.discard()
	}
	return free
}

func (s *Spoke) unpinOrphan(ctx context.Context, ino fabric.Ino) error {
	_, err := s.sendOps(ctx, &namespace.DropHold{Inos: []fabric.Ino{ino}})
	s.mu.Lock()
	defer s.mu.Unlock()
	addCount(s.inflight.closes, ino, -1)
	s.broadcastLocked()
	if n := s.meta.inodes[ino]; n != nil {
		n.stateValid = false // who asked while it was on its way learnt what is no more
	}
	return err
}

// reportClosedLocked takes back an Ack's word that a file is open here. If another node has removed it since, it was held for
// this one. A call that is lost costs a hold until the session ends. mu is held.
func (s *Spoke) reportClosedLocked(ss *session, ino fabric.Ino) {
	n := s.meta.inodes[ino]
	if right, _ := ss.rights.Right(ino); right != 0 && n.stateValid { // the next Ack tells
		n.orphanPinned = n.orphanPinned || n.state.Nlink == 0
		return
	}
	told := s.blockOpensLocked(ino)
	s.workers.Go(func() {
		ss.link.Hub.Release(ss.ctx, []rights.Grant{{Ino: ino, Epoch: ss.link.Ticket.Epoch}})
		told()
		now, _ := ss.link.Hub.Peek(ss.ctx, []fabric.Ino{ino})
		if len(now) == 0 || now[0].Ino == 0 || now[0].Nlink > 0 {
			return
		}
		s.mu.Lock()
		if n := s.meta.inode(ino); n.opens == 0 {
			n.orphanPinned = true
		}
		s.mu.Unlock()
		s.releaseOrphan(ino)
	})
}

// blockOpensLocked keeps opens of an inode waiting until told is called, without mu. mu is held.
func (s *Spoke) blockOpensLocked(ino fabric.Ino) (told func()) {
	addCount(s.inflight.closes, ino, 1)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		addCount(s.inflight.closes, ino, -1)
		s.broadcastLocked()
	}
}

// awaitOpensAllowed waits while the hub is being told that an inode is not open here: it would let it be opened, and then
// believe that (A30).
func (s *Spoke) awaitOpensAllowed(ctx context.Context, ino fabric.Ino) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.awaitLocked(ctx, func() bool { return s.inflight.closes[ino] == 0 })
}
