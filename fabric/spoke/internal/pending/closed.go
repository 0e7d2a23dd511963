package pending

import (
	"math"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// This file decides which versions of files a writer's later changes follow.

// NoWindow lets Close take a file of any size.
const NoWindow = math.MaxInt64

// Close makes a writer's later changes follow a file's present content, if the writer's closed files then have at most window
// bytes left to upload. Otherwise it returns the versions that must be published before the next call, which may be the file's own.
func (fs *Files) Close(who order.Writer, ino fabric.Ino, window int64) (first []order.Version) {
	v, ok := fs.OrderedVersion(ino)
	switch {
	case !ok:
		return nil
	case v.Bytes > window:
		// Changes wait for the closed files with a directory locked, so this upload must not take the link from those.
		if closed := fs.closed.Pending(who, ino); len(closed) > 0 {
			return closed
		}
		return []order.Version{v}
	case fs.closed.State(who, ino).Bytes > window-v.Bytes:
		return order.Excess(fs.closed.Pending(who, ino), window-v.Bytes)
	}
	fs.closed.Close(who, v)
	return nil
}

// OrderedVersion returns the unpublished version of a file, unless no change needs to follow it.
func (fs *Files) OrderedVersion(ino fabric.Ino) (v order.Version, ok bool) {
	n := fs.unpublished[ino]
	if n == nil {
		return v, false
	}
	if n.State().Nlink == 0 || order.IsSQLiteJournal(n.LastName().Name) {
		return v, false
	}
	return n.File.Newest()
}

// CloseFor makes a writer's op follow the files that it moves or links. It returns the dirty file that the op destroys, or 0.
func (fs *Files) CloseFor(who order.Writer, op namespace.Op) (victim fabric.Ino) {
	switch op := op.(type) {
	case *namespace.Link:
		fs.Close(who, op.Ino, NoWindow)
	case *namespace.Remove:
		return fs.fileAt(names.Name{Dir: op.Dir, Name: op.Name})
	case *namespace.Rename:
		fs.closeMoved(who, names.Name{Dir: op.From, Name: op.Old})
		target := names.Name{Dir: op.To, Name: op.Name}
		switch op.Mode {
		case fabric.RenameReplace:
			return fs.fileAt(target)
		case fabric.RenameExchange:
			fs.closeMoved(who, target)
		}
	}
	return 0
}

// closeMoved makes a writer's later changes follow what a rename of a name moves: the file itself, or the files below a
// directory that anybody has closed.
func (fs *Files) closeMoved(who order.Writer, at names.Name) {
	moved := fs.fileAt(at)
	if n := fs.names.Known(moved); n != nil && !n.IsDir() {
		fs.Close(who, moved, NoWindow)
		return
	}
	for _, v := range fs.closed.PendingOfOthers(who) {
		if fs.names.WasLastBelow(v.Ino, at, moved) {
			fs.closed.Close(who, v)
		}
	}
}

// fileAt returns the inode of a name if that file may have unpublished writes, and otherwise possibly 0.
func (fs *Files) fileAt(at names.Name) fabric.Ino {
	if d := fs.names.Dir(at.Dir); d.Knows(at.Name) {
		return d.At(at.Name).Ino
	}
	for ino, n := range fs.unpublished { // no other node can have renamed them
		if n.LastName() == at && n.State().Nlink > 0 {
			return ino
		}
	}
	return 0
}

// followed returns the write state of a file that a change follows, or nil if it has no unpublished writes.
func (fs *Files) followed(ino fabric.Ino) *dirty.File {
	if n := fs.unpublished[ino]; n != nil {
		return n.File
	}
	return fs.unloaded[ino]
}

// hubLacks reports whether a version is still to be published.
func (fs *Files) hubLacks(v order.Version) bool { return fs.followed(v.Ino).IsUnpublished(v) }

func (fs *Files) isParking(v order.Version) bool {
	return fs.Has(v.Ino) && fs.unpublished[v.Ino].File.Parking()
}

// Follow records that a change waits for some versions. It returns the files that the caller must flush, as dirty.File.Follow
// describes.
func (fs *Files) Follow(versions []order.Version) (flush []*dirty.File) {
	for _, v := range versions {
		n := fs.unpublished[v.Ino]
		if n == nil {
			continue
		}
		isFirst := n.File.Follow(v)
		if isFirst {
			flush = append(flush, n.File)
		}
	}
	return flush
}

// BytesBefore returns how much is left to send before the hub has some deferred ops.
func (fs *Files) BytesBefore(ops oplog.Point) (left int64) {
	for p := range fs.ops.From(0) {
		if len(ops) == 0 || p.Seq() > slices.Max(ops) {
			break
		}
		left += int64(p.Bytes)
		for _, v := range p.Rule.Follows {
			if n := fs.unpublished[v.Ino]; n != nil && p.Rule.Waits() {
				left += n.File.BytesLeft()
			}
		}
	}
	return left
}
