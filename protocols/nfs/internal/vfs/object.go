package vfs

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
)

// Object is an inode that a call named by its handle, as the caller sees it.
type Object struct {
	Portal fabric.Portal
	Policy fabric.Policy
	Who    fabric.Cred
	FS     fabric.FS
	Ino    fabric.Ino
	Numbering
}

// Numbering has the numbers by which a reply identifies files.
type Numbering struct {
	FSID uint64
	// If the call has the handle of a removed root, mountedRoot is that, and root has taken its place. Otherwise both are 0.
	root, mountedRoot fabric.Ino
}

// FileID returns an inode's number for the client. Linux gives up a handle whose number changes.
func (n Numbering) FileID(ino fabric.Ino) uint64 {
	if ino == n.root {
		return uint64(n.mountedRoot)
	}
	return uint64(ino)
}

// Stat returns an object's attributes for a reply, or nil if they are unavailable.
func (o *Object) Stat(ctx context.Context) *fabric.Attr {
	if o.FS == nil {
		return nil
	}
	a, err := o.FS.Stat(ctx, o.Ino)
	if err != nil {
		return nil
	}
	return &a
}

// LinkedAttr returns an object's attributes, or Stale if it has been unlinked. Another client may still have the inode
// open, but NFS clients can use an unlinked file only if the portal has OrphanHold.
func (o *Object) LinkedAttr(ctx context.Context) (fabric.Attr, error) {
	a, err := o.FS.Stat(ctx, o.Ino)
	if err == nil && a.Nlink == 0 && (o.Policy.OrphanHold == 0 || a.Type != fabric.TypeFile) {
		err = fabric.Stale
	}
	return a, err
}

// Unchanged returns the wcc_data of an object that the call did not change.
func (o *Object) Unchanged(ctx context.Context) (c fabric.Change) {
	if a := o.Stat(ctx); a != nil {
		c.Before, c.After = a.Version(), *a
	}
	return c
}

// FileTypes is NFS's ftype3 of each fabric.Type.
var FileTypes = [...]uint32{
	fabric.TypeFile: 1, fabric.TypeDir: 2, fabric.TypeBlock: 3, fabric.TypeChar: 4,
	fabric.TypeSymlink: 5, fabric.TypeSocket: 6, fabric.TypeFifo: 7,
}
