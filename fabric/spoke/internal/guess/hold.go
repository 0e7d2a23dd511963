package guess

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
)

// A node that had to wait for W keeps it for a minimum time as long as it is writing, so that sites that write one file
// or directory all make progress. The recall is merely handled late, as if the link were slow, so no guarantee depends on it.

// minHold is the time for which this node keeps W on an inode against a recall.
type minHold struct {
	waiting int            // writers that have requested W
	asked   fabric.Instant // when the first of them did
	until   fabric.Instant // the end of the hold
	idle    time.Duration  // a pause that ends it early
}

// begin starts the hold of writers that have waited since asked.
func (h *minHold) begin(asked, now fabric.Instant, most time.Duration) {
	length, idle := rights.MinHold(now.Sub(asked), most)
	h.until = now.Add(length)
	h.idle = idle
}

// WaitForWrite counts a writer that asks the hub for W on a cached inode, until done is called.
func (g *Runs) WaitForWrite(ino fabric.Ino) (done func()) {
	h := &g.edit(ino).hold
	h.waiting++
	if h.waiting == 1 {
		h.asked = g.now()
	}
	return func() { h.waiting-- }
}

// WritersWait reports whether any writer waits for W on an inode.
func (g *Runs) WritersWait(ino fabric.Ino) bool { return g.read(ino).hold.waiting > 0 }

// NoteGrant starts the hold if a grant brings W to waiting writers.
func (g *Runs) NoteGrant(grant rights.Grant) {
	if grant.Right&rights.W != 0 && g.WritersWait(grant.Ino) {
		h := &g.edit(grant.Ino).hold
		h.begin(h.asked, g.now(), g.cfg.Quantum)
	}
}

// IsWithinHold reports whether the longest time of an inode's hold has not passed yet.
func (g *Runs) IsWithinHold(ino fabric.Ino) bool { return g.now() < g.read(ino).hold.until }

// Activity changes whenever an inode is written or published.
type Activity struct {
	dirty.Activity
	Idle time.Duration // when to check again
}

// Holds reports whether the hold of an inode under W still lasts. A lot of dirty data ends it early, because the next writer must
// wait for the flush.
func (g *Runs) Holds(ino fabric.Ino) (a Activity, ok bool) {
	n, seen := g.names.Known(ino), g.read(ino)
	preparing := seen.creates.acquiring && seen.hold.idle > 0 // W on a directory is of no use before its next cookie is here
	if n == nil || !g.IsWithinHold(ino) && !preparing {
		return a, false
	}
	if n.File == nil {
		return Activity{dirty.Activity{Iver: n.State().Iver, Flushing: preparing}, seen.hold.idle}, true
	}
	activity, small := n.File.Activity()
	return Activity{activity, seen.hold.idle}, small
}
