package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
)

// This file has the ends of writes that are not published in their place.

// LoseFile stops the jobs and the changes that rely on a file, because its writes will not be published in their place.
func (c *Cache) LoseFile(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.losses.LoseFile(ino)
}

// Discard drops a file's unpublished changes. The caller must free their records.
func (c *Cache) Discard(f *dirty.File) dirty.Discarded {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.Discard(f)
}

// Parking keeps a file's writers waiting, while the node decides whether to park the file, and while it does so.
type Parking struct {
	c *Cache
	f *dirty.File
}

// BeginParking makes a file's next writers wait until End.
func (c *Cache) BeginParking(f *dirty.File) Parking {
	p := Parking{c, f}
	p.set(true)
	return p
}

// End lets the writers go on.
func (p Parking) End() { p.set(false) }

func (p Parking) set(parking bool) {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	p.f.SetParking(parking)
	p.c.mu.Broadcast()
}

// Decide records that the file will be parked. Its jobs and its opens fail from now on.
func (p Parking) Decide() {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	p.c.losses.LoseFile(p.f.Ino)
	p.c.losses.FenceOpens(p.f.Ino)
}

// IsNeeded is pending.Files.MustPark.
func (p Parking) IsNeeded() bool {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	return p.c.files.MustPark(p.f)
}

// Identify returns the path, owner and mode by which the node last knew the file.
func (p Parking) Identify() dirty.Identity {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	return p.f.Identify(dirty.Identity{Path: p.c.names.LastPath(p.f.Ino)})
}

// Parked records that the hub has the file's content in the inode parkedAs, whose W the publish has given back in a session. The
// caller must discard the file.
func (p Parking) Parked(ss *Session, parkedAs fabric.Ino) {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	p.c.losses.NoteParked(p.f.Ino)
	_, seq := ss.rights.Right(parkedAs)
	ss.stepLocked(rights.Given{Ino: parkedAs})
	ss.stepLocked(rights.Answered{Ack: rights.Ack{Ino: parkedAs, Seq: seq}})
}
