package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/guess"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// Acquisition gets what deferred ops in a directory need. Its methods are called in their order, as far as they succeed, and End
// in any case.
type Acquisition struct {
	guess.Acquisition
	c *Cache
}

// Listed records that the directory is completely cached, and reports whether W is still missing.
func (a *Acquisition) Listed(dir *fabric.Attr) (missingW bool) {
	c := a.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changes.RefillNumbers()
	c.names.NoteDeferring(dir)
	return !c.names.IsExclusive(a.Dir)
}

// RequestCookies returns the request for the directory's next cookie, and for those of others that a run of removals has taken. It
// has no ops if the cookie is known, which can be checked only now: others could add names until W arrived. It fails with
// Unavailable if W or the entries are gone again.
func (a *Acquisition) RequestCookies() (req names.CookieRequest, err error) {
	c := a.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteUseLocked(a.Dir)
	c.ops.Wake() // so that W is released when it is idle
	d := c.names.KnownDir(a.Dir)
	if d == nil || !c.names.IsExclusive(a.Dir) {
		return req, fabric.Unavailable
	}
	if d.HasNextCookie() {
		return req, nil
	}
	return c.names.RequestCookies(c.guesses.WantCookies(a.Dir)), nil
}

// StoreCookies takes the results of the request, if any, and starts the directory's minimum hold time.
func (a *Acquisition) StoreCookies(req *names.CookieRequest, results []namespace.OpResult) {
	c := a.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.StoreCookies(req, results)
	c.guesses.NoteAcquired(&a.Acquisition)
	c.noteUseLocked(a.Dir)
}

// End records the outcome, and lets the other creates in the directory go on.
func (a *Acquisition) End(code fabric.Code) {
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	a.c.guesses.EndAcquisition(&a.Acquisition, code)
	a.c.mu.Broadcast()
}

// Removal takes W ahead for a run of removals. The caller lists Pages pages of Dir unless that is 0, asks the hub for the Wants,
// and calls End. The removal itself meets any error again, at the hub.
type Removal struct {
	*guess.Removal
	c   *Cache
	uid uint32
}

// Wants returns the rights to ask for.
func (r *Removal) Wants() []rights.Want {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	wants := r.c.guesses.WantsAhead(r.Removal)
	for i := range wants {
		wants[i].UID = r.uid
	}
	if wants != nil {
		r.c.changes.RefillNumbers()
	}
	return wants
}

// End records what the Wants have brought.
func (r *Removal) End() {
	c := r.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.guesses.EndRemoval(r.Removal)
	for _, ino := range r.Taken {
		c.noteUseLocked(ino)
		c.ops.Wake() // so that W is released when it is idle
	}
}
