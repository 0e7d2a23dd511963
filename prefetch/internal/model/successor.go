package model

import (
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/history"
)

// successor fetches what followed the present reads the last time that they were made. It remembers whole files of data
// sets, and units of other files.
type successor struct {
	silent
	log     history.Log
	cursors [64]fileCursor // by group
}

func newSuccessor() Model { return &successor{} }

// Saver is a model whose memory of reads outlasts a restart.
type Saver interface{ Reads() *history.Log }

func (m *successor) Reads() *history.Log { return &m.log }

// groupOf returns a data set's group in the log.
func groupOf(s Set) uint8 {
	if s.Loose() {
		return 0
	}
	return uint8(1 + s.ID%63)
}

func (m *successor) Observe(v View, e *Event) {
	if e.What != Visit && (e.What != UnitRead || e.Claim.Sequential) {
		return
	}
	switch s, f := v.Set(), &e.File; {
	case e.What == UnitRead && s.Loose():
		m.log.Add(history.Entry{Ino: f.Ino, Off: f.offsetOf(e.Unit), Size: f.Size})
	case e.What == Visit && !s.Loose() && !s.Records:
		m.log.Add(history.Entry{Ino: f.Ino, Size: f.Size, Group: groupOf(s)})
		if m.log.Repeating(groupOf(s)) {
			v.Foretold(Successor, f.Size)
		}
	}
}

func (m *successor) Propose(v View, urgent bool) Verdict {
	if !urgent || v.Ordered() {
		return Refused
	}
	for group := groupOf(v.Set()); ; m.log.Advance(group) {
		e, ahead, ok := m.log.Peek(group)
		bytes := e.Size
		if group == 0 {
			bytes = min(bytes, extent.WholeFile)
		}
		if !ok || ahead > 1 && int64(ahead)*bytes > min(4*v.Limits().Window, v.Limits().Space/4) {
			return Refused
		}
		owner, f := v.Locate(e.Ino, e.Size, prefetch.NoSuffix)
		w, verdict := Want{Model: Successor, Unit: f.UnitAt(e.Off), Displaces: true}, Refused
		switch {
		case f.readWithin(RevisitAfter) && owner.Unit(w.Unit).Read:
		case owner.Set().Loose():
			verdict = owner.Offer(w)
		default:
			verdict = offerFile(owner, w, f, m.cursors[group].in(f.Ino), View.Wanted)
		}
		if verdict != Refused {
			return verdict
		}
	}
}

func (m *successor) Describe(v View) string {
	if s := v.Set(); !s.Records && m.log.Repeating(groupOf(s)) {
		return follow.Repeated
	}
	return ""
}
