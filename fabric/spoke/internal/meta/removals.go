package meta

import (
	"cmp"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// removalRun takes W on the files that a program is about to remove, so that the removals can be deferred. See "Runs of
// removals" in docs/design/coherence.md.
type removalRun struct {
	deferred    streak                    // removals that W taken ahead has served
	ahead       map[fabric.Ino]fabric.Ino // files whose W was taken ahead, and their directories
	acquiring   bool
	pausedUntil fabric.Instant // after a request that has not helped

	last       names.Name // of the latest removal
	replacedIn fabric.Ino // the directory in which a removed name was last created again
}

const (
	removalsToRun  = 3  // in one directory; that of a subdirectory counts twice
	removalsToList = 16 // in a directory that is not completely cached
	firstAhead     = 8  // files; each deferred removal adds four
)

// removedByLocked returns the entry whose file op removes. A rename counts if it puts a new file in the place of an older one, as
// rsync does. A program that saves one file again and again makes no run, since it will not touch the neighbours.
func (c *Cache) removedByLocked(op namespace.Op) (at names.Name, ok bool) {
	switch o := op.(type) {
	case *namespace.Remove:
		return names.Name{Dir: o.Dir, Name: o.Name}, true
	case *namespace.Rename:
		at = names.Name{Dir: o.To, Name: o.Name}
		old := c.table.Known(c.table.KnownDir(o.To).At(o.Name).Ino)
		return at, o.Mode == fabric.RenameReplace && at != c.removals.last && c.worthTakingLocked(old) && !old.IsPrivate() &&
			c.changes.OwnsFile(c.table.KnownDir(o.From).At(o.Old).Ino)
	}
	return at, false
}

// Removal is a removal that continues a run. The caller lists Pages pages of its directory unless that is 0, asks the hub for the
// rights of WantsAhead, and calls EndRemoval. The removal itself meets any error again, at the hub.
type Removal struct {
	Dir   fabric.Ino
	Pages int
	op    namespace.Op
	name  string
	taken []fabric.Ino
}

// NoteRemoval counts an op if it removes a file. It returns nil unless the node should take W ahead.
func (c *Cache) NoteRemoval(op namespace.Op, who *fabric.Cred) *Removal {
	c.mu.Lock()
	defer c.mu.Unlock()
	run := &c.removals
	at, ok := c.removedByLocked(op)
	if !ok {
		return nil
	}
	dir := c.table.Known(at.Dir)
	if dir == nil || !dir.IsValid() || who.May(&dir.State().Attr, fabric.PermWrite) == 0 {
		return nil
	}
	run.last = at
	if _, ok := op.(*namespace.Rename); ok {
		c.noteReplacementLocked(at)
	}
	length := c.countRemovalLocked(dir, at.Name)
	paused := c.env.Now() < max(run.pausedUntil, c.notesOf(dir.Ino).creates.contention.Until)
	if c.changes.IsDeferrable(op) || length < removalsToRun || run.acquiring || paused {
		return nil
	}
	run.acquiring = true
	r := &Removal{Dir: at.Dir, op: op, name: at.Name}
	if length >= removalsToList && length&(length-1) == 0 { // ever more rarely, since the directory may be too large
		r.Pages = length / 2
	}
	return r
}

// WantsAhead returns the rights to ask for on a removal's directory, its target and the target's neighbours.
func (c *Cache) WantsAhead(r *Removal) []rights.Want {
	c.mu.Lock()
	d := c.table.Dir(r.Dir)
	if d == nil || !d.IsComplete() || !c.worthTakingLocked(c.table.Known(d.At(r.name).Ino)) {
		c.mu.Unlock()
		return nil
	}
	target := d.At(r.name)
	served := c.removals.deferred.at(c.env.Now())
	q := neighbourSearch{c: c, limit: firstAhead + 4*served, deep: served > 0 || c.table.KnownDir(target.Ino) != nil}
	q.wanted = func(ino fabric.Ino, n *names.Inode) bool {
		return n == nil || n.Opens == 0 && c.worthTakingLocked(n) && !c.changes.OwnsForRemoval(ino)
	}
	c.changes.RefillNumbers()
	parent, dirCookie := c.table.LastPlace(r.Dir)
	siblingsGo := parent != r.Dir && c.removalsInLocked(parent) >= removalsToRun
	c.mu.Unlock()
	q.after(r.Dir, target.Cookie)
	if siblingsGo {
		q.after(parent, dirCookie)
	}
	r.taken = append(q.found, r.Dir, target.Ino)
	return wantsOf(rights.R|rights.Sole, r.taken)
}

// EndRemoval records what WantsAhead has brought.
func (c *Cache) EndRemoval(r *Removal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removals.acquiring = false
	if r.taken == nil {
		return
	}
	for _, ino := range r.taken {
		if n := c.table.Known(ino); n != nil && n.State().Type != fabric.TypeDir {
			c.removals.ahead[ino] = cmp.Or(n.LastName().Dir, r.Dir)
		}
		c.noteUseLocked(ino, c.env.Now())
	}
	c.ops.Wake() // so that W is released when it is idle
	if !c.changes.IsDeferrable(r.op) {
		c.removals.pausedUntil = c.env.Now().Add(c.cfg.Idle)
	}
}

// countRemovalLocked returns the length of the run of removals in a directory and its parent.
func (c *Cache) countRemovalLocked(dir *names.Inode, name string) int {
	now := c.env.Now()
	weight := 1
	if c.table.KnownDir(c.table.KnownDir(dir.Ino).At(name).Ino) != nil {
		weight = 2
	}
	length := c.notesOf(dir.Ino).removals.add(now, c.cfg.Idle, weight)
	if dir.State().Parent != dir.Ino {
		length += c.removalsInLocked(dir.State().Parent)
	}
	return length
}

// noteReplacementLocked notices a program that replaces files, as git checkout and rsync do. Each directory in which it does so
// counts as removed, so that the run spreads to that directory's siblings.
func (c *Cache) noteReplacementLocked(at names.Name) {
	run := &c.removals
	if run.last != at || run.replacedIn == at.Dir {
		return
	}
	run.replacedIn = at.Dir
	if parent := c.table.Known(c.table.LastDir(at.Dir)); parent != nil && parent.Ino != at.Dir {
		c.notesOf(parent.Ino).removals.add(c.env.Now(), c.cfg.Idle, 2)
	}
}

func (c *Cache) removalsInLocked(dir fabric.Ino) int {
	if n := c.table.Known(dir); n != nil {
		return c.notesOf(n.Ino).removals.at(c.env.Now())
	}
	return 0
}

// worthTakingLocked reports whether W would let the node defer the removal of an inode, and nobody has recalled it lately.
func (c *Cache) worthTakingLocked(n *names.Inode) bool {
	if n == nil || !n.IsValid() || c.env.Now() < c.notesOf(n.Ino).creates.contention.Until {
		return false
	}
	if n.State().Type == fabric.TypeDir {
		d := c.table.KnownDir(n.Ino)
		return d != nil && d.IsComplete()
	}
	return n.IsPrivate() || c.changes.IsRemovable(n)
}

// noteRemoved counts a deferred removal.
func (r *removalRun) noteRemoved(ino fabric.Ino, now fabric.Instant, cfg *Config) {
	if _, ok := r.ahead[ino]; ok {
		delete(r.ahead, ino)
		r.deferred.add(now, cfg.Idle, 1)
	}
}

// unusedAheadLocked returns the files whose W was taken for a run that has ended, and stops tracking them.
func (c *Cache) unusedAheadLocked() (unused []fabric.Ino) {
	for _, ino := range slices.Sorted(maps.Keys(c.removals.ahead)) {
		if _, running := c.delegated[c.removals.ahead[ino]]; running {
			continue
		}
		delete(c.removals.ahead, ino)
		if n := c.table.Known(ino); n != nil && c.table.IsExclusive(ino) && n.IsIdle() && !c.changes.NeedsW(ino) {
			unused = append(unused, ino)
		}
	}
	return unused
}
