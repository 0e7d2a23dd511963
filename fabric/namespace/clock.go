package namespace

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// The log's time is the latest that any command has carried. After a clock was ahead it would stand still until the real time
// has caught up, so the leader sets it back. See "Wrong clocks" in docs/internals/hub.md.

// ClockTolerance is how far the log's time may be ahead of the leader's clock before it is set back.
const ClockTolerance = 10 * time.Minute

// KeepAll is the Saved.Oldest with which no pack is deleted.
const KeepAll fabric.Time = 1

// CorrectClock sets the log's time back to To. It does nothing if that time is not later.
type CorrectClock struct{ To fabric.Time }

func (*CorrectClock) opcode() Opcode  { return opCorrectClock }
func (o *CorrectClock) put(w *writer) { w.int(int64(o.To)) }
func (o *CorrectClock) get(r *reader) { o.To = fabric.Time(r.int()) }

// Clock is the time of a namespace's log.
type Clock struct {
	Now fabric.Time
	// CorrectedBy is the index of the last CorrectClock, or 0. Times from before and after it cannot be compared.
	CorrectedBy uint64

	correctedTo fabric.Time
}

// GetClock reads the log's time.
func GetClock(v kv.View) Clock {
	c, _ := load(v, []byte{keyCorrection}, func(r *reader) Clock { return Clock{CorrectedBy: r.uint(), correctedTo: fabric.Time(r.int())} })
	counts, _ := load(v, []byte{keyCounters}, (*reader).counters)
	c.Now = counts.wall
	return c
}

// past returns a stored time, or that of the last correction if the stored one lies in the future.
func (c Clock) past(t fabric.Time) fabric.Time {
	if c.CorrectedBy != 0 && t > c.Now {
		return c.correctedTo
	}
	return t
}

// correctClock restarts the waits that began in the future. There may be too many packs for one command, so their times are
// corrected when they are read.
func (m *machine) correctClock(o *CorrectClock) OpResult {
	if o.To >= m.c.wall {
		return OpResult{}
	}
	m.c.wall = o.To
	save(m.v, []byte{keyCorrection}, func(w *writer) {
		w.uint(m.index)
		w.int(int64(o.To))
	})
	if c := GetCollection(m.v); c.Since > o.To {
		c.Since = o.To
		m.putCollection(&c)
	}
	for _, d := range slices.Collect(DirtyMarks(m.v)) {
		if d.Since > o.To {
			m.putMarker(d.Ino, d.Node, d.Hold)
		}
	}
	m.v.DeleteRange(periodKey(m.period()+1), []byte{keyOnce + 1})
	if OldestBackup(m.v) != 0 { // packs get earlier times from now on, and must not seem older than the backups that need them
		m.saved(&Saved{Oldest: KeepAll})
	}
	return OpResult{}
}
