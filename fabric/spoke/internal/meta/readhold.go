package meta

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/retry"
)

// This file lets the reader of a growing file keep R until it has found the end. The writer would otherwise take R back after each
// read. The recall is merely handled late, as if the link were slow, so no guarantee depends on it.

// readerPause is how long a reader may pause between two calls before it loses its hold.
const readerPause = 20 * time.Millisecond

// BeginHold makes recalls of R wait while this open keeps making calls, until EndHold. It must come before the request for R,
// because a recall can overtake the grant. Each recall waits at most Config.Quantum.
func (o *Open) BeginHold() {
	c := o.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(c.readHolds[o.ino], o) {
		c.readHolds[o.ino] = append(c.readHolds[o.ino], o)
	}
}

// EndHold ends the hold, if there is one.
func (o *Open) EndHold() {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	o.endHoldLocked()
}

func (o *Open) endHoldLocked() {
	holds := o.c.readHolds
	switch i := slices.Index(holds[o.ino], o); {
	case i < 0:
	case len(holds[o.ino]) == 1:
		delete(holds, o.ino)
	default:
		holds[o.ino] = slices.Delete(holds[o.ino], i, i+1)
	}
}

// BeginCall counts a call that keeps a hold alive, until done is called.
func (o *Open) BeginCall() (done func()) {
	c := o.c
	c.mu.Lock()
	defer c.mu.Unlock()
	o.calls++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		o.calls--
		o.idleFrom = c.env.Now().Add(readerPause)
	}
}

// readerHoldsLocked reports whether a recall must wait for a reader. It waits only while R is usable or its grant is on its way,
// so the reader never waits for the recall.
func (ss *Session) readerHoldsLocked(r rights.Recall) bool {
	c, now := ss.c, ss.c.env.Now()
	isBusy := func(o *Open) bool { return o.calls > 0 || now < o.idleFrom }
	if r.Kind != rights.Take || c.cfg.Quantum < 0 || !slices.ContainsFunc(c.readHolds[r.Ino], isBusy) {
		return false
	}
	n := c.names.Known(r.Ino)
	return ss.rights.Overtakes(r) || c.names.IsReadable(n) && n.WriterOpen
}

// awaitReaders waits until no reader holds the file of a recall.
func (ss *Session) awaitReaders(r rights.Recall) {
	c := ss.c
	ctx, cancel := context.WithTimeout(ss.Ctx, c.cfg.Quantum)
	defer cancel()
	holds := func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return ss.readerHoldsLocked(r)
	}
	for holds() && retry.Sleep(ctx, readerPause/4) {
	}
}
