package meta

import (
	"maps"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// A new leader ends all R and D. Without this file a job would then wait a round trip for each file that it had cached.
// Instead the node asks for those rights again in batches, and takes back the entries of the directories that have not
// changed. See "New leaders" in docs/design/coherence.md.

// uncheckedDir is a directory's entries from an earlier term, which were correct at the version iver. They must not be used.
type uncheckedDir struct {
	*directory
	iver uint64
}

// setAside records what is cached when a term ends. It leaves out the entries of directories that may be changing,
// because their version can be ahead of their entries.
func (m *table) setAside(ss *Session, flying *inflight) {
	if m.unchecked == nil {
		m.unchecked = map[fabric.Ino]uncheckedDir{}
	}
	for ino, n := range m.inodes {
		if right, _ := ss.rights.Right(ino); !n.valid() || right&rights.W != 0 {
			continue
		}
		n.unchecked = !n.state.Partial // a check would fetch the rest, which nobody has wanted so far
		if d := m.dirs[ino]; d != nil && len(d.entries) > 0 && !d.invalidated && flying.dirs[ino] == 0 {
			m.unchecked[ino] = uncheckedDir{d, n.state.Iver}
		}
	}
	entries := 0
	for _, d := range m.unchecked {
		entries += d.size()
	}
	if entries > 2*m.maxEntries { // they have piled up over several terms
		clear(m.unchecked)
	}
}

// recheckOrder lists what is to be checked: directories first, because lookups need them, and then in the order of use,
// which the checks thus preserve.
func (m *table) recheckOrder() []fabric.Ino {
	var dirs, others []fabric.Ino
	for n := m.byUse.oldest; n != nil; n = n.newer {
		if _, ok := m.unchecked[n.ino]; ok {
			dirs = append(dirs, n.ino)
		} else if n.unchecked {
			others = append(others, n.ino)
		}
	}
	return append(dirs, others...)
}

// recheckWants returns the rights to ask for on those of inos that are still cached and have not been fetched since.
func (m *table) recheckWants(inos []fabric.Ino) (wants []rights.Want) {
	for _, ino := range inos {
		if _, ok := m.unchecked[ino]; ok {
			wants = append(wants, rights.Want{Ino: ino, Right: rights.R | rights.D})
		} else if n := m.inodes[ino]; n != nil && n.unchecked && !n.valid() {
			wants = append(wants, rights.Want{Ino: ino, Right: rights.R})
		}
	}
	return wants
}

// finishRecheck takes back a directory's entries if the hub has just reported their version under D, and nothing has
// happened to the directory since.
func (m *table) finishRecheck(ino fabric.Ino, reported uint64, flying *inflight) {
	if n := m.inodes[ino]; n != nil {
		n.unchecked = false
	}
	old, ok := m.unchecked[ino]
	delete(m.unchecked, ino)
	if !ok {
		return
	}
	d := m.dir(ino)
	right, _ := m.sess.rights.Right(ino)
	if d == nil || d.invalidated || d.ownChanges > 0 || flying.dirs[ino] > 0 || right&rights.W != 0 {
		return
	}
	if reported != old.iver || m.sess.ivers.newest(ino) != old.iver {
		return
	}
	if len(d.entries) == 0 {
		d.entries = old.entries
	} else {
		maps.Copy(d.entries, old.entries)
	}
	d.complete = d.complete || old.complete
	d.nextCookie = max(d.nextCookie, old.nextCookie)
	d.byCookie, d.byName = nil, nil
	m.recountDir(d)
	m.trimEntries()
}

func (m *table) forgetUnchecked() {
	m.unchecked = nil
	for _, n := range m.inodes {
		n.unchecked = false
	}
}

func (c *Cache) inTermLocked(ss *Session, term fabric.Term) bool {
	return ss == c.sess && !ss.Lost() && ss.rights.Term() == term
}

// Unchecked returns the inodes that were cached before the present term, in the order in which to check them.
func (c *Cache) Unchecked() []fabric.Ino {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.recheckOrder()
}

// Uses returns a number that changes whenever the cache is used.
func (c *Cache) Uses() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.tick
}

// BeginRecheck returns the rights to ask for on some Unchecked inodes. ok is false if the term has ended.
func (c *Cache) BeginRecheck(ss *Session, term fabric.Term, inos []fabric.Ino) (wants []rights.Want, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.recheckWants(inos), c.inTermLocked(ss, term)
}

// Rechecked takes the hub's reply to the wants of BeginRecheck.
func (c *Cache) Rechecked(ss *Session, term fabric.Term, wants []rights.Want, states []namespace.Inode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 0; i < len(wants) && c.inTermLocked(ss, term); i++ {
		c.table.finishRecheck(wants[i].Ino, states[i].Iver, &c.inflight)
	}
}

// EndRecheck forgets what is still unchecked, unless another term has begun.
func (c *Cache) EndRecheck(ss *Session, term fabric.Term) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inTermLocked(ss, term) {
		c.table.forgetUnchecked()
	}
}
