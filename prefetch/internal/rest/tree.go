package rest

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// The ledger learns the files and directories from its waits and listings.

// file is a file that has been listed or waited for.
type file struct {
	walk.File
	waits   Tally
	offered bool // Next has returned it and has gone on
	bet     *bet // on this file alone, or nil
}

// dir is a directory that has been listed, or that is above a file that was waited for.
type dir struct {
	ino     fabric.Ino
	parent  *dir // nil until an access or a listing shows it
	files   []*file
	subdirs []*dir

	listed  bool // the result of its listing has arrived
	skipped bool // its listing has failed or is too long, so bets leave it out

	private bool   // not everybody may enter it
	owner   uint32 // its user, if it is private
	entered bool   // a reader has waited below it
}

func (l *Ledger) file(seen walk.File) *file {
	f := l.files[seen.Ino]
	if f == nil {
		f = &file{}
		l.files[seen.Ino] = f
	}
	f.File = seen
	return f
}

func (l *Ledger) dir(ino fabric.Ino) *dir {
	d := l.dirs[ino]
	if d == nil {
		d = &dir{ino: ino}
		l.dirs[ino] = d
	}
	return d
}

// link records the directories above an access, and returns the one that has its file.
func (l *Ledger) link(a *prefetch.Access) *dir {
	d := l.dir(a.Parent)
	child := d
	for _, ino := range a.Above {
		if ino == 0 || ino == child.ino {
			break
		}
		child.parent = l.dir(ino)
		child = child.parent
	}
	return d
}

// noteOwner takes a directory whose permissions or readers have become known.
func (l *Ledger) noteOwner(d *dir) {
	if d.private && d.entered {
		l.owners[d.owner] = true
	}
}

// NextListing returns a directory that the caller should list and pass to Listed.
func (l *Ledger) NextListing() (fabric.Ino, bool) {
	for len(l.unlisted) > 0 && len(l.listing) < maxListings && l.known() < maxKnown-maxListings {
		d := l.unlisted[0]
		l.unlisted = l.unlisted[1:]
		if !d.listed && !l.listing[d.ino] {
			l.listing[d.ino] = true
			return d.ino, true
		}
	}
	return 0, false
}

// Listed takes the entries of a directory. complete is false if some are missing. It ignores a listing that it has not asked for.
func (l *Ledger) Listed(ino fabric.Ino, entries []walk.Entry, complete bool) {
	d, asked := l.dirs[ino], l.listing[ino]
	delete(l.listing, ino)
	if !asked || d == nil || d.listed {
		return
	}
	d.listed = true
	d.skipped = !complete || l.known()+len(entries) > maxKnown
	if d.skipped {
		return
	}
	for _, e := range entries {
		if e.Dir {
			sub := l.dir(e.Ino)
			sub.parent, sub.private, sub.owner = d, e.Private, e.Owner
			l.noteOwner(sub)
			d.subdirs = append(d.subdirs, sub)
		} else {
			d.files = append(d.files, l.file(walk.File{Ino: e.Ino, Size: e.Size, Kind: prefetch.KindOf(e.Name)}))
		}
	}
}
