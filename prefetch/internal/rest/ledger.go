package rest

import (
	"cmp"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

const (
	// The ledger starts again once it knows maxKnown files and directories, or is maxAge old, since listings go stale.
	maxKnown = 1 << 18
	maxAge   = 10 * time.Minute

	maxListings = 64 // in progress
	// reviewEvery bounds how often the sizes of trees are added up.
	reviewEvery = 25 * time.Millisecond
)

// scope is the files of one kind in a directory, or in its whole tree.
type scope struct {
	dir  *dir
	kind prefetch.Kind
	tree bool
}

// place is what has happened in a scope.
type place struct {
	scope
	waits   Tally
	through *dir  // of a tree: the subdirectory that had the latest wait, or dir itself
	spread  bool  // waits have come through several of those
	least   int64 // what its rest is known to cost at least
	bet     *bet  // nil until the waits have paid for it
	due     bool  // it is among the ledger's due places
}

// bet is the files that the waits in one place have paid for.
type bet struct {
	waits *Tally  // of the place or the file, which goes on counting
	cost  int64   // in bytes, when the bet was made
	files []*file // that are left, in the order of fetching
}

// Ledger counts the waits in files, directories and trees, and returns the files that they pay for. The zero value is ready.
//
// A place is in due exactly if its own due is set, and then it has no bet. Only listing outlasts a new start, since the results
// of those requests will still arrive.
type Ledger struct {
	began           fabric.Instant // when the ledger last started again
	waited, fetched fabric.Instant // when a reader last waited, and when a bet last made progress
	files           map[fabric.Ino]*file
	dirs            map[fabric.Ino]*dir
	places          map[scope]*place
	owners          map[uint32]bool // of the private directories that readers have entered

	due      []*place            // that have had a wait or lack a listing
	reviewed fabric.Instant      // when those were last reviewed
	unlisted []*dir              // whose listings that review lacked
	listing  map[fabric.Ino]bool // in progress

	bets      []*bet // the last is served first
	earlyCost int64  // of the bets that were made while their waits were early
}

// Waited takes a wait for the file of an access, and returns it as it counts for anything larger than the file.
func (l *Ledger) Waited(a *prefetch.Access, w Wait, terms Terms) Wait {
	f := l.fileOf(a, w.End)
	if a.Size <= extent.WholeFile {
		again := f.waits.count > 0 && !f.waits.paused(w.End)
		f.waits.Add(w)
		w.Minor = again
	} else {
		// A reader that takes one piece of each large file would gain nothing from the rest.
		w.Minor = !f.addWait(w, terms)
	}
	if a.Parent != 0 {
		l.charge(l.link(a), a.Kind, w)
	}
	l.serveFirst(f.bet)
	return w
}

// WaitedInFile takes a wait that counts only for its large file.
func (l *Ledger) WaitedInFile(a *prefetch.Access, w Wait, terms Terms) {
	f := l.fileOf(a, w.End)
	f.addWait(w, terms)
	l.serveFirst(f.bet)
}

// WaitsBeside returns the waits so far for the files of an access's kind in its directory.
func (l *Ledger) WaitsBeside(a *prefetch.Access) Tally {
	if p := l.places[scope{l.dirs[a.Parent], a.Kind, false}]; p != nil {
		return p.waits
	}
	return Tally{}
}

func (l *Ledger) fileOf(a *prefetch.Access, now fabric.Instant) *file {
	l.renew(now)
	return l.file(walk.File{Ino: a.Ino, Size: a.Size, Kind: a.Kind})
}

// addWait takes a wait for a large file, and bets on the file if its waits pay for that. It reports whether they are enough to
// show that the reader stays in the file.
func (f *file) addWait(w Wait, terms Terms) (stays bool) {
	f.waits.Add(w)
	if f.bet == nil && f.waits.Pays(1, f.Size, terms) {
		f.bet = &bet{waits: &f.waits, cost: f.Size, files: []*file{f}}
	}
	return f.bet != nil || f.waits.count >= minWaits
}

// renew forgets everything after a pause, or when the ledger is too old or too large.
func (l *Ledger) renew(now fabric.Instant) {
	stale := now.Sub(l.began) > maxAge && now.Sub(l.fetched) > maxPause
	outdated := l.idle(now) || stale
	if l.files == nil || outdated || l.known() > maxKnown {
		*l = Ledger{
			began: now, listing: l.listing,
			files: map[fabric.Ino]*file{}, dirs: map[fabric.Ino]*dir{}, places: map[scope]*place{}, owners: map[uint32]bool{},
		}
	}
	if l.listing == nil {
		l.listing = map[fabric.Ino]bool{}
	}
	l.waited = now
}

func (l *Ledger) idle(now fabric.Instant) bool { return now.Sub(max(l.waited, l.fetched)) > maxPause }

func (l *Ledger) known() int { return len(l.files) + len(l.dirs) + len(l.places) }

// charge adds a wait to its directory and to all trees above it. A tree is a candidate only if the waits are spread in it, or
// else the waits in one directory would pay for its neighbours.
func (l *Ledger) charge(d *dir, kind prefetch.Kind, w Wait) {
	var paid []*bet
	own := l.add(scope{d, kind, false}, w)
	if own.waits.count >= minWaits {
		l.makeDue(own)
	}
	paid = append(paid, own.bet)
	// Renames can leave a cycle among the parents that were seen.
	for through, depth := d, 0; d != nil && depth < fabric.MaxDepth; depth++ {
		d.entered = true
		l.noteOwner(d)
		tree := l.add(scope{d, kind, true}, w)
		tree.spread = tree.spread || tree.through != nil && tree.through != through
		tree.through = through
		if tree.spread && tree.waits.count >= minTreeWaits {
			l.makeDue(tree)
		}
		paid = append(paid, tree.bet)
		through, d = d, d.parent
	}
	for _, b := range slices.Backward(paid) {
		l.serveFirst(b)
	}
}

func (l *Ledger) add(s scope, w Wait) *place {
	p := l.places[s]
	if p == nil || p.waits.paused(w.End) {
		p = &place{scope: s}
		l.places[s] = p
	}
	p.waits.Add(w)
	return p
}

func (l *Ledger) makeDue(p *place) {
	if !p.due && p.bet == nil {
		p.due = true
		l.due = append(l.due, p)
	}
}

// serveFirst moves a bet ahead of all others, since its reader is waiting. b may be nil.
func (l *Ledger) serveFirst(b *bet) {
	if b == nil {
		return
	}
	b.dropOffered()
	if !b.over() {
		l.bets = append(slices.DeleteFunc(l.bets, func(other *bet) bool { return other == b }), b)
	}
}

// Review makes the bets that the waits pay for by now, and finds the directories that have to be listed to tell.
func (l *Ledger) Review(now fabric.Instant, terms Terms) {
	if len(l.due) == 0 || now.Sub(l.reviewed) < reviewEvery {
		return
	}
	l.reviewed = now
	l.unlisted = l.unlisted[:0]
	// The smallest place is listed first, because its bet can begin soonest.
	slices.SortStableFunc(l.due, func(a, b *place) int { return cmp.Compare(a.least, b.least) })
	for _, p := range l.due {
		if p.waits.paused(now) {
			p.due = false
		} else {
			p.due = l.review(p, terms)
		}
	}
	l.due = slices.DeleteFunc(l.due, func(p *place) bool { return !p.due })
}

// review bets on a place if its waits pay for that. It reports whether it needs further listings to tell.
func (l *Ledger) review(p *place, terms Terms) (needsListings bool) {
	allowance := p.waits.allowance(terms)
	if p.waits.early() {
		allowance = min(allowance, maxEarlyBytes-l.earlyCost)
	}
	if p.least > allowance {
		return false
	}
	s := surveyOf(p, l.owners, allowance)
	p.least = s.cost
	switch {
	case s.cost > allowance:
		return false
	case len(s.unlisted) > 0:
		l.unlisted = append(l.unlisted, s.unlisted...)
		return true
	}
	if p.waits.early() {
		l.earlyCost += s.cost
	}
	// Each small file saves a wait for few bytes, so they come first.
	p.bet = &bet{waits: &p.waits, cost: s.cost, files: append(s.small, s.large...)}
	l.serveFirst(p.bet)
	return false
}

// estimateMargin is how many times its allowance a bet may cost before it is passed over. The first bets are made before the link
// has been measured, so Next checks them again, and the margin is for the usual noise of that estimate.
const estimateMargin = 2

// Next returns the next file to fetch.
func (l *Ledger) Next(terms Terms) (walk.File, bool) {
	for _, b := range l.bets {
		b.dropOffered()
	}
	l.bets = slices.DeleteFunc(l.bets, (*bet).over)
	for _, b := range slices.Backward(l.bets) {
		if b.cost <= estimateMargin*b.waits.allowance(terms) {
			return b.files[0].File, true
		}
	}
	return walk.File{}, false
}

// dropOffered drops the first files of a bet if they have been offered, which another bet may have done.
func (b *bet) dropOffered() {
	for len(b.files) > 0 && b.files[0].offered {
		b.files = b.files[1:]
	}
}

func (b *bet) over() bool { return len(b.files) == 0 }

// Offered takes a file that Next has returned, once all of it has been offered.
func (l *Ledger) Offered(ino fabric.Ino) { l.files[ino].offered = true }

// Fetched notes that a bet is making progress.
func (l *Ledger) Fetched(now fabric.Instant) { l.fetched = now }

// Expire gives up the bets if nothing has been waited for or fetched lately.
func (l *Ledger) Expire(now fabric.Instant) {
	if l.files != nil && l.idle(now) {
		*l = Ledger{listing: l.listing}
	}
}
