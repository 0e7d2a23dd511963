package hub

import (
	"context"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// wait collects the table's answers for one caller. Namespace.mu guards it until done is closed.
type wait struct {
	left    int            // answers that are outstanding; done is closed when it reaches 0
	grants  []rights.Grant // by index of the want
	code    fabric.Code    // the first that is not OK
	pending map[uint64]int // from the ID of a want or change to its index
	done    chan struct{}
	settled fabric.Ino // when it was asked, the table knew the W rights of all inodes up to this one; see creation
	buckets []uint16   // inode groups whose interest must still be logged
}

func newWait(count int) *wait {
	return &wait{left: count, grants: make([]rights.Grant, count), pending: make(map[uint64]int, count), done: make(chan struct{}),
		settled: ^fabric.Ino(0)}
}

// addInterest adds an inode group to w.buckets once.
func (w *wait) addInterest(bucket uint16) {
	if !slices.Contains(w.buckets, bucket) {
		w.buckets = append(w.buckets, bucket)
	}
}

func (w *wait) fail(code fabric.Code) {
	if w.left > 0 {
		w.left = 0
		w.code = code
		close(w.done)
	}
}

// answer records one answer.
func (w *wait) answer(id uint64, g rights.Grant, code fabric.Code) {
	at, ok := w.pending[id]
	if !ok || w.left == 0 {
		return
	}
	delete(w.pending, id)
	w.grants[at] = g
	if w.code == fabric.OK {
		w.code = code
	}
	w.countAnswer()
}

// answerNoRight answers a want without a right and without asking the table.
func (w *wait) answerNoRight(at int, ino fabric.Ino) {
	w.grants[at] = rights.Grant{Ino: ino}
	w.countAnswer()
}

// countAnswer ends the wait with the last answer.
func (w *wait) countAnswer() {
	w.left--
	if w.left == 0 {
		close(w.done)
	}
}

// expectLocked registers an answer that w waits for, and returns its ID.
func (n *Namespace) expectLocked(w *wait, at int) (id uint64) {
	n.lastID++
	w.pending[n.lastID] = at
	n.waits[n.lastID] = w
	return n.lastID
}

// step passes one event to the table.
func (n *Namespace) step(e rights.Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stepLocked(e)
}

// stepLocked passes one event to the table, and delivers or queues its effects.
func (n *Namespace) stepLocked(e rights.Event) {
	out := n.table.Step(n.deps.Boot(), e, n.effects[:0])
	for _, e := range out {
		switch e := e.(type) {
		case rights.LeaseEffect:
			n.lease = e
		case rights.GrantEffect:
			if e.Grant.Right != 0 {
				n.counts.Granted++
			} else {
				n.counts.Refused++
			}
			if w := n.waits[e.ID]; w != nil && e.Interest {
				w.addInterest(e.Grant.Ino.Bucket())
			}
			n.deliverLocked(e.ID, e.Grant, e.Code)
		case rights.Proceed:
			n.deliverLocked(e.ID, rights.Grant{}, e.Code)
		case rights.RecallEffect:
			n.counts.Recalls++
			n.sendLocked(e.Session, &e.Recall)
		case rights.InvalidateEffect:
			n.sendLocked(e.Session, &e.Invalidation)
		case rights.PushEffect:
			n.pending.pushes = append(n.pending.pushes, e)
		case rights.WaitingEffect:
			n.sendLocked(e.Session, &rights.Waiting{Ino: e.Ino})
		case rights.Expire:
			if !n.pending.expiring[e.Session] {
				n.pending.expiring[e.Session] = true
				n.pending.expire = append(n.pending.expire, e)
				n.wakeEffects()
			}
		case rights.ForgetEffect:
			n.pending.forget = append(n.pending.forget, e)
			n.wakeEffects()
		case rights.DropWEffect:
			n.pending.drops = append(n.pending.drops, e)
			n.wakeEffects()
		}
	}
	clear(out)
	n.effects = out[:0]
}

func (n *Namespace) deliverLocked(id uint64, g rights.Grant, code fabric.Code) {
	if w := n.waits[id]; w != nil {
		delete(n.waits, id)
		w.answer(id, g, code)
	}
}

func (n *Namespace) sendLocked(id fabric.SessionID, m rights.Message) {
	if s := n.sessions[id]; s != nil {
		s.sendLocked(m)
	}
}

// wakeEffects wakes runEffects.
func (n *Namespace) wakeEffects() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// runEffects logs what the table asks for: returned W rights in batches, dropped interest, and the expiry of silent
// sessions. It also advances the lock queues.
func (n *Namespace) runEffects(leaderCtx context.Context) {
	for {
		select {
		case <-leaderCtx.Done():
			return
		case <-n.wake:
		}
		n.mu.Lock()
		drops := n.pending.drops
		forget := n.pending.forget
		expire := n.pending.expire
		n.pending.drops = nil
		n.pending.forget = nil
		n.pending.expire = nil
		n.mu.Unlock()
		for chunk := range slices.Chunk(drops, namespace.MaxOps) {
			n.logDrops(leaderCtx, chunk)
		}
		for _, e := range forget {
			n.logForget(leaderCtx, e)
		}
		for _, e := range expire {
			n.expire(leaderCtx, e)
		}
		n.expireAbsentClients(leaderCtx)
		n.advanceLockQueues()
	}
}

func (n *Namespace) logForget(leaderCtx context.Context, e rights.ForgetEffect) {
	op := namespace.DropInterest(e)
	if _, err := n.propose(leaderCtx, &op); err != nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.pending.forget = append(n.pending.forget, e) // retried at the next tick
		return
	}
	n.step(rights.Forgotten(e))
}

