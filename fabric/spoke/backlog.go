package spoke

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// backlog is the steps that were answered here and that the hub does not have yet, in order (A23). What is
// known of inodes and directories has them in it, so the hub is behind this node. Three rules keep that from
// showing: whatever is asked of the hub waits for the steps before it (a publish: for those of its file); W is
// given back after them; and no step touches what a command on its way may change. Spoke.mu guards it.
type backlog struct {
	steps []pending
	bytes int
	// last is the newest step of each inode that has some; steps are named by their seq in the journal.
	last      map[fabric.Ino]uint64
	tail      uint64 // the newest step
	done      uint64 // the newest that the hub has
	awaited   uint64 // the newest that somebody waits for
	uncovered uint64 // the newest that dirty marks do not protect from other nodes
	err       error  // why the hub refused the last batch
	conflicts int    // steps so far that were parked or left out

	kick chan struct{} // wakes reintegrate; room for one
}

// pending is a step in the journal.
type pending struct {
	namespace.Step
	record
	bytes  int
	since  fabric.Instant
	credit *inodeCredit // that its inode came out of, if any
}

// inodes lists what a step touches or makes.
func (p *pending) inodes() []fabric.Ino {
	all := namespace.Subjects(p.Op)
	if ino := p.Made(); ino != 0 {
		all = append(all, ino)
	}
	return all
}

func (b *backlog) push(p pending) {
	b.steps, b.bytes, b.tail = append(b.steps, p), b.bytes+p.bytes, p.seq
	for _, ino := range p.inodes() {
		b.last[ino] = p.seq
	}
	if len(b.steps) == 1 {
		b.wake()
	}
}

func (b *backlog) wake() {
	select {
	case b.kick <- struct{}{}:
	default:
	}
}

// hurry lets the steps up to seq leave without lingering.
func (b *backlog) hurry(seq uint64) {
	if seq > max(b.awaited, b.done) {
		b.awaited = seq
		b.wake()
	}
}

// await waits until done says so, which it asks after each announce. mu is held, but for the waiting.
func (s *Spoke) await(ctx context.Context, done func() bool) error {
	for !done() {
		if ctx.Err() != nil {
			return ended(ctx)
		}
		if s.ctx.Err() != nil {
			return fabric.Unavailable
		}
		if s.news == nil {
			s.news = make(chan struct{})
		}
		news := s.news
		s.mu.Unlock()
		select {
		case <-news:
		case <-ctx.Done():
		case <-s.ctx.Done():
		}
		s.mu.Lock()
	}
	return nil
}

// announce wakes those who await: a command has been answered, or the session is another. mu is held.
func (s *Spoke) announce() {
	if s.news != nil {
		close(s.news)
		s.news = nil
	}
}

// drainTo waits until the hub has the steps up to seq. mu is held, but for the waiting.
func (s *Spoke) drainTo(ctx context.Context, seq uint64) error {
	b := &s.backlog
	b.hurry(seq)
	if err := s.await(ctx, func() bool { return b.done >= seq || b.err != nil }); err != nil || b.done >= seq {
		return err
	}
	return b.err
}

// drain waits until the hub has all steps that were made before the call.
func (s *Spoke) drain(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drainTo(ctx, s.backlog.tail)
}

// reintegrate sends steps and changes of dirty marks to the hub, one command at a time, and so in order. What
// a lost session has left is sent by the next one.
func (s *Spoke) reintegrate() {
	var pause time.Duration
	for s.ctx.Err() == nil {
		ss, err := s.session(s.ctx)
		if err != nil {
			return
		}
		s.mu.Lock()
		s.sweep(ss)
		ops, rest := s.batch(ss)
		s.mu.Unlock()
		if len(ops) == 0 {
			s.rest(ss, rest)
			continue
		}
		if err := s.sendBatch(ss, ops); err == nil {
			pause = 0
		} else if backoff(ss.ctx, &pause) {
			s.deps.Slog.Warn("names or dirty marks were not taken by the hub, and are sent again", "err", err)
		}
	}
}

// rest waits for work, or for d unless that is 0.
func (s *Spoke) rest(ss *session, d time.Duration) {
	var due <-chan time.Time
	if d > 0 {
		due = time.After(d)
	}
	select {
	case <-due:
	case <-s.backlog.kick:
	case <-ss.ctx.Done():
	}
}

// batchBytes is where a batch of steps is full: with the marks beside it far below namespace.MaxCommand.
const batchBytes = 256 << 10

