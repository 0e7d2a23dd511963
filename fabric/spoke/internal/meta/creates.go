package meta

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/contention"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// The first create in a directory runs at the hub. A run of creates takes W on the directory, and from then on they are deferred.
// Other sites need this node's cooperation to look into such a directory, so W is given back when the run ends.

// createRun tracks the creates in a directory, to decide whether taking W on it is worthwhile.
type createRun struct {
	contention  contention.Pause // for W
	activeUntil fabric.Instant   // a create before this time continues the run
	acquiring   bool
	creates     int    // creates of this run that found the directory without W
	deferred    int    // creates since W was last recalled
	iver        uint64 // of the directory at the latest create without W
	pagesTried  int    // length of the longest listing of this run that did not reach the end

	// For creates that cannot be deferred.
	atHub     int
	lastAtHub fabric.Instant
	tooLarge  bool // to list
}

// createsWorthATurn is how many deferred creates clearly save more round trips than it takes to get W and give it back.
const createsWorthATurn = 32

// crowd is how many changes of a directory between two creates suggest that many nodes are writing there, as in a checkpoint.
// All of them would wait for one node's turn.
const crowd = 4

// noteVersion records the directory's version at a create, and reports whether there seems to be a crowd.
func (d *createRun) noteVersion(iver uint64) bool {
	before := d.iver
	d.iver = iver
	return before != 0 && iver > before+crowd
}

// endTurn records a recall of W. The pause grows only while W does not pay.
func (d *createRun) endTurn(now fabric.Instant, longest time.Duration) {
	if d.deferred >= createsWorthATurn {
		d.contention = contention.Pause{}
	}
	d.deferred = 0
	d.contention.NoteRecall(now, longest)
}

// Deferring needs a complete listing. A run may list ListPages pages, or one page for every createsPerPage creates.
const (
	ListPages      = 4
	createsPerPage = 16
)

// pageBudget returns how many pages the run may list. After a listing that was too short, it returns 0 until the budget
// has doubled.
func (d *createRun) pageBudget() int {
	if n := max(ListPages, d.creates/createsPerPage); n >= 2*d.pagesTried {
		return n
	}
	return 0
}

// Acquisition is an attempt to get what deferred ops in a directory need: all its entries, W, and its next cookie.
type Acquisition struct {
	Dir   fabric.Ino
	Pages int // the most that may be listed
	began fabric.Instant
	run   *createRun
}

// NoteCreate counts a create. If the create continues a run, it returns an Acquisition, which EndAcquisition must follow. Of
// several concurrent callers one gets it, and the others wait for its end.
func (c *Cache) NoteCreate(ctx context.Context, op *namespace.Make) (*Acquisition, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteReplacementLocked(names.Name{Dir: op.Dir, Name: op.Name})
	if c.changes.Owns(op.Dir) {
		return nil, nil
	}
	d := &c.notesOf(c.table.Ensure(op.Dir).Ino).creates
	now := c.env.Now()
	run := now < d.activeUntil && now >= d.contention.Until || c.changes.OwnsForRemoval(op.Dir)
	crowded := d.noteVersion(c.sess.state.NewestVersion(op.Dir)) && !c.table.IsExclusive(op.Dir)
	if d.activeUntil = now.Add(c.cfg.Idle); !run {
		d.creates, d.pagesTried = 0, 0
		return nil, nil
	}
	if d.creates++; crowded && d.creates < createsWorthATurn {
		return nil, nil
	}
	pages := d.pageBudget()
	if known := c.table.KnownDir(op.Dir); pages == 0 && (known == nil || !known.IsComplete()) {
		return nil, nil
	}
	c.awaitInflightLocked(ctx, op) // a command that finishes during the listing would invalidate it
	if d.acquiring {
		return nil, c.mu.Await(ctx, c.env, func() bool { return !d.acquiring })
	}
	d.acquiring = true
	return &Acquisition{Dir: op.Dir, Pages: pages, began: c.env.Now(), run: d}, nil
}

// Listed records that the directory of an acquisition is completely cached, and reports whether W is still missing.
func (c *Cache) Listed(dir *fabric.Attr) (missingW bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changes.RefillNumbers()
	c.table.NoteDeferring(dir)
	return !c.table.IsExclusive(dir.Ino)
}

// cookiesPerCommand keeps the result within namespace.MaxResult.
const cookiesPerCommand = 32

// MissingCookies returns the request for the next cookie of an acquired directory, and for those of others that a run of removals
// has taken. It has no ops if the cookie is known, which can be checked only now: others could add names until W arrived. It fails
// with Unavailable if W or the entries are gone again.
func (c *Cache) MissingCookies(a *Acquisition) (req names.CookieRequest, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteUseLocked(a.Dir, c.env.Now())
	c.ops.Wake() // so that W is released when it is idle
	d := c.table.KnownDir(a.Dir)
	if d == nil || !c.table.IsExclusive(a.Dir) {
		return req, fabric.Unavailable
	}
	if d.HasNextCookie() {
		return req, nil
	}
	inos := []fabric.Ino{a.Dir}
	for ino := range c.delegated {
		if d := c.table.KnownDir(ino); ino != a.Dir && d != nil && !d.HasNextCookie() && c.table.IsExclusive(ino) {
			inos = append(inos, ino)
		}
	}
	slices.Sort(inos[1:])
	return c.table.RequestCookies(inos[:min(len(inos), cookiesPerCommand)]), nil
}

