package smb

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
)

// withoutGroup hides the caller's process group. All of Samba has the same, so one client's lost lock would stop the changes
// of all clients.
func withoutGroup(ctx context.Context) context.Context {
	return context.WithValue(ctx, caller.GroupKey{}, uint32(0))
}

// TryLock implements fabric.FS.
func (s *sharedFS) TryLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	return s.versionedFS.TryLock(withoutGroup(ctx), ino, l)
}

// Lock implements fabric.FS.
func (s *sharedFS) Lock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	return s.versionedFS.Lock(withoutGroup(ctx), ino, l)
}
