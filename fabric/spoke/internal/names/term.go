package names

import (
	"maps"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// A new leader ends all R and D. Without this file a job would then wait a round trip for each file that it had cached.
// Instead the node asks for those rights again in batches, and takes back the entries of the directories that have not
// changed. See "New leaders" in docs/internals/coherence.md.

// uncheckedDir is a directory's entries from an earlier term, which were correct at the version iver. They must not be used.
type uncheckedDir struct {
	*Dir
	iver uint64
}

// EndTerm drops what is cached, and sets it aside for a check. Files under W stay, because W survives a new term, and their
// readers could not fetch them again during its recall.
func (t *Table) EndTerm(ss *Session) {
	t.setAside(ss)
	t.dropAllDirs()
	for ino, n := range t.inodes {
		if !ss.Holds(ino, rights.W) || n.state.Type != fabric.TypeFile {
			n.Invalidate()
		}
		n.stopRecalledReads()
		n.ownership = mayBeShared
	}
}

// setAside leaves out the entries of directories that may be changing, because their version can be ahead of their entries.
func (t *Table) setAside(ss *Session) {
	if t.unchecked == nil {
		t.unchecked = map[fabric.Ino]uncheckedDir{}
	}
	for ino, n := range t.inodes {
		if !n.IsValid() || ss.Holds(ino, rights.W) {
			continue
		}
		n.unchecked = !n.state.Partial // a check would fetch the rest, which nobody has wanted so far
		d := t.dirs[ino]
		if d == nil || len(d.entries) == 0 {
			continue
		}
		if !d.invalidated && t.changing.dirs[ino] == 0 {
			t.unchecked[ino] = uncheckedDir{d, n.state.Iver}
		}
	}
	entries := 0
	for _, d := range t.unchecked {
		entries += d.size()
	}
	if entries > 2*t.cfg.Entries { // they have piled up over several terms
		clear(t.unchecked)
	}
}

// Unchecked lists what is to be checked: directories first, because lookups need them, and then in the order of use,
// which the checks thus preserve.
func (t *Table) Unchecked() []fabric.Ino {
	var dirs, others []fabric.Ino
	for n := t.byUse.oldest; n != nil; n = n.newer {
		if _, ok := t.unchecked[n.Ino]; ok {
			dirs = append(dirs, n.Ino)
		} else if n.unchecked {
			others = append(others, n.Ino)
		}
	}
	return append(dirs, others...)
}

// WantsForCheck returns the rights to ask for on those of inos that are still cached and have not been fetched since.
func (t *Table) WantsForCheck(inos []fabric.Ino) (wants []rights.Want) {
	for _, ino := range inos {
		_, hasEntries := t.unchecked[ino]
		n := t.inodes[ino]
		switch {
		case hasEntries:
			wants = append(wants, rights.Want{Ino: ino, Right: rights.R | rights.D})
		case n != nil && n.unchecked && !n.IsValid():
			wants = append(wants, rights.Want{Ino: ino, Right: rights.R})
		}
	}
	return wants
}

// FinishCheck takes back a directory's entries if the hub has just reported their version under D, and nothing has
// happened to the directory since.
func (t *Table) FinishCheck(ino fabric.Ino, reported uint64) {
	if n := t.inodes[ino]; n != nil {
		n.unchecked = false
	}
	old, ok := t.unchecked[ino]
	if !ok {
		return
	}
	delete(t.unchecked, ino)
	d := t.Dir(ino)
	if !t.isUnchanged(d) || t.sess.Holds(ino, rights.W) {
		return
	}
	if reported != old.iver || t.sess.NewestVersion(ino) != old.iver {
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
	t.recountDir(d)
	t.trimEntries()
}

// ForgetUnchecked gives up what has not been checked.
func (t *Table) ForgetUnchecked() {
	t.unchecked = nil
	for _, n := range t.inodes {
		n.unchecked = false
	}
}
