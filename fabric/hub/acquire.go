package hub

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/survey"
)

// Acquire grants rights, and reads the inodes only afterwards, so that each is current under its grant.
//
// If another node has W on an inode, a want with Wait is answered once that node has published and given W back. A want without Wait
// lets the writer keep W, and then gets no right. Another node's dirty marker fails a want with Wait, and leaves others without a right.
func (s *Session) Acquire(ctx context.Context, wants []rights.Want) ([]rights.Grant, []namespace.Inode, error) {
	end, err := s.begin(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer end()
	if err := s.checkWants(wants); err != nil {
		return nil, nil, err
	}
	readsOneInode := len(wants) == 1 && wants[0].Right == rights.R && !wants[0].Urgent
	if readsOneInode {
		endRead := s.beginRead(ctx, wants[0].Ino, wants[0].Wait || wants[0].Content)
		defer endRead()
	}
	wants, upgraded := s.upgradeUnshared(wants)
	acquire := s.acquireRights
	if len(upgraded) > 0 {
		acquire = s.acquireBriefly
	}
	for range s.n.cfg.Races {
		grants, settled, err := acquire(ctx, wants)
		if err != nil {
			return nil, nil, err
		}
		inodes := make([]namespace.Inode, len(wants))
		current := true
		s.n.view(func(v kv.View) {
			if len(wants) > 1 {
				v = namespace.ReadingAhead(v)
			}
			for i, w := range wants {
				inodes[i], _ = namespace.GetInode(v, w.Ino)
				vouched := s.vouch(v, &grants[i], settled)
				current = current && vouched
				if w.Wait && s.dirtyElsewhere(v, w.Ino) {
					err = &fabric.Error{Op: "acquire", Ino: w.Ino, Code: s.lag(v, w.Ino)}
				}
			}
		})
		if err != nil {
			return nil, nil, err
		}
		if current {
			s.confirmUnshared(grants, upgraded)
			grants = s.releaseMissing(grants, inodes)
			s.arriveByWants(ctx, wants, grants, inodes)
			return grants, inodes, nil
		}
		if err := s.awaitCreations(ctx); err != nil {
			return nil, nil, err
		}
	}
	return nil, nil, &fabric.Error{Op: "acquire", Code: fabric.Unavailable}
}

// checkWants refuses invalid wants.
func (s *Session) checkWants(wants []rights.Want) error {
	if len(wants) > s.n.cfg.MaxWants {
		return fabric.TooBig
	}
	wantsW := false
	for _, x := range wants {
		isPlain := x.Right != 0 && x.Right&^(rights.R|rights.D|rights.W) == 0
		isValidRight := isPlain || x.Right == rights.R|rights.Sole // see upgradeUnshared
		if x.Ino == 0 || !isValidRight {
			return fabric.Invalid
		}
		wantsW = wantsW || x.Right&rights.W != 0
	}
	if !wantsW {
		return nil
	}
	if s.readOnly {
		return fabric.ReadOnly
	}
	var code fabric.Code
	s.n.view(func(v kv.View) {
		for _, x := range wants {
			if x.Right&rights.W == 0 {
				continue
			}
			if x.Ino.Snapshot() != 0 {
				code = fabric.ReadOnly
				return
			}
			// A type never changes. An inode that does not exist yet may exist soon, and GrantW checks it.
			a, exists := namespace.GetAttr(v, x.Ino)
			isDirWithD := a.Type == fabric.TypeDir && x.Right&rights.D != 0
			takesW := a.Type == fabric.TypeFile || isDirWithD
			if exists && !takesW {
				code = fabric.Invalid
			}
		}
	})
	if code != fabric.OK {
		return code
	}
	return nil
}

// acquireRights waits for the table to answer wants and logs any W. It returns after a barrier or proposal that began
// after the rights were recorded, so they protect whatever the caller reads next. settled is wait.settled, which vouch needs.
func (s *Session) acquireRights(ctx context.Context, wants []rights.Want) (g []rights.Grant, settled fabric.Ino, err error) {
	w, err := s.submitWants(wants)
	if err != nil {
		return nil, 0, err
	}
	select {
	case <-w.done:
	case <-s.done:
		return nil, 0, s.err()
	case <-ctx.Done():
		s.withdraw(w)
		return nil, 0, fabric.Canceled
	}
	if w.code != fabric.OK {
		s.undoUnloggedW(w.grants)
		return nil, 0, w.code
	}
	logged, err := s.logW(w.grants, w.buckets)
	if err != nil {
		return nil, 0, err
	}
	if logged {
		return w.grants, w.settled, s.n.checkTerm(s.term)
	}
	return w.grants, w.settled, s.confirmInterest(ctx, w.buckets)
}

// confirmInterest waits for a barrier that also logs the session's interest in the given inode groups, and checks that
// the term has lasted.
func (s *Session) confirmInterest(ctx context.Context, buckets []uint16) error {
	if err := s.n.barrier(ctx, namespace.AddInterest{Session: s.id, Epoch: s.epoch, Buckets: buckets}); err != nil {
		return err
	}
	return s.n.checkTerm(s.term)
}

// submitWants submits all wants to the table in one critical section.
func (s *Session) submitWants(wants []rights.Want) (*wait, error) {
	w := newWait(len(wants))
	n := s.n
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.code != fabric.OK {
		return nil, s.code
	}
	if len(wants) == 0 {
		close(w.done)
	}
	for _, c := range n.creations {
		w.settled = min(w.settled, c.base)
	}
	for i, x := range wants {
		mayGrant := n.snapshotDirs.admit(x.Ino)
		if !mayGrant {
			w.answerNoRight(i, x.Ino)
			continue
		}
		n.stepLocked(rights.Wanted{ID: n.expectLocked(w, i), Session: s.id, Epoch: s.epoch, Want: x})
	}
	return w, nil
}

// withdraw cancels the unanswered wants of w, and takes back any W that was granted but will not be logged.
func (s *Session) withdraw(w *wait) {
	n := s.n
	n.mu.Lock()
	for id := range w.pending { // order does not matter: each is taken back
		delete(n.waits, id)
		if s.code == fabric.OK {
			n.stepLocked(rights.Withdrawn{ID: id})
		}
	}
	n.mu.Unlock()
	s.undoUnloggedW(w.grants)
}

// undoUnloggedW takes back W that was not logged. R and D stay recorded, which is harmless: the node answers a recall
// of them at once.
func (s *Session) undoUnloggedW(grants []rights.Grant) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.code != fabric.OK {
		return
	}
	for _, g := range grants {
		if g.Right&rights.W != 0 {
			s.n.stepLocked(rights.Undone{Session: s.id, Ino: g.Ino})
		}
	}
}

