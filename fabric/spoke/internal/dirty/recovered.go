package dirty

import (
	"iter"
	"slices"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Recovered is the writes to one file that an earlier process did not publish.
type Recovered struct {
	Ino       fabric.Ino
	Base      uint64           // the file's version under the newest record
	Note      *Note            // nil if an earlier release wrote the records, or the note did not reach the disk
	Records   []journal.Record // oldest first
	Places    []journal.Place  // one for each record
	SyncedSeq uint64           // the newest record that Sync acknowledged
}

// LastWritten returns the latest time of the records.
func (u *Recovered) LastWritten() (at fabric.Time) {
	for _, r := range u.Records {
		at = max(at, r.At)
	}
	return at
}

// HasMtime reports whether one of the records has given the file an mtime.
func (u *Recovered) HasMtime(mtime fabric.Time) bool {
	return slices.ContainsFunc(u.Records, func(r journal.Record) bool { return r.At == mtime })
}

// IsUnwritten reports whether an inode of the hub has changed at most in its names and attributes since the oldest record.
func (u *Recovered) IsUnwritten(h *chunk.Hasher, there *namespace.Inode) bool {
	return u.Note != nil && isUnwritten(h, there, &u.Note.Content, u.Records[0].At)
}

// isUnwritten reports whether an inode still has a name and some content, and has not been written since some time.
func isUnwritten(h *chunk.Hasher, there *namespace.Inode, base *namespace.Content, since fabric.Time) bool {
	return there.Nlink > 0 && there.Mtime <= since && SameContent(h, &there.Content, base)
}

// VersionsLike returns the versions that the file has gone through with the size and the mtime of an inode, oldest first. Each
// comes with the number of its records. Without a Note, the inode's content stands in for their base.
func (u *Recovered) VersionsLike(there *namespace.Inode) iter.Seq2[int, content.Version] {
	return func(yield func(int, content.Version) bool) {
		if !u.HasMtime(there.Mtime) {
			return
		}
		f := &File{base: there.Content}
		if u.Note != nil {
			f.base = u.Note.Content
		}
		f.size = f.base.Size
		for i := range u.Records {
			f.applyLocked(&u.Records[i], u.Places[i], 0)
			if f.mtime == there.Mtime && f.size == there.Size && !yield(i+1, f.Content()) {
				return
			}
		}
	}
}

// DropPublished removes the oldest count records, which the hub has in an inode, and makes that the base of the others. It
// returns their places.
func (u *Recovered) DropPublished(count int, there *namespace.Inode, history uint64) Released {
	note := Note{History: history, Iver: there.Iver, Content: there.Content}
	note.Access = Access{there.UID, there.GID, there.Mode}
	if u.Note != nil {
		note.Path = u.Note.Path
	}
	published := u.Places[:count]
	u.Note, u.Base = &note, max(u.Base, there.Iver)
	u.Records, u.Places = u.Records[count:], u.Places[count:]
	return published
}
