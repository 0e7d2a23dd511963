package fuse

import (
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// In a mount of a snapshot no name ever changes, so the kernel keeps names, absences and listings. They need no
// invalidation when access ends, because the kernel checks a directory's attributes before it uses a name in it.

// frozenNameTime is how long the kernel may keep such a name.
const frozenNameTime = 24 * time.Hour

// frozen reports whether an inode belongs to the snapshot that the mount shows. The files for plans do not.
func (c *connection) frozen(ino fabric.Ino) bool {
	return c.root().Snapshot() != 0 && ino.Snapshot() != 0
}

// dirFlags returns how the kernel is to cache the listing of a directory. The audit must see each listing.
func (c *connection) dirFlags(dir fabric.Ino) uint32 {
	if !c.frozen(dir) || c.portal.Policy().Audit {
		return 0
	}
	return fuse.FOPEN_CACHE_DIR | fuse.FOPEN_KEEP_CACHE
}
