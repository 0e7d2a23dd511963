package guess

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/contention"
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

const (
	// createsWorthATurn is how many deferred creates clearly save more round trips than it takes to get W and give it back.
	createsWorthATurn = 32
	// crowd is how many changes of a directory between two creates suggest that many nodes are writing there, as in a checkpoint.
	// All of them would wait for one node's turn.
	crowd = 4

	// Deferring needs a complete listing. A run may list ListPages pages, or one page for every createsPerPage creates.
	ListPages      = 4
	createsPerPage = 16
)

// endTurn records a recall of W. The pause grows only while W does not pay.
func (r *createRun) endTurn(now fabric.Instant, longest time.Duration) {
	if r.deferred >= createsWorthATurn {
		r.contention = contention.Pause{}
	}
	r.activeUntil = 0
	r.deferred = 0
	r.contention.NoteRecall(now, longest)
}

// pageBudget returns how many pages the run may list. After a listing that was too short, it returns 0 until the budget
// has doubled.
func (r *createRun) pageBudget() int {
	if n := max(ListPages, r.creates/createsPerPage); n >= 2*r.pagesTried {
		return n
	}
	return 0
}

// NoteCreate counts a create in a cached directory that the node does not own. iver is the directory's newest version. If the
// create continues a run, the directory is worth acquiring, with a listing of up to so many pages.
func (g *Runs) NoteCreate(dir fabric.Ino, iver uint64) (pages int, acquire bool) {
	run, now := &g.edit(dir).creates, g.now()
	isActive := now < run.activeUntil && now >= run.contention.Until
	isCrowded := run.iver != 0 && iver > run.iver+crowd && !g.names.IsExclusive(dir)
	run.iver = iver
	run.activeUntil = now.Add(g.cfg.Idle)
	if !isActive && !g.owned.OwnsForRemoval(dir) {
		run.creates = 0
		run.pagesTried = 0
		return 0, false
	}
	run.creates++
	if isCrowded && run.creates < createsWorthATurn {
		return 0, false
	}
	pages = run.pageBudget()
	return pages, pages > 0 || g.names.KnownDir(dir).IsComplete()
}

// IsAcquiring reports whether an Acquisition of a directory is in progress.
func (g *Runs) IsAcquiring(dir fabric.Ino) bool { return g.read(dir).creates.acquiring }

// Acquisition is an attempt to get what deferred ops in a directory need: all its entries, W, and its next cookie.
type Acquisition struct {
	Dir   fabric.Ino
	Pages int // the most that may be listed

	began fabric.Instant
	notes *notes
}

// BeginAcquisition starts what NoteCreate has advised. EndAcquisition must follow.
func (g *Runs) BeginAcquisition(dir fabric.Ino, pages int) Acquisition {
	a := Acquisition{Dir: dir, Pages: pages, began: g.now(), notes: g.edit(dir)}
	a.notes.creates.acquiring = true
	return a
}

// cookiesPerCommand keeps the result within namespace.MaxResult.
const cookiesPerCommand = 32

// WantCookies returns a directory, and others that a run of removals has taken without their next cookies.
func (g *Runs) WantCookies(dir fabric.Ino) []fabric.Ino {
	dirs := []fabric.Ino{dir}
	for ino := range g.lastUse {
		d := g.names.KnownDir(ino)
		lacksCookie := d != nil && !d.HasNextCookie()
		if ino != dir && lacksCookie && g.names.IsExclusive(ino) {
			dirs = append(dirs, ino)
		}
	}
	slices.Sort(dirs[1:])
	return dirs[:min(len(dirs), cookiesPerCommand)]
}

// NoteAcquired starts the minimum hold time of a directory that is ready for deferred ops.
func (g *Runs) NoteAcquired(a *Acquisition) { a.notes.hold.begin(a.began, g.now(), g.cfg.Quantum) }

// EndAcquisition records the outcome of an acquisition. Unavailable and Precondition mean that other nodes are in the way.
func (g *Runs) EndAcquisition(a *Acquisition, code fabric.Code) {
	run, now := &a.notes.creates, g.now()
	run.acquiring = false
	switch code {
	case fabric.OK, fabric.Canceled:
	case fabric.TooBig:
		run.pagesTried = max(run.pagesTried, a.Pages)
		run.activeUntil = now.Add(g.cfg.Idle) // time spent listing does not end the run
	case fabric.Unavailable, fabric.Precondition:
		if now >= run.contention.Until { // otherwise a recall has just begun the pause
			run.contention.NoteRecall(now, g.cfg.Shared)
		}
	default:
		run.contention.Until = now.Add(g.cfg.Shared)
	}
}

// NoteCreateAtHub counts a create that could not be deferred. If it returns true, the directory's first page is worth listing.
func (g *Runs) NoteCreateAtHub(dir fabric.Ino) (list bool) {
	if d := g.names.Dir(dir); d == nil || d.IsComplete() {
		return false
	}
	run, now := &g.edit(dir).creates, g.now()
	if now >= run.lastAtHub.Add(g.cfg.Idle) {
		run.atHub = 0
	}
	run.atHub++
	run.lastAtHub = now
	// A listing fails if the next create overtakes it, so it is tried again, ever more rarely.
	return run.atHub >= 2 && isPowerOfTwo(run.atHub) && !run.tooLarge
}

// NoteTooLarge stops the listings of NoteCreateAtHub.
func (g *Runs) NoteTooLarge(dir fabric.Ino) {
	if n := g.notes[dir]; n != nil {
		n.creates.tooLarge = true
	}
}

func isPowerOfTwo(n int) bool { return n&(n-1) == 0 }

// closesOfASave is how many files a node may close for one save. More suggest a bulk load, which must not wait for each file.
const closesOfASave = 8

// NoteBusyClose counts the close of a new file while another node writes nearby, and reports whether it is part of a long run.
func (g *Runs) NoteBusyClose() (inRun bool) {
	return g.busyCloses.add(g.now(), g.cfg.Idle, 1) > closesOfASave
}