// batch gives the next command; if there is none, how long until there may be one by itself (0: never).
// mu is held.
func (s *Spoke) batch(ss *session) (ops []namespace.Op, rest time.Duration) {
	b := &s.backlog
	if len(b.steps)+len(s.marks)+len(s.delegated)+len(s.inodeCredits) > 0 {
		rest = sweepEvery
	}
	if len(b.steps) > 0 {
		left := s.cfg.Linger/20 - s.deps.Boot().Sub(b.steps[0].since)
		if rest = min(rest, left); left <= 0 || b.awaited > b.done {
			op := &namespace.Reintegrate{}
			for i, bytes := 0, 0; i < min(len(b.steps), namespace.MaxSteps) && bytes < batchBytes; i++ {
				op.Steps, bytes = append(op.Steps, b.steps[i].Step), bytes+b.steps[i].bytes
			}
			ops = append(ops, op)
		}
	}
	ops = append(ops, s.markOps(ss)...)
	ops = append(ops, s.inodeCreditOps()...)
	if ss.numbers.wanted {
		ops = append(ops, &namespace.Allot{})
	}
	return ops, rest
}

func (s *Spoke) sendBatch(ss *session, ops []namespace.Op) error {
	var res namespace.Result
	err := s.syncBefore(ops)
	if err == nil {
		res, err = s.outcome(ss, ss.command(backlogSlot, ops))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.announce()
	if err != nil {
		if ss.ctx.Err() == nil && !lost(err) {
			s.backlog.err = fmt.Errorf("spoke: reintegrate: %w", err)
		}
		return err
	}
	s.backlog.err = nil
	for i, op := range ops {
		switch r := &res.Ops[i]; op := op.(type) {
		case *namespace.Reintegrate:
			if r.Number > 0 {
				s.conflicts(ss, int(r.Number))
			}
			s.reintegrated(len(op.Steps))
		case *namespace.MarkDirty:
			s.marked(ss, op.Inos, r.Code == fabric.OK)
		case *namespace.MarkClean:
			s.unmarked(ss, op.Inos)
		case *namespace.ReserveInodes:
			s.credited(ss, op, r.Credit)
		case *namespace.Allot:
			ss.numbers.wanted = false
			if r.Code == fabric.OK {
				ss.numbers.next, ss.numbers.left = r.Number, namespace.Allotment
			}
		}
	}
	return nil
}

// reintegrated takes the oldest n steps out of backlog and journal. mu is held.
func (s *Spoke) reintegrated(n int) {
	b := &s.backlog
	b.done = b.steps[n-1].seq
	// A note for the replay. If it is lost the steps are sent again, and the hub knows them.
	s.jrn.Append(journal.Record{Type: journal.Published, Seq: b.done}, nil)
	for i := range n {
		p := &b.steps[i]
		s.jrn.Done(p.place)
		b.bytes -= p.bytes
		if p.credit != nil {
			p.credit.unsent--
		}
		for _, ino := range p.inodes() {
			if b.last[ino] == p.seq {
				delete(b.last, ino)
			}
		}
	}
	b.steps = slices.Delete(b.steps, 0, n)
	s.wake() // files have waited for their names
}

// conflicts takes note that steps of a lost session were parked or left out (A27). The hub does not say which,
// and later ones may rest on them: the next Sync of anything that the backlog touches fails. mu is held.
func (s *Spoke) conflicts(ss *session, count int) {
	s.deps.Slog.Warn("another site has changed names that were changed here: new ones are parked, the rest is left out",
		"changes", count, "in", namespace.ParkName)
	s.backlog.conflicts += count
	s.verifier++
	for ino := range s.backlog.last {
		if n := s.inodes[ino]; n != nil {
			n.parks++
			n.conflict = n.state.Type == fabric.TypeDir
		}
	}
	s.forgetNames()
	s.done.Go(func() { s.invalidateAll(ss.ctx) })
}

// replayStep puts a step of an earlier run into the backlog.
func (s *Spoke) replayStep(r journal.Record, place journal.Place) error {
	data := make([]byte, r.Len)
	if err := s.jrn.ReadAt(place, data, 0); err != nil {
		return err
	}
	step, err := namespace.DecodeStep(data)
	if err != nil {
		return fmt.Errorf("record %d: %w", r.Seq, err)
	}
	step.Open = false // no file of a dead process is open
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backlog.push(pending{Step: step, record: record{r.Seq, place}, bytes: len(data)})
	return nil
}