// StoreCookies takes the results of a request, if any, and starts the minimum hold time of the acquired directory.
func (c *Cache) StoreCookies(a *Acquisition, req *names.CookieRequest, res []namespace.OpResult) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table.StoreCookies(req, res)
	c.notesOf(c.table.Ensure(a.Dir).Ino).minHold.begin(a.began, c.env.Now(), c.cfg.Quantum)
	c.noteUseLocked(a.Dir, c.env.Now())
}

// EndAcquisition records the outcome of an acquisition. Unavailable and Precondition mean that other nodes are in the way.
func (c *Cache) EndAcquisition(a *Acquisition, code fabric.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := a.run
	now := c.env.Now()
	d.acquiring = false
	c.mu.Broadcast()
	switch code {
	case fabric.OK, fabric.Canceled:
	case fabric.TooBig:
		d.pagesTried = max(d.pagesTried, a.Pages)
		d.activeUntil = now.Add(c.cfg.Idle) // time spent listing does not end the run
	case fabric.Unavailable, fabric.Precondition:
		if now >= d.contention.Until { // otherwise a recall has just begun the pause
			d.contention.NoteRecall(now, c.cfg.Shared)
		}
	default:
		d.contention.Until = now.Add(c.cfg.Shared)
	}
}

// MarkIfNew tries to get a dirty marker for a directory that the node owns and that was empty at first.
func (c *Cache) MarkIfNew(ctx context.Context, dir fabric.Ino, hold time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.table.KnownDir(dir); d.StartedEmpty() && c.changes.Owns(dir) {
		return c.awaitMarkerLocked(ctx, dir, hold)
	}
	return nil
}

// NoteCreateAtHub counts a create that could not be deferred. If it returns true, the caller should list the directory's first
// page, and call TooLargeForCreates if there are more.
func (c *Cache) NoteCreateAtHub(dir fabric.Ino) (list bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	run := &c.notesOf(c.table.Ensure(dir).Ino).creates
	now := c.env.Now()
	if d := c.table.Dir(dir); d == nil || d.IsComplete() {
		return false
	}
	if now >= run.lastAtHub.Add(c.cfg.Idle) {
		run.atHub = 0
	}
	run.atHub++
	run.lastAtHub = now
	// A listing fails if the next create overtakes it, so it is tried again, ever more rarely.
	return run.atHub >= 2 && run.atHub&(run.atHub-1) == 0 && !run.tooLarge
}

// TooLargeForCreates stops the listings of NoteCreateAtHub.
func (c *Cache) TooLargeForCreates(dir fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notesOf(c.table.Ensure(dir).Ino).creates.tooLarge = true
}

// noteUseLocked restarts the idle time of W on a directory, and of any inode's dirty marker.
func (c *Cache) noteUseLocked(ino fabric.Ino, now fabric.Instant) {
	if n := c.table.Known(ino); n != nil && n.State().Type == fabric.TypeDir {
		c.delegated[ino] = now
	}
	c.markers.NoteUse(ino, now)
}

// idleCheckEvery is how often the node looks for idle directory rights, dirty markers and reservations.
const idleCheckEvery = 250 * time.Millisecond

// releaseIdleLocked clears dirty markers and gives up W on directories where everything is published and nothing has
// happened for Config.Idle. The entries stay cached under D. It returns the grants to release at the hub.
func (c *Cache) releaseIdleLocked(ss *Session) (back []rights.Grant) {
	now := c.env.Now()
	if now.Sub(ss.lastIdleCheck) < idleCheckEvery/2 {
		return nil
	}
	ss.lastIdleCheck = now
	c.files.ClearIdleMarkers(ss.state, c.cfg.Idle)
	for ino, used := range c.delegated {
		if now.Sub(used) < c.cfg.Idle || c.changes.NeedsW(ino) {
			continue
		}
		delete(c.delegated, ino)
		if right, seq := ss.state.Rights.Right(ino); right&rights.W != 0 && !ss.state.Rights.Recalled(ino) {
			c.stepLocked(ss, rights.Downgraded{Ino: ino})
			back = append(back, rights.Grant{Ino: ino, Right: rights.W, Seq: seq, Epoch: ss.state.Rights.Epoch(), Term: ss.state.Rights.Term()})
		}
	}
	c.evictLocked(c.unusedAheadLocked())
	slices.SortFunc(back, func(a, b rights.Grant) int { return cmp.Compare(a.Ino, b.Ino) })
	return back
}
