package treewalk

import (
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// MaySearch returns Denied unless the user of fs may look names up in dir. A listing alone needs only
// read permission, and so may show files that the user cannot open.
func MaySearch(ctx context.Context, fs fabric.FS, dir fabric.Ino) error {
	got, err := fs.Access(ctx, dir, fabric.PermExec)
	if err == nil && got == 0 {
		return fabric.Denied
	}
	return err
}

// Access checks read permission on many files. It asks the FS once for each combination of owner,
// group and mode. Calls may overlap.
type Access struct {
	fs       fabric.FS
	verdicts sync.Map // of permissions to bool
}

type permissions struct {
	uid, gid uint32
	mode     uint16
}

// NewAccess returns an Access for the user of fs.
func NewAccess(fs fabric.FS) *Access { return &Access{fs: fs} }

// Readable reports whether the user may read a file. One that has been removed is not readable.
func (c *Access) Readable(ctx context.Context, a *fabric.Attr) (bool, error) {
	key := permissions{a.UID, a.GID, a.Mode}
	if verdict, ok := c.verdicts.Load(key); ok {
		return verdict.(bool), nil
	}
	got, err := c.fs.Access(ctx, a.Ino, fabric.PermRead)
	if fabric.CodeOf(err) == fabric.Stale {
		return false, nil
	} else if err != nil {
		return false, err
	}
	c.verdicts.Store(key, got != 0)
	return got != 0, nil
}