// logW commits the W rights among grants, together with interest in the given inode groups. logged reports whether
// there were any.
func (s *Session) logW(grants []rights.Grant, buckets []uint16) (logged bool, err error) {
	op := &namespace.GrantW{Session: s.id, Epoch: s.epoch}
	for _, g := range grants {
		if g.Right&rights.W != 0 {
			op.Inos = append(op.Inos, g.Ino)
		}
	}
	if len(op.Inos) == 0 {
		return false, nil
	}
	s.n.mu.Lock()
	leaderCtx := s.n.leaderCtx
	s.n.mu.Unlock()
	// This ignores the caller's ctx, because once proposed its outcome must be known.
	ops := []namespace.Op{op}
	interest := namespace.AddInterest{Session: s.id, Epoch: s.epoch, Buckets: buckets}
	if len(buckets) > 0 {
		ops = append(ops, &interest)
	}
	res, err := s.n.propose(leaderCtx, ops...)
	if err == nil && res[0].Code != fabric.OK {
		err = res[0].Code
		if res[0].Raced {
			err = fabric.Unavailable
		}
	}
	if err != nil {
		s.undoUnloggedW(grants)
		return false, err
	}
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.code != fabric.OK { // ended, or reopened, in which case the table has read W from the log
		return false, s.code
	}
	for _, ino := range op.Inos {
		s.n.stepLocked(rights.Logged{Session: s.id, Ino: ino})
	}
	s.n.stepLocked(rights.Interested(interest))
	return true, nil
}

// awaitCreations waits until the table knows the results of the creating commands that are in progress now.
func (s *Session) awaitCreations(ctx context.Context) error {
	s.n.mu.Lock()
	var waits []chan struct{}
	for _, c := range s.n.creations {
		waits = append(waits, c.done)
	}
	s.n.mu.Unlock()
	for _, w := range waits {
		select {
		case <-w:
		case <-ctx.Done():
			return fabric.Canceled
		}
	}
	return nil
}

// releaseMissing takes back the rights granted on inodes that do not exist.
func (s *Session) releaseMissing(grants []rights.Grant, inodes []namespace.Inode) []rights.Grant {
	for i := range grants {
		if inodes[i].Ino != 0 || grants[i].Right == 0 {
			continue
		}
		s.n.mu.Lock()
		if s.code == fabric.OK {
			s.n.stepLocked(rights.Released{Session: s.id, Epoch: s.epoch, Grant: rights.Grant{
				Ino: grants[i].Ino, Right: ^rights.Right(0), Seq: grants[i].Seq}})
		}
		s.n.mu.Unlock()
		grants[i].Right = 0
	}
	return grants
}

// Survey implements spoke.Hub.
func (s *Session) Survey(ctx context.Context, q survey.Query) (survey.Page, error) {
	end, err := s.begin(ctx)
	if err != nil {
		return survey.Page{}, err
	}
	defer end()
	return s.n.surveys.Answer(ctx, q)
}

// Peek implements spoke.Hub.
func (s *Session) Peek(ctx context.Context, inos []fabric.Ino) ([]namespace.Inode, error) {
	end, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	if len(inos) > s.n.cfg.MaxWants {
		return nil, fabric.TooBig
	}
	out := make([]namespace.Inode, len(inos))
	s.n.view(func(v kv.View) {
		for i, ino := range inos {
			out[i], _ = namespace.GetPartial(v, ino)
		}
	})
	return out, nil
}
