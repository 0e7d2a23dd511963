package guess

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// scanTracker notices programs that examine many files: by name, as git status does, or for their xattrs, as ls -l does.
type scanTracker struct {
	missedIn    [32]fabric.Ino // the directories of the latest names that only the hub could find
	misses      int
	listings    int // in progress
	xattrMisses streak
}

const (
	missesToList    = 3  // among the latest, in one directory
	maxScanListings = 64 // in progress
	// The content of a tiny file comes with its xattrs, so this bounds the bytes for which a caller waits.
	maxXattrBatchBytes = 512 << 10
)

// addMiss records a miss in a directory, and returns how many of the latest were there.
func (t *scanTracker) addMiss(dir fabric.Ino) (inDir int) {
	t.missedIn[t.misses%len(t.missedIn)] = dir
	t.misses++
	for _, ino := range t.missedIn {
		if ino == dir {
			inDir++
		}
	}
	return inDir
}

// NoteNameFoundAtHub returns the directories to list in the background, once several names of one have taken a round trip each.
// EndScan must follow for each. If that has just happened to a sibling, siblings is the limit for SiblingsToScan.
func (g *Runs) NoteNameFoundAtHub(dir fabric.Ino) (list []fabric.Ino, siblings int) {
	parent := g.names.LastDir(dir)
	evidence := g.scans.addMiss(dir) + g.read(parent).scannedChildren.at(g.now())
	if evidence < missesToList || !g.mayScan(dir) {
		return nil, 0
	}
	g.beginScan(dir)
	list = []fabric.Ino{dir}
	if parent == dir || g.names.Known(parent) == nil {
		return list, 0
	}
	scanned := g.edit(parent).scannedChildren.add(g.now(), g.cfg.Idle, 1)
	if scanned < 2 {
		return list, 0
	}
	if g.mayScan(parent) {
		g.beginScan(parent)
		list = append(list, parent)
	}
	return list, 4 * scanned
}

// SiblingsToScan returns the directories after dir that are to be listed too. EndScan must follow for each.
func (g *Runs) SiblingsToScan(dir fabric.Ino, limit int) []fabric.Ino {
	search := neighbourSearch{runs: g, limit: limit, take: func(ino fabric.Ino) bool {
		ok := g.mayScan(ino)
		if ok {
			g.beginScan(ino)
		}
		return ok
	}}
	parent, cookie := g.names.LastPlace(dir)
	search.after(parent, cookie)
	search.after(parent, 0) // the program may go by name
	return search.found
}

// mayScan reports whether a directory is worth listing. It is not if that was tried recently.
func (g *Runs) mayScan(dir fabric.Ino) bool {
	if !g.names.Known(dir).IsDir() || g.names.KnownDir(dir).IsComplete() {
		return false
	}
	seen := g.read(dir)
	return g.now() >= seen.noScanUntil && !seen.tooLargeToScan && g.scans.listings < maxScanListings
}

func (g *Runs) beginScan(dir fabric.Ino) {
	g.edit(dir).noScanUntil = g.now().Add(g.cfg.Shared)
	g.scans.listings++
}

// EndScan records the end of a directory's listing.
func (g *Runs) EndScan(dir fabric.Ino, tooLarge bool) {
	g.scans.listings--
	if g.names.Known(dir) != nil {
		g.edit(dir).tooLargeToScan = tooLarge
	}
}

// WantsForXattrs returns the rights to ask for if a listing has brought an inode only in part: on it, and on the next such inodes.
func (g *Runs) WantsForXattrs(ino fabric.Ino) []rights.Want {
	room := int64(maxXattrBatchBytes)
	take := func(ino fabric.Ino) bool {
		n := g.names.Known(ino)
		if !n.IsValid() || n.IsWhole() || !g.names.Valid(ino, rights.R) {
			return false
		}
		room -= min(n.State().Size, fabric.MaxInline)
		return room >= 0
	}
	if !take(ino) {
		return nil
	}
	misses := g.scans.xattrMisses.add(g.now(), g.cfg.Idle, 1)
	search := neighbourSearch{runs: g, limit: 32 * misses * misses, deep: misses > 1, take: take}
	dir, cookie := g.names.LastPlace(ino)
	parent, dirCookie := g.names.LastPlace(dir)
	search.after(dir, cookie)
	if search.deep && parent != dir {
		search.after(parent, dirCookie)
	}
	if len(search.found) == 0 {
		return nil
	}
	return wantsOf(rights.R, append(search.found, ino))
}
