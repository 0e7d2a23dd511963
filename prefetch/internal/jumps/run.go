package jumps

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

// Run is bytes that one reader has read in a row.
type Run struct {
	extent.Range
	// MissedRow is set by the caller, once it has counted a miss for a learned row.
	MissedRow bool

	process uint32         // of its reader
	last    fabric.Instant // when it was last extended
	missed  bool           // as its tracker has counted
	open    bool           // it has been counted as an open
	sample  bool           // it has been counted as a sample
	tracker *Tracker       // that has it as jumps[jump], or nil
	jump    int
}

// Runs is the latest runs of all readers.
type Runs [32]Run

// Extend returns the run that a read or a wait belongs to, and whether that is new. It returns nil for a wait whose run has
// been forgotten.
func (all *Runs) Extend(a *prefetch.Access, now fabric.Instant, page int64) (r *Run, begun bool) {
	oldest := &all[0]
	for i := range all {
		r := &all[i]
		if r.takes(a, now, page) {
			end := max(r.End(), a.Off+a.Len)
			r.Off = min(r.Off, a.Off)
			r.Len, r.last = end-r.Off, now
			return r, false
		}
		if r.last < oldest.last {
			oldest = r
		}
	}
	if a.Op == prefetch.Wait {
		return nil, false
	}
	*oldest = Run{Ino: a.Ino, Off: a.Off, Len: a.Len, process: a.Process, last: now}
	return oldest, true
}

// takes reports whether a read or a wait belongs to the run. A read that begins where the run does is another jump.
func (r *Run) takes(a *prefetch.Access, now fabric.Instant, page int64) bool {
	if r.Ino != a.Ino || r.process != a.Process || now.Sub(r.last) >= time.Second {
		return false
	}
	var gap int64
	if r.Len >= extent.WholeFile { // the requests of a stream overtake each other
		gap = r.Len / 2
	} else if extent.IsSmallRequest(a.Len, page) { // and so do those of the kernel's read-ahead in a map
		gap = 2 * a.Len
	}
	touches := a.Off <= r.End()+gap && a.Off+a.Len >= r.Off
	continues := a.Off > r.Off || a.Off+a.Len == r.Off
	return touches && (a.Op == prefetch.Wait || continues)
}

// CountAsOpen takes a read of a job that is known to jump, and reports whether its run began since that has been known.
func (r *Run) CountAsOpen(begun bool) bool {
	r.open = r.open || begun
	return r.open
}