// logDrops logs many returned W rights in one command.
func (n *Namespace) logDrops(leaderCtx context.Context, drops []rights.DropWEffect) {
	var ops []namespace.Op
	bySession := map[fabric.SessionID]*namespace.DropW{}
	for _, d := range drops {
		if d.Revoked {
			n.deps.Slog.Warn("revoking write right: node cannot flush a file that others wait for",
				"session", sessionName(d.Session), "ino", d.Ino)
			ops = append(ops, &namespace.Revoke{Session: d.Session, Inos: []fabric.Ino{d.Ino}})
			continue
		}
		op := bySession[d.Session]
		if op == nil {
			op = &namespace.DropW{Session: d.Session}
			bySession[d.Session] = op
			ops = append(ops, op)
		}
		op.Inos = append(op.Inos, d.Ino)
	}
	if _, err := n.propose(leaderCtx, ops...); err != nil {
		n.retryLater(err, drops, nil)
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, d := range drops {
		n.noteDroppedLocked(d.Session, d.Ino)
	}
}

// retryLater keeps effects that could not be logged for the next tick.
func (n *Namespace) retryLater(err error, drops []rights.DropWEffect, expire []rights.Expire) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.term == 0 {
		return
	}
	n.deps.Slog.Warn("cannot log dropped rights or expiries; will retry", "drops", len(drops), "expiries", len(expire), "err", err)
	n.pending.drops = append(drops, n.pending.drops...)
	for _, e := range expire {
		delete(n.pending.expiring, e.Session) // the table asks again
	}
}

func (n *Namespace) expire(leaderCtx context.Context, e rights.Expire) {
	if _, err := n.propose(leaderCtx, &namespace.ExpireSession{ID: e.Session, Epoch: e.Epoch}); err != nil {
		n.retryLater(err, nil, []rights.Expire{e})
		return
	}
	n.mu.Lock()
	n.counts.Expired++
	if s := n.sessions[e.Session]; s != nil && s.epoch == e.Epoch {
		n.rememberEndedLocked(s)
	}
	n.mu.Unlock()
	n.deps.Slog.Warn("session expired", "session", sessionName(e.Session), "epoch", e.Epoch)
	n.removeSession(e.Session, e.Epoch)
}

// removeSession removes a session whose end has been applied.
func (n *Namespace) removeSession(id fabric.SessionID, epoch uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.sessions[id]
	if s == nil || s.epoch != epoch {
		return
	}
	delete(n.sessions, id)
	if n.byNode[s.node] == s {
		delete(n.byNode, s.node)
		n.neighbours.Expire(s.node, s.lastRenewal)
	}
	delete(n.pending.expiring, id)
	n.stepLocked(rights.Expired{Session: id, Epoch: epoch})
	n.dropLockWaitsLocked(id)
	n.dropKeptLocksLocked(func(k keptLock) bool { return k.Session == id })
	s.fenceLocked()
}

// creation is a command in progress that may create inodes with W. Their numbers are above base. The log has that W before the table
// does, so until done is closed, the table's answers about such inodes may overlook a writer.
type creation struct {
	base fabric.Ino
	done chan struct{}
}

func (n *Namespace) startCreationLocked() *creation {
	c := &creation{base: n.highest, done: make(chan struct{})}
	n.creations = append(n.creations, c)
	return c
}

func (n *Namespace) endCreationLocked(c *creation) {
	if at := slices.Index(n.creations, c); at >= 0 {
		n.creations = slices.Delete(n.creations, at, at+1)
		close(c.done)
	}
}

func sortStatus(s []SessionStatus) {
	slices.SortFunc(s, func(a, b SessionStatus) int {
		if c := strings.Compare(a.Node, b.Node); c != 0 {
			return c
		}
		return int(int64(a.Epoch) - int64(b.Epoch))
	})
}
