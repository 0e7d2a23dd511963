package guess

import (
	"cmp"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// removalRun takes W on the files that a program is about to remove, so that the removals can be deferred. See "Runs of
// removals" in docs/internals/coherence.md.
type removalRun struct {
	served      streak                    // removals that W taken ahead has served
	ahead       map[fabric.Ino]fabric.Ino // files whose W was taken ahead, and their directories
	acquiring   bool
	pausedUntil fabric.Instant // after a request that has not helped

	last       names.Name // of the latest removal
	replacedIn fabric.Ino // the directory in which a removed name was last created again
}

const (
	removalsToRun  = 3  // in one directory
	dirWeight      = 2  // the removal of a subdirectory counts as so many
	removalsToList = 16 // in a directory that is not completely cached
	firstAhead     = 8  // files; each deferred removal adds four
)

// Removal is a removal that continues a run. The node lists Pages pages of its directory unless that is 0, asks the hub for the
// rights of WantsAhead, and calls EndRemoval.
type Removal struct {
	Dir   fabric.Ino
	Pages int
	Taken []fabric.Ino // what WantsAhead has asked for

	op   namespace.Op
	name string
}

// NoteRemoval counts an op if it removes a file. It returns nil unless the node should take W ahead.
func (g *Runs) NoteRemoval(op namespace.Op, who *fabric.Cred) *Removal {
	at, ok := g.removedBy(op)
	if !ok {
		return nil
	}
	dir := g.names.Known(at.Dir)
	if !dir.IsValid() || who.May(&dir.State().Attr, fabric.PermWrite) == 0 {
		return nil
	}
	run := &g.removals
	run.last = at
	if _, ok := op.(*namespace.Rename); ok {
		g.NoteNewName(at)
	}
	length := g.countRemoval(dir, at.Name)
	paused := g.now() < run.pausedUntil || g.isContended(at.Dir)
	if length < removalsToRun || run.acquiring || paused || g.owned.IsDeferrable(op) {
		return nil
	}
	run.acquiring = true
	r := &Removal{Dir: at.Dir, op: op, name: at.Name}
	if length >= removalsToList && isPowerOfTwo(length) { // ever more rarely, since the directory may be too large
		r.Pages = length / 2
	}
	return r
}

// removedBy returns the entry whose file op removes. A rename counts if it puts a new file in the place of an older one, as
// rsync does. A program that saves one file again and again makes no run, since it will not touch the neighbours.
func (g *Runs) removedBy(op namespace.Op) (at names.Name, ok bool) {
	switch o := op.(type) {
	case *namespace.Remove:
		return names.Name{Dir: o.Dir, Name: o.Name}, true
	case *namespace.Rename:
		at = names.Name{Dir: o.To, Name: o.Name}
		if o.Mode != fabric.RenameReplace || at == g.removals.last {
			return at, false
		}
		old := g.names.Known(g.inoAt(o.To, o.Name))
		replacesOlder := g.isWorthTaking(old) && !old.IsPrivate()
		return at, replacesOlder && g.owned.OwnsFile(g.inoAt(o.From, o.Old))
	}
	return at, false
}

func (g *Runs) inoAt(dir fabric.Ino, name string) fabric.Ino {
	return g.names.KnownDir(dir).At(name).Ino
}

// countRemoval returns the length of the run of removals in a directory and its parent.
func (g *Runs) countRemoval(dir *names.Inode, name string) int {
	weight := 1
	if g.names.KnownDir(g.inoAt(dir.Ino, name)) != nil {
		weight = dirWeight
	}
	length := g.edit(dir.Ino).removals.add(g.now(), g.cfg.Idle, weight)
	if parent := dir.State().Parent; parent != dir.Ino {
		length += g.removalsIn(parent)
	}
	return length
}

func (g *Runs) removalsIn(dir fabric.Ino) int { return g.read(dir).removals.at(g.now()) }

// NoteNewName notices a program that replaces files, as git checkout and rsync do. Each directory in which it does so counts as
// removed, so that the run spreads to that directory's siblings.
func (g *Runs) NoteNewName(at names.Name) {
	run := &g.removals
	if run.last != at || run.replacedIn == at.Dir {
		return
	}
	run.replacedIn = at.Dir
	if parent := g.names.LastDir(at.Dir); parent != at.Dir && g.names.Known(parent) != nil {
		g.edit(parent).removals.add(g.now(), g.cfg.Idle, dirWeight)
	}
}

// WantsAhead returns the rights to ask for on a removal's directory, its target and the target's neighbours.
func (g *Runs) WantsAhead(r *Removal) []rights.Want {
	d := g.names.Dir(r.Dir)
	target := d.At(r.name)
	if !d.IsComplete() || !g.isWorthTaking(g.names.Known(target.Ino)) {
		return nil
	}
	served := g.removals.served.at(g.now())
	search := neighbourSearch{runs: g, limit: firstAhead + 4*served, take: g.isWantedAhead}
	search.deep = served > 0 || g.names.KnownDir(target.Ino) != nil
	parent, dirCookie := g.names.LastPlace(r.Dir)
	siblingsGo := parent != r.Dir && g.removalsIn(parent) >= removalsToRun
	search.after(r.Dir, target.Cookie)
	if siblingsGo {
		search.after(parent, dirCookie)
	}
	r.Taken = append(search.found, r.Dir, target.Ino)
	return wantsOf(rights.R|rights.Sole, r.Taken)
}

func (g *Runs) isWantedAhead(ino fabric.Ino) bool {
	n := g.names.Known(ino)
	if n == nil {
		return true
	}
	return n.Opens == 0 && g.isWorthTaking(n) && !g.owned.OwnsForRemoval(ino)
}

// isWorthTaking reports whether W would let the node defer the removal of an inode, and nobody has recalled it lately. n may be nil.
func (g *Runs) isWorthTaking(n *names.Inode) bool {
	if !n.IsValid() || g.isContended(n.Ino) {
		return false
	}
	if n.IsDir() {
		return g.names.KnownDir(n.Ino).IsComplete()
	}
	return n.IsPrivate() || g.owned.IsRemovable(n)
}

func (g *Runs) isContended(ino fabric.Ino) bool {
	return g.now() < g.read(ino).creates.contention.Until
}

// EndRemoval records what WantsAhead has brought.
func (g *Runs) EndRemoval(r *Removal) {
	g.removals.acquiring = false
	if r.Taken == nil {
		return
	}
	for _, ino := range r.Taken {
		if n := g.names.Known(ino); n != nil && !n.IsDir() {
			g.removals.ahead[ino] = cmp.Or(n.LastName().Dir, r.Dir)
		}
	}
	if !g.owned.IsDeferrable(r.op) {
		g.removals.pausedUntil = g.now().Add(g.cfg.Idle)
	}
}
