// Package guess watches what programs do, and guesses which rights and names are worth getting before they are needed, or worth
// keeping for a while.
//
// The invariant: no answer and no guarantee depends on a guess. The package changes nothing but its own notes, so a wrong guess
// costs only round trips. It does no I/O, and a Runs is not safe for concurrent use.
package guess

import (
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// Config has the fields of spoke.Config that concern guesses.
type Config struct {
	Inodes                int
	Quantum, Idle, Shared time.Duration
}

// Names is what Runs reads of names.Table.
type Names interface {
	Known(fabric.Ino) *names.Inode
	KnownDir(fabric.Ino) *names.Dir
	KnownEntries(dir fabric.Ino) *names.EntryList
	Dir(fabric.Ino) *names.Dir
	LastDir(fabric.Ino) fabric.Ino
	LastPlace(fabric.Ino) (dir fabric.Ino, cookie fabric.Cookie)
	Valid(fabric.Ino, rights.Right) bool
	IsExclusive(fabric.Ino) bool
}

// Ownership is what Runs reads of pending.Changes.
type Ownership interface {
	IsDeferrable(namespace.Op) bool
	OwnsFile(fabric.Ino) bool
	OwnsForRemoval(fabric.Ino) bool
	IsRemovable(*names.Inode) bool
	NeedsW(fabric.Ino) bool
}

// Deps are the surroundings of a Runs.
type Deps struct {
	Now   func() fabric.Instant
	Names Names
	Owned Ownership
	// Sort sorts a list. That can take seconds, so others may use the node meanwhile.
	Sort func(*names.EntryList)
}

// Runs follows the runs of similar calls in one namespace.
type Runs struct {
	cfg   Config
	now   func() fabric.Instant
	names Names
	owned Ownership
	sort  func(*names.EntryList)

	notes      map[fabric.Ino]*notes         // only of cached inodes
	lastUse    map[fabric.Ino]fabric.Instant // of W, for each directory that may be under it
	removals   removalRun
	scans      scanTracker
	busyCloses streak
}

// notes is what the node has seen of the use of one inode.
type notes struct {
	creates         createRun // only for a directory, except for the pause after a recall
	hold            minHold
	removals        streak
	scannedChildren streak // subdirectories that were listed for a scan
	noScanUntil     fabric.Instant
	tooLargeToScan  bool
}

// New returns a Runs that has seen nothing.
func New(cfg Config, d Deps) *Runs {
	return &Runs{
		cfg: cfg, now: d.Now, names: d.Names, owned: d.Owned, sort: d.Sort,
		notes: map[fabric.Ino]*notes{}, lastUse: map[fabric.Ino]fabric.Instant{}, removals: removalRun{ahead: map[fabric.Ino]fabric.Ino{}},
	}
}

// edit returns the notes on a cached inode, and begins them if there are none.
func (g *Runs) edit(ino fabric.Ino) *notes {
	if g.notes[ino] == nil {
		g.notes[ino] = &notes{}
	}
	return g.notes[ino]
}

// noNotes must never be changed.
var noNotes notes

// read returns the notes on an inode, which the caller must not change.
func (g *Runs) read(ino fabric.Ino) *notes {
	if n := g.notes[ino]; n != nil {
		return n
	}
	return &noNotes
}

// Forget drops the notes on an inode that has left the cache.
func (g *Runs) Forget(ino fabric.Ino) { delete(g.notes, ino) }

// NoteResult records an op that has been answered, by the hub or by the node itself. A new directory is usually filled next.
func (g *Runs) NoteResult(op namespace.Op, r *namespace.OpResult) {
	_, isCreate := op.(*namespace.Make)
	succeeded := r.Code == fabric.OK && !r.Again
	if isCreate && succeeded && r.Attr.Type == fabric.TypeDir {
		g.edit(r.Attr.Ino).creates.activeUntil = g.now().Add(g.cfg.Idle)
	}
}

// NoteDeferred is NoteResult for an op that has saved a round trip.
func (g *Runs) NoteDeferred(op namespace.Op, r *namespace.OpResult) {
	g.NoteResult(op, r)
	if create, ok := op.(*namespace.Make); ok {
		g.edit(create.Dir).creates.deferred++
	}
	if _, ok := g.removals.ahead[r.Lost.Ino]; ok {
		delete(g.removals.ahead, r.Lost.Ino)
		g.removals.served.add(g.now(), g.cfg.Idle, 1)
	}
}

// NoteRecall records that another node wants an inode. had are the rights that this node gives back.
func (g *Runs) NoteRecall(ino fabric.Ino, had rights.Right) {
	switch {
	case g.names.Known(ino) == nil:
	case had&rights.W != 0:
		g.edit(ino).creates.endTurn(g.now(), g.cfg.Shared)
	case g.notes[ino] != nil:
		g.notes[ino].creates.activeUntil = 0
	}
}

// NoteUse restarts the idle time of W on a directory. It ignores other inodes.
func (g *Runs) NoteUse(ino fabric.Ino) {
	if g.names.Known(ino).IsDir() {
		g.lastUse[ino] = g.now()
	}
}

// KeepsDirs reports whether TakeIdleDirs may return anything later.
func (g *Runs) KeepsDirs() bool { return len(g.lastUse) > 0 }

// TakeIdleDirs returns, in ascending order, the directories whose W is no longer worth keeping.
func (g *Runs) TakeIdleDirs() (idle []fabric.Ino) {
	now := g.now()
	for ino, used := range g.lastUse {
		if now.Sub(used) >= g.cfg.Idle && !g.owned.NeedsW(ino) {
			delete(g.lastUse, ino)
			idle = append(idle, ino)
		}
	}
	slices.Sort(idle)
	return idle
}

// TakeUnusedFiles returns, in ascending order, the files whose W was taken for a run of removals that has ended.
func (g *Runs) TakeUnusedFiles() (unused []fabric.Ino) {
	for _, ino := range slices.Sorted(maps.Keys(g.removals.ahead)) {
		if _, running := g.lastUse[g.removals.ahead[ino]]; running {
			continue
		}
		delete(g.removals.ahead, ino)
		n := g.names.Known(ino)
		isHeld := n != nil && g.names.IsExclusive(ino)
		if isHeld && n.IsIdle() && !g.owned.NeedsW(ino) {
			unused = append(unused, ino)
		}
	}
	return unused
}
