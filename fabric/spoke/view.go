package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
)

// view is one caller's fabric.FS. Its methods copy the names that they are given, because a command may outlive its
// call and names end up in the cache, while callers may reuse their buffers.
type view struct {
	p   *portal
	s   *Spoke
	who fabric.Cred
	// permit is the caller's Cred.Permit, or nil.
	permit func(*fabric.Policy) bool
}

// Root implements fabric.FS.
func (v *view) Root() fabric.Ino { return v.p.root }

// StatFS implements fabric.FS.
func (v *view) StatFS(ctx context.Context) (fabric.Usage, error) {
	return v.StatFSAt(ctx, v.p.root)
}

// Stat implements fabric.FS.
func (v *view) Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	if err := v.checkPermitted(); err != nil {
		return fabric.Attr{}, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.resolver().stat(ctx, ino)
}

// Access implements fabric.FS.
func (v *view) Access(ctx context.Context, ino fabric.Ino, want fabric.Perm) (fabric.Perm, error) {
	if err := v.checkPermitted(); err != nil {
		return 0, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	a, err := v.resolver().stat(ctx, ino)
	if err != nil {
		return 0, err
	}
	got := v.who.May(&a, want)
	if v.checkWritable(ino) != nil {
		got &^= fabric.PermWrite
	}
	return got, nil
}

// checkWritable refuses a change by a read-only caller, on a read-only portal, in a snapshot, or beyond the access grant.
func (v *view) checkWritable(inos ...fabric.Ino) error {
	if err := v.checkPermitted(); err != nil {
		return err
	}
	if v.who.ReadOnly || v.p.policy.ReadOnly || v.p.current().ReadOnly {
		return fabric.ReadOnly
	}
	for _, ino := range inos {
		if ino.Snapshot() != 0 {
			return fabric.ReadOnly
		}
	}
	return v.checkAccessGrant()
}

// ReadLink implements fabric.FS.
func (v *view) ReadLink(ctx context.Context, ino fabric.Ino) (string, error) {
	if err := v.checkPermitted(); err != nil {
		return "", err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	st, err := v.resolver().loadInode(ctx, ino, false)
	if err == nil && st.Type != fabric.TypeSymlink {
		err = fabric.Invalid
	}
	return st.Target, err
}

// Clone implements fabric.FS. It publishes the sources, and the new content then refers to their chunks.
func (v *view) Clone(ctx context.Context, dst fabric.Ino, parts []fabric.Part) (fabric.Change, error) {
	if err := v.checkWritable(dst); err != nil {
		return fabric.Change{}, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.s.clone(ctx, dst, parts, v)
}
