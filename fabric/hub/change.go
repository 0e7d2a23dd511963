package hub

import (
	"cmp"
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Apply implements spoke.Hub. It commits a command, and returns its result with the W rights on the inodes that it has created.
// It fills in the Expect, Holders and Wall fields of c.
func (s *Session) Apply(ctx context.Context, c namespace.Command) ([]rights.Grant, namespace.Result, error) {
	var none namespace.Result
	end, err := s.begin(ctx)
	if err != nil {
		return nil, none, err
	}
	defer end()
	if err := s.admit(&c); err != nil {
		return nil, none, err
	}
	leave, err := s.awaitSlotOrder(ctx, c.From)
	if err != nil {
		return nil, none, err
	}
	defer leave()
	if err := s.expireBlockers(ctx, c.Ops); err != nil {
		return nil, none, err
	}
	refused, err := s.followNeighbours(ctx, c.Ops)
	if err != nil {
		return nil, none, err
	}
	if refused {
		c.Wall = fabric.Time(s.n.deps.Wall().UnixNano())
		res, err := s.n.refuse(ctx, &c, fabric.Fenced)
		return nil, res, cmp.Or(err, verdictError(res))
	}
	for range s.n.cfg.Races {
		// This comes before the semaphore, because the commands that return those locks need a place in it too.
		if err := s.awaitCachedLocks(ctx, c.Ops); err != nil {
			return nil, none, err
		}
		select {
		case s.n.changes <- struct{}{}:
		case <-s.done:
			return nil, none, s.err()
		case <-ctx.Done():
			return nil, none, fabric.Canceled
		}
		grants, res, raced, err := s.attempt(ctx, &c)
		<-s.n.changes
		if err == nil && !raced {
			s.arriveByCommand(ctx, c.Ops, res.Ops, grants) // records where the node writes, for other nodes' followNeighbours
		}
		if err != nil || !raced {
			return grants, res, err
		}
	}
	return nil, none, &fabric.Error{Op: "apply", Code: fabric.Unavailable}
}

// admit refuses commands that this session may not send.
func (s *Session) admit(c *namespace.Command) error {
	f := c.From
	if f.Session != s.id || f.Epoch != s.epoch {
		return fabric.Fenced
	}
	isValidOrigin := f.Slot < namespace.Slots && f.Seq != 0
	isValidSize := len(c.Ops) > 0 && len(c.Ops) <= namespace.MaxOps
	if !isValidOrigin || !isValidSize {
		return fabric.Invalid
	}
	for _, op := range c.Ops {
		if code := namespace.SessionMaySend(op, s.readOnly); code != fabric.OK {
			return code
		}
	}
	if s.n.waitsForSpace(c.Ops) {
		return fabric.Unavailable
	}
	return nil
}

// awaitSlotOrder waits until no earlier command of the same slot is in progress.
func (s *Session) awaitSlotOrder(ctx context.Context, f namespace.Origin) (leave func(), err error) {
	mine, leave, ok := s.slots.enter(f.Slot, f.Seq)
	if !ok {
		return nil, &fabric.Error{Op: "apply", Code: fabric.Unavailable}
	}
	for {
		t := s.slots.before(f.Slot, mine)
		if t == nil {
			return leave, nil
		}
		select {
		case <-t.done:
		case <-s.done:
			leave()
			return nil, s.err()
		case <-ctx.Done():
			leave()
			return nil, fabric.Canceled
		}
	}
}

// attempt records the command's intents, proposes it, and passes the result to the table. raced means that nothing
// changed because a name had come to mean another inode, or a cached lock was in the way.
// See "Order of a change" in docs/internals/coherence.md.
func (s *Session) attempt(ctx context.Context, c *namespace.Command) (_ []rights.Grant, _ namespace.Result, raced bool, _ error) {
	n := s.n
	undo := n.planUndo(s.node, c.Ops...)
	intents, victims := s.intentsOf(c.Ops, undo.intents...)
	admitReaders := n.replacements.awaitReaders(ctx, n.deps.Boot, victims)
	defer admitReaders()
	id, err := s.recordIntents(ctx, intents)
	if err != nil {
		return nil, namespace.Result{}, false, err
	}
	leaderCtx, creation, err := s.prepare(c, id, victims)
	if err != nil {
		return nil, namespace.Result{}, false, err
	}
	s.unflagHeldLocks(c.Ops)
	var applied func(*namespace.Result)
	if n.deps.Applying != nil {
		n.view(func(v kv.View) { applied = n.deps.Applying(v, c) })
	}
	// This ignores the caller's ctx, because the intents must stay until the outcome is known.
	res, err := n.commitOrRefuse(leaderCtx, c)
	if err == nil {
		err = verdictError(res)
	}
	raced = err == nil && slices.ContainsFunc(res.Ops, func(r namespace.OpResult) bool { return r.Raced })
	if err != nil || raced {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.endCreationLocked(creation)
		if raced {
			n.counts.Raced++
		}
		if n.term == s.term {
			n.stepLocked(rights.Failed{ID: id})
		}
		return nil, namespace.Result{}, raced, err
	}

	// The command is committed, although some of its ops may have failed. The rest brings the leader's memory up to date.
	if c.From.Seq >= lastSeq {
		n.Retire(s.id, s.epoch)
	}
	n.noteParkedNames(leaderCtx, c.Ops, res.Ops) // while the intents keep other nodes from caching the inodes
	n.finishUndo(leaderCtx, undo)
	n.replacements.note(s.id, c.Ops, res.Ops)
	grants, err := s.finishCommand(c, id, creation, res)
	n.sendPushes()
	s.updateLockQueues(c.Ops, res.Ops)
	n.retireQuotaHolders(c.Ops, res.Ops)
	s.followClaims(c.Ops, res.Ops)
	if applied != nil {
		applied(&res)
	}
	if n.deps.Applied != nil {
		n.deps.Applied(c, &res)
	}
	return grants, res, false, err
}

// verdictError returns the error for a command that was not applied.
func verdictError(r namespace.Result) error {
	switch r.Verdict {
	case namespace.Applied, namespace.ReadAgain:
		return nil
	case namespace.NotYet:
		return fabric.Unavailable // an earlier command is missing; the node will send both again
	case namespace.Dropped:
		return fabric.Fenced
	}
	return fabric.Invalid
}

// recordIntents records all intents at once and waits until no other node uses their inodes. Without intents it returns
// id 0 at once.
func (s *Session) recordIntents(ctx context.Context, intents []rights.Intent) (id uint64, err error) {
	if len(intents) == 0 {
		return 0, nil
	}
	n := s.n
	w := newWait(1)
	n.mu.Lock()
	if s.code != fabric.OK {
		defer n.mu.Unlock()
		return 0, s.code
	}
	id = n.expectLocked(w, 0)
	n.stepLocked(rights.Changing{ID: id, Session: s.id, Epoch: s.epoch, Marks: intents})
	n.mu.Unlock()
	select {
	case <-w.done:
		if w.code != fabric.OK {
			s.dropIntents(id)
			return 0, w.code
		}
		return id, nil
	case <-s.done:
		s.dropIntents(id)
		return 0, s.err()
	case <-ctx.Done():
		s.dropIntents(id)
		return 0, fabric.Canceled
	}
}

func (s *Session) dropIntents(id uint64) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	delete(s.n.waits, id)
	if s.n.term == s.term {
		s.n.stepLocked(rights.Failed{ID: id})
	}
}

