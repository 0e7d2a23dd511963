package vfs

import (
	"cmp"
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
)

// OpenFile opens an object. Execute permission allows reading, because that is how a client runs a program.
func (o *Object) OpenFile(ctx context.Context, mode fabric.OpenMode) (fabric.File, error) {
	f, err := o.FS.Open(ctx, o.Ino, mode)
	if mode&fabric.OpenWrite == 0 && fabric.CodeOf(err) == fabric.Denied {
		if p, e := o.FS.Access(ctx, o.Ino, fabric.PermExec); e == nil && p != 0 {
			return o.Portal.As(fabric.Cred{Origin: o.Who.Origin}).Open(ctx, o.Ino, fabric.OpenRead)
		}
	}
	return f, err
}

// Open returns an open file for a READ or WRITE. The owner is exempt from the mode bits, because the client checked
// them when it opened or created the file.
func (f *Files) Open(ctx context.Context, o *Object, mode fabric.OpenMode) (*OpenFile, error) {
	want, key := fabric.PermRead, f.Key(o.Portal.Name(), o.Ino, &o.Who, mode)
	if mode == fabric.OpenWrite {
		want = fabric.PermWrite
	} else {
		key.hold = o.Policy.OrphanHold
		key.origin.Client = caller.Client(ctx) // prefetch follows each client by the files that it has opened
	}
	opened, fresh, err := f.get(ctx, key, func() (fabric.File, error) {
		if _, err := o.LinkedAttr(ctx); err != nil {
			return nil, err
		}
		return o.OpenFile(ctx, mode|fabric.OpenOwner)
	})
	if err != nil || fresh {
		return opened, err
	}
	// The mode may have changed since it was opened.
	a, err := o.LinkedAttr(ctx)
	switch {
	case err != nil:
	case mode == fabric.OpenWrite && o.Policy.ReadOnly && !fabric.IsControlFile(opened.File):
		err = fabric.ReadOnly
	case o.Ino.Snapshot() != 0: // its mode does not show what access has been withdrawn since
		var may fabric.Perm
		if may, err = o.FS.Access(ctx, o.Ino, fabric.PermRead|fabric.PermExec); may != 0 {
			return opened, nil
		}
		err = cmp.Or[error](err, fabric.Denied)
	case o.Who.Owns(&a) || o.Who.May(&a, want) != 0:
		return opened, nil
	case mode == fabric.OpenRead && o.Who.May(&a, fabric.PermExec) != 0:
		return opened, nil
	default:
		err = fabric.Denied
	}
	f.Put(opened)
	return nil, err
}

// The stability levels of a WRITE.
const (
	Unstable = 0
	FileSync = 2
)

// WriteData carries out a WRITE, and returns the level of stability that it has reached.
func (r *Request) WriteData(
	ctx context.Context, f fabric.File, p []byte, off int64, stable bool,
) (c fabric.Change, level uint32, err error) {
	if len(p) > 0 {
		_, c, err = f.WriteAt(ctx, p, off)
	}
	if err == nil && stable {
		level = FileSync
		err = repeatIfParked(AfterChange(f.Sync(r.WithoutDeadline(ctx))))
	}
	if err == nil {
		r.Written = len(p)
	}
	return c, level, err
}

// Commit carries out a COMMIT.
func (r *Request) Commit(ctx context.Context, o *Object) error {
	ctx, end := r.WhileAdvancing(ctx)
	defer end()
	return repeatIfParked(o.FS.Sync(ctx, o.Ino))
}

// repeatIfParked has the client repeat a call whose sync has found writes parked. The client still has those writes, or has
// long since made them at another node, and the verifier tells it which. So its program need not fail.
func repeatIfParked(err error) error {
	if fabric.CodeOf(err) == fabric.Fenced {
		return fabric.Unavailable
	}
	return err
}
