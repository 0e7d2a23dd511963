package lockmgr

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
)

// clientFS tells the spoke which client takes a lock, so that it can keep two of them out of one SQLite database in WAL mode.
type clientFS struct {
	fabric.FS
	machine string
}

// newClientFS also tells portals apart, because a client caches each on its own.
func newClientFS(r *Request) clientFS {
	return clientFS{r.Portal.As(fabric.Cred{}), r.Addr.String() + " " + r.Portal.Name() + " " + r.Name}
}

// TryLock implements fabric.FS.
func (c clientFS) TryLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	return c.FS.TryLock(context.WithValue(ctx, caller.MachineKey{}, c.machine), ino, l)
}

// Lock implements fabric.FS.
func (c clientFS) Lock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	return c.FS.Lock(context.WithValue(ctx, caller.MachineKey{}, c.machine), ino, l)
}
