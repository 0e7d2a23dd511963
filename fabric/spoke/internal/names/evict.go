package names

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

const (
	// An inode with inline content or xattrs can be twenty times as large as one without, so a count does not bound the table.
	// payloadPerInode is how many such bytes the table may hold for each inode that it has room for.
	payloadPerInode = 1 << 10
	// minPayload keeps a tiny table from evicting an inode between its arrival and its use.
	minPayload = 4 << 20
	// evictionScan is how many inodes or directories one eviction looks at, however large the table is.
	evictionScan = 4096
)

// payload returns the bytes of an inode's parts that vary in size.
func payload(state *namespace.Inode) int {
	size := len(state.Content.Inline) + len(state.Target)
	for _, x := range state.Xattrs {
		size += len(x.Name) + len(x.Value)
	}
	return size
}

// Payload returns how many bytes of inline content, link targets and xattrs the inodes keep in memory.
func (t *Table) Payload() (total int) {
	for _, n := range t.inodes {
		size := payload(&n.state)
		if n.File != nil {
			size = max(size, len(n.File.Content().Base.Inline))
		}
		total += size
	}
	return total
}

// recount must follow each change of an inode's state that may change its payload.
func (t *Table) recount(n *Inode) {
	size := payload(&n.state)
	t.payload += size - n.payload
	n.payload = size
}

func (t *Table) overfull() bool {
	return len(t.inodes) > t.cfg.Inodes || t.payload > max(minPayload, t.cfg.Inodes*payloadPerInode)
}

// Victims looks at the least recently used inodes, and returns the older quarter of those that are idle and not busy. The others
// count as used, so that they do not fill the next scan.
func (t *Table) Victims(isBusy func(fabric.Ino) bool) []fabric.Ino {
	var idle []fabric.Ino
	next := t.byUse.oldest
	for range min(evictionScan, len(t.inodes)) {
		n := next
		next = n.newer
		if n.IsIdle() && !isBusy(n.Ino) {
			idle = append(idle, n.Ino)
		} else {
			t.byUse.moveToNewest(n)
		}
	}
	return idle[:len(idle)/4]
}

// Remove forgets a known inode and its entries.
func (t *Table) Remove(ino fabric.Ino) {
	n := t.inodes[ino]
	n.Invalidate() // a writer may still have the record
	t.byUse.remove(n)
	t.payload -= n.payload
	delete(t.inodes, ino)
	t.dropDir(ino)
}

// DropIfDeleted frees the content of a file that nobody at this node can read any more.
func (t *Table) DropIfDeleted(ino fabric.Ino) {
	n := t.inodes[ino]
	if n != nil && n.state.Nlink == 0 && n.IsIdle() {
		t.dropContent(n)
	}
}

// DropIfOutdated frees inline content that a recall has made useless. The other node has often removed the file.
func (t *Table) DropIfOutdated(n *Inode) {
	if !n.IsValid() && len(n.state.Content.Inline) > 0 && n.IsIdle() {
		t.dropContent(n)
	}
}

func (t *Table) dropContent(n *Inode) {
	n.validity = stateOutdated
	n.unchecked = false
	n.state = namespace.Inode{Attr: n.state.Attr, Partial: true}
	n.File = nil
	t.recount(n)
}

// touchDir records a use of d.
func (t *Table) touchDir(d *Dir) {
	t.uses++
	if d.use != nil {
		t.filledDirs.MoveToBack(d.use)
	}
}

// recountDir must follow each change of the size of a directory in t.dirs.
func (t *Table) recountDir(d *Dir) {
	t.entries += d.size() - d.counted
	d.counted = d.size()
	if d.use == nil && d.counted > 0 {
		d.use = t.filledDirs.PushBack(d)
	}
}

// dropDir forgets a directory's entries, if any are cached.
func (t *Table) dropDir(ino fabric.Ino) {
	if d := t.dirs[ino]; d != nil && d.use != nil {
		t.entries -= d.counted
		t.filledDirs.Remove(d.use)
	}
	delete(t.dirs, ino)
}

// dropAllDirs unlinks each directory, or one that is set aside would keep all the others in memory.
func (t *Table) dropAllDirs() {
	for ino := range t.dirs {
		t.dropDir(ino)
	}
}

// trimEntries is called after entries were cached. If there are too many in total, it drops those of the least recently
// used directories. It stops after evictionScan directories, and leaves the rest to the next call.
func (t *Table) trimEntries() {
	for i := 0; i < evictionScan && t.entries > max(t.cfg.Entries, 0); i++ {
		oldest := t.filledDirs.Front().Value.(*Dir).ino
		t.dropDir(oldest)
		if t.Valid(oldest, rights.D) {
			t.ensureDir(oldest) // we still hold D, so no new grant will recreate it
		}
	}
}

// useList has the cached inodes in the order of their last use.
type useList struct{ oldest, newest *Inode }

func (l *useList) push(n *Inode) {
	n.older = l.newest
	if l.newest == nil {
		l.oldest = n
	} else {
		l.newest.newer = n
	}
	l.newest = n
}

func (l *useList) remove(n *Inode) {
	if n.older == nil {
		l.oldest = n.newer
	} else {
		n.older.newer = n.newer
	}
	if n.newer == nil {
		l.newest = n.older
	} else {
		n.newer.older = n.older
	}
	n.older, n.newer = nil, nil
}

func (l *useList) moveToNewest(n *Inode) {
	if n.newer != nil {
		l.remove(n)
		l.push(n)
	}
}
