package spoke

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// This file decides when the node takes W on a directory, and gives it back. While it has W, other sites need
// this node to look into the directory: so it is taken for a run of creations, and for no longer.

// demand is what speaks for and against W on a directory.
type demand struct {
	warm   fabric.Instant // until then a creation in it is one of a run
	shared fabric.Instant // until then W is not asked for (A24)
	asking bool
	made   int // creations of this run that found the directory not taken
	tried  int // pages that were listed for this run, and were not all
}

// A run of creations may have listPages listed for the sake of steps, or a page for each createsPerPage of it.
const (
	listPages      = 4
	createsPerPage = 16
)

// pages is how long a listing the run has paid for; 0 until that is twice what was too little.
func (d *demand) pages() int {
	if n := max(listPages, d.made/createsPerPage); n >= 2*d.tried {
		return n
	}
	return 0
}

// delegate prepares the directory of a Make for steps, if that is worth it. The error is that of ctx: all others
// the Make meets at the hub. mu is held, but for the waiting.
func (v *view) delegate(ctx context.Context, op *namespace.Make) error {
	s := v.s
	if !s.owns(op.Dir) {
		if err := v.wantDir(ctx, op); err != nil {
			return err
		}
	}
	if d := s.dirs[op.Dir]; v.durableHere() && d != nil && d.private && s.owns(op.Dir) {
		return s.markDirty(ctx, op.Dir, v.p.policy.HoldMax)
	}
	return nil
}

// wantDir takes the directory of a Make that is one of a run; of callers at once, one does it for all. mu is
// held, but for the waiting.
func (v *view) wantDir(ctx context.Context, op *namespace.Make) error {
	s := v.s
	d, now := &s.get(op.Dir).demand, s.deps.Boot()
	run := now < d.warm && now >= d.shared
	if d.warm = now.Add(s.cfg.Idle); !run {
		d.made, d.tried = 0, 0
		return nil
	}
	d.made++
	pages := d.pages()
	if known := s.dirs[op.Dir]; pages == 0 && (known == nil || !known.complete) {
		return nil
	}
	s.outwait(ctx, op) // a command that lands during the listing spoils it
	if d.asking {
		return s.await(ctx, func() bool { return !d.asking })
	}
	d.asking = true
	s.mu.Unlock()
	err := v.takeDir(ctx, op.Dir, pages)
	s.mu.Lock()
	d.asking = false
	s.announce()
	if ctx.Err() != nil {
		return ended(ctx)
	}
	if fabric.CodeOf(err) == fabric.TooBig {
		d.tried, d.warm = max(d.tried, pages), s.deps.Boot().Add(s.cfg.Idle) // the listing was no pause of the run
	} else if err != nil {
		s.deps.Slog.Debug("names in a directory are made at the hub", "ino", op.Dir, "err", err)
		d.shared = s.deps.Boot().Add(s.cfg.Shared)
	}
	return nil
}

// takeDir gets what steps in a directory need: all its entries, W, and its next cookie.
func (v *view) takeDir(ctx context.Context, dir fabric.Ino, pages int) error {
	s := v.s
	a, err := v.search(ctx, dir)
	switch {
	case err != nil:
		return err
	case v.who.May(&a, fabric.PermWrite) == 0:
		return nil
	}
	d, err := s.listAll(ctx, dir, pages)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.refill()
	d.private = d.private || dir != fabric.RootIno && d.count() <= 1 && a.Nlink == 2
	has := s.exclusive(dir)
	s.mu.Unlock()
	if !has {
		if _, err := s.acquire(ctx, rights.Want{Ino: dir, Right: rights.R | rights.D | rights.W, Wait: true}); err != nil {
			return err
		}
	}
	s.mu.Lock()
	numbered := d.numbered // until W came, others could make names
	s.mu.Unlock()
	var res []namespace.OpResult
	if !numbered {
		res, err = s.change(ctx, &namespace.NextCookie{Dir: dir})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inUse(dir, s.deps.Boot())
	s.backlog.wake() // to give it back in time
	if len(res) > 0 && res[0].Code == fabric.OK && s.exclusive(dir) {
		d.next, d.numbered = max(d.next, res[0].Cookie), true // if D was lost meanwhile, d is not used any more
	}
	return err
}

// listAll makes all entries of a directory known. TooBig: that takes more than so many pages; Unavailable: they
// are changing, or cannot be kept.
func (s *Spoke) listAll(ctx context.Context, dir fabric.Ino, pages int) (*directory, error) {
	l, err := s.list(ctx, dir, fabric.Pos{})
	for ; err == nil && !l.eof && l.under != nil; pages-- {
		if pages == 0 {
			return nil, fabric.TooBig
		}
		_, err = l.fetch(ctx)
	}
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.dir(dir); d != nil && d.complete {
		return d, nil
	}
	return nil, fabric.Unavailable
}

// count is the number of names in a complete directory.
func (d *directory) count() (n int) {
	for _, e := range d.entries {
		if e.ino != 0 {
			n++
		}
	}
	return n
}

// inUse keeps W on a directory, and the dirty mark of any inode, for another while. mu is held.
func (s *Spoke) inUse(ino fabric.Ino, now fabric.Instant) {
	if n := s.inodes[ino]; n != nil && n.state.Type == fabric.TypeDir {
		s.delegated[ino] = now
	}
	if m := s.marks[ino]; m != nil {
		m.used = now
	}
}

// sweepEvery is how often the node looks for what it keeps without need.
const sweepEvery = 250 * time.Millisecond

// sweep ends dirty marks and gives W on directories back, where all is published and nothing has happened for
// a while. Entries stay known, under D. mu is held.
func (s *Spoke) sweep(ss *session) {
	now := s.deps.Boot()
	if now.Sub(ss.swept) < sweepEvery/2 {
		return
	}
	ss.swept = now
	s.markIdleClean(ss, s.cfg.Idle)
	var back []rights.Grant
	for ino, used := range s.delegated {
		if now.Sub(used) < s.cfg.Idle || s.owed(ino) {
			continue
		}
		delete(s.delegated, ino)
		if right, seq := ss.held.Right(ino); right&rights.W != 0 && !ss.held.Recalled(ino) {
			s.stepLocked(ss, rights.Downgraded{Ino: ino})
			back = append(back, rights.Grant{Ino: ino, Right: rights.W, Seq: seq, Epoch: ss.held.Epoch(), Term: ss.held.Term()})
		}
	}
	if len(back) > 0 {
		slices.SortFunc(back, func(a, b rights.Grant) int { return cmp.Compare(a.Ino, b.Ino) })
		s.done.Go(func() { ss.link.Hub.Release(ss.ctx, back) }) // a lost one is recalled some day
	}
}

// owed says whether the hub is yet to hear something of an inode from the backlog: W has to stay. mu is held.
func (s *Spoke) owed(ino fabric.Ino) bool { return s.backlog.last[ino] != 0 || s.marks[ino] != nil }