// prepare stamps the command and fills in which sessions may have open the inodes that lose a name. The table knows
// that by now, because all other nodes have acknowledged. It returns the context of the term, and a creation if the command may
// create inodes with W. The caller must end that creation.
func (s *Session) prepare(c *namespace.Command, id uint64, victims []unlinked) (context.Context, *creation, error) {
	n := s.n
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.code != fabric.OK {
		if n.term == s.term {
			n.stepLocked(rights.Failed{ID: id})
		}
		return nil, nil, s.code
	}
	for _, v := range victims {
		*v.holders = n.table.Holders(v.ino)
	}
	s.flagReservedLocksLocked(c.Ops)
	c.Wall = fabric.Time(n.deps.Wall().UnixNano())
	if made := madeBy(c.Ops); len(made) > 0 {
		cr := n.startCreationLocked()
		cr.base = min(cr.base, slices.Min(made)-1)
		return n.leaderCtx, cr, nil
	}
	var cr *creation
	for _, op := range c.Ops {
		if m, ok := op.(*namespace.Make); ok && m.WantW {
			cr = n.startCreationLocked()
			break
		}
	}
	return n.leaderCtx, cr, nil
}

// finishCommand tells the table what an applied command did, and removes its intents. A repeated command returns its
// old result, so the current state decides which W rights it still brings.
func (s *Session) finishCommand(c *namespace.Command, id uint64, cr *creation, res namespace.Result) ([]rights.Grant, error) {
	n := s.n
	changes := s.readWriteChanges(c, res)
	n.mu.Lock()
	defer n.mu.Unlock()
	owns := s.takeGainsLocked(changes)
	w := newWait(len(owns))
	n.counts.Applied++
	for _, r := range res.Ops {
		n.highest = max(n.highest, r.Attr.Ino)
	}
	if exceedsQuota(c, res) {
		n.overQuota.note(s.node, n.deps.Boot(), 0)
	}
	if s.code != fabric.OK {
		n.endCreationLocked(cr)
		if n.term == s.term { // the session ended, or was reopened, in which case the table has read W from the log
			n.stepLocked(rights.Applied{ID: id})
		}
		return nil, nil // the command was applied; only its grants are lost, and W is in the log
	}
	for i, ino := range owns {
		n.stepLocked(rights.Created{ID: n.expectLocked(w, i), Session: s.id, Epoch: s.epoch, Ino: ino})
	}
	n.endCreationLocked(cr)
	for _, ino := range changes.dropped {
		n.noteDroppedLocked(s.id, ino)
	}
	n.stepLocked(rights.Applied{ID: id})
	var grants []rights.Grant
	for _, g := range w.grants {
		if g.Right != 0 {
			grants = append(grants, g)
		}
	}
	return grants, nil
}
