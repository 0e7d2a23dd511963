package meta

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/guess"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// NoteCreate counts a create. If the create continues a run, it returns an Acquisition, which EndAcquisition must follow. Of
// several concurrent callers one gets it, and the others wait for its end.
func (c *Cache) NoteCreate(ctx context.Context, op *namespace.Make) (*guess.Acquisition, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.guesses.NoteNewName(names.Name{Dir: op.Dir, Name: op.Name})
	if c.changes.Owns(op.Dir) {
		return nil, nil
	}
	c.names.Ensure(op.Dir)
	pages, acquire := c.guesses.NoteCreate(op.Dir, c.sess.state.NewestVersion(op.Dir))
	if !acquire {
		return nil, nil
	}
	c.awaitInflightLocked(ctx, op) // a command that finishes during the listing would invalidate it
	if c.guesses.IsAcquiring(op.Dir) {
		return nil, c.mu.Await(ctx, c.env, func() bool { return !c.guesses.IsAcquiring(op.Dir) })
	}
	return new(c.guesses.BeginAcquisition(op.Dir, pages)), nil
}

// Listed records that the directory of an acquisition is completely cached, and reports whether W is still missing.
func (c *Cache) Listed(dir *fabric.Attr) (missingW bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changes.RefillNumbers()
	c.names.NoteDeferring(dir)
	return !c.names.IsExclusive(dir.Ino)
}

// MissingCookies returns the request for the next cookie of an acquired directory, and for those of others that a run of removals
// has taken. It has no ops if the cookie is known, which can be checked only now: others could add names until W arrived. It fails
// with Unavailable if W or the entries are gone again.
func (c *Cache) MissingCookies(a *guess.Acquisition) (req names.CookieRequest, err error) {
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

// StoreCookies takes the results of a request, if any, and starts the minimum hold time of the acquired directory.
func (c *Cache) StoreCookies(a *guess.Acquisition, req *names.CookieRequest, res []namespace.OpResult) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.StoreCookies(req, res)
	c.guesses.NoteAcquired(a)
	c.noteUseLocked(a.Dir)
}

// EndAcquisition records the outcome of an acquisition. Unavailable and Precondition mean that other nodes are in the way.
func (c *Cache) EndAcquisition(a *guess.Acquisition, code fabric.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.guesses.EndAcquisition(a, code)
	c.mu.Broadcast()
}

// MarkIfNew tries to get a dirty marker for a directory that the node owns and that was empty at first.
func (c *Cache) MarkIfNew(ctx context.Context, dir fabric.Ino, hold time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.names.KnownDir(dir); d.StartedEmpty() && c.changes.Owns(dir) {
		return c.awaitMarkerLocked(ctx, dir, hold)
	}
	return nil
}
