package oplog

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// An op may rely on the changes before it. Once one of those is lost, the hub parks the name that the op adds, or skips its
// rename or removal. See "Returning nodes" in docs/internals/write-order.md.

// Loss is something that will not reach the hub in its place.
type Loss struct {
	// First is the oldest op that can be affected.
	First uint64
	// Direct, if not nil, reports whether an op is lost itself.
	Direct func(*Op) bool
	// File, unless it is 0, is a file that will not be published. The ops that follow it are behind the loss.
	File fabric.Ino
}

// includes reports whether an op is lost itself.
func (loss Loss) includes(p *Op) bool { return loss.Direct != nil && loss.Direct(p) }

// Jobs tells a log about the jobs of its ops.
type Jobs interface {
	// Affected reports whether an op, which is behind a loss in its queue, may rely on the losses so far.
	Affected(*Op) bool
	// Skipped is called for each op that is skipped.
	Skipped(*Op)
}

// Skip marks the ops that may rely on a loss. The journal must get its Notes before it gets the record of the loss.
func (l *Log) Skip(loss Loss, jobs Jobs) {
	s := skipper{jobs: jobs, behind: map[uint64]uint64{}, misplaced: map[fabric.Ino]uint64{}}
	for _, seq := range l.Followers(loss.File) {
		p := l.queued(seq)
		s.noteLoss(p)
		l.unfollow(p, func(ino fabric.Ino) bool { return ino == loss.File })
	}
	for first, again := loss.First, true; again; {
		again = false
		for p := range l.From(first) {
			if p.Skip || s.reliesOnLoss(p) || loss.includes(p) {
				s.skip(p)
			}
		}
		for p := range l.From(0) { // a version that a skipped op was to replace has no content
			replacement := l.queued(p.replacedBy)
			if replacement == nil || !replacement.Skip {
				continue
			}
			news := s.noteLoss(p)
			if news || !p.Skip && s.reliesOnLoss(p) { // the skipped op has stopped a job that was not affected before
				first = min(first, p.seq)
				again = true
			}
		}
	}
	l.reindex()
	l.Wake()
}

// skipper follows one loss through the log.
type skipper struct {
	jobs      Jobs
	behind    map[uint64]uint64     // for each queue, the first op that is behind a loss
	misplaced map[fabric.Ino]uint64 // the inodes that skipped ops create, move or remove, and the first such op
}

// noteLoss records that an op and the later ones of its queue are behind a loss, and reports whether that is news.
func (s *skipper) noteLoss(p *Op) bool {
	if s.isBehind(p, p.Rule.Queue) {
		return false
	}
	s.behind[p.Rule.Queue] = p.seq
	return true
}

func (s *skipper) isBehind(p *Op, queue uint64) bool {
	first, ok := s.behind[queue]
	return ok && first <= p.seq
}

// reliesOnLoss decides which ops are lost with another.
func (s *skipper) reliesOnLoss(p *Op) bool {
	touchesMisplaced := slices.ContainsFunc(namespace.Subjects(p.Op), func(ino fabric.Ino) bool {
		first, ok := s.misplaced[ino]
		return ok && first < p.seq
	})
	if touchesMisplaced || s.isBehind(p, 0) {
		return true
	}
	return s.isBehind(p, p.Rule.Queue) && (p.Job == nil || s.jobs.Affected(p))
}

func (s *skipper) skip(p *Op) {
	s.noteLoss(p)
	moved := []fabric.Ino{p.Made()}
	for _, e := range namespace.FootprintOf(p.Op).Entries {
		if e.Expect != nil {
			moved = append(moved, e.Expect.Ino)
		}
	}
	for _, ino := range moved {
		if _, known := s.misplaced[ino]; !known {
			s.misplaced[ino] = p.seq
		}
	}
	if !p.Skip {
		p.Skip = true
		s.jobs.Skipped(p)
	}
}

// Inherit hands the queued ops to a new session, which has a tag and a history. It returns the loss of the ops that have outlived
// their lock or the hub's history.
func (l *Log) Inherit(session uint32, history uint64) Loss {
	l.known = nil
	for p := range l.From(0) {
		p.protected = false
		p.inherited = true
	}
	l.reindex()
	return Loss{Direct: func(p *Op) bool { return p.outlivedLock(session) || p.History != 0 && p.History != history }}
}

// Know records that the node has decided which ops rely on a file that another node has changed.
func (l *Log) Know(ino fabric.Ino) { l.known = append(l.known, ino) }

func (p *Op) outlivedLock(session uint32) bool {
	return p.LockedIn != 0 && p.LockedIn != session && !p.Marked
}

// inSession returns the op as a session sends it.
func (p *Op) inSession(session uint32) namespace.DeferredOp {
	step := p.DeferredOp
	if _, ok := step.Op.(*namespace.SetAttr); ok && p.outlivedLock(session) {
		step.Base = 0 // no inode has this version
	}
	return step
}
