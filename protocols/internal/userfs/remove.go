package userfs

import (
	"context"
	"path"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
)

var errNotRemovable = refusal(fabric.Denied, "the directory has entries that you may not remove; nothing was changed")

// Remove removes a name if cond holds. A directory must be empty.
func (f FS) Remove(ctx context.Context, name string, kind fabric.RemoveKind, cond fabric.Cond) (err error) {
	defer f.measure("remove", name)(&err)
	p, err := f.entry(ctx, name, false)
	if err == nil {
		_, err = p.fs.Remove(ctx, p.dir, p.name(), kind, cond)
	}
	return err
}

// RemoveHiddenLinks empties a directory that has nothing but links that ListFollowing leaves out, and which a client
// therefore cannot remove. Otherwise it returns NotEmpty.
func (f FS) RemoveHiddenLinks(ctx context.Context, dir string) error {
	entries, err := f.List(ctx, dir, "")
	if err != nil {
		return err
	}
	var links []Info
	for e, err := range entries {
		if err != nil {
			return err
		}
		target, err := f.Stat(ctx, path.Join(dir, e.Base))
		if isOutage(err) {
			return err
		}
		if e.Attr.Type != fabric.TypeSymlink || err == nil && (target.IsDir() || target.Attr.Type == fabric.TypeFile) {
			return fabric.NotEmpty
		}
		links = append(links, e)
	}
	for _, e := range links {
		if err := f.Remove(ctx, path.Join(dir, e.Base), fabric.RemoveFile, fabric.Cond{Ino: e.Attr.Ino}); err != nil && !IsMissing(err) {
			return err
		}
	}
	return nil
}

// RemoveAll removes a name and everything below it, or nothing if the user may not remove all. It follows no link there.
func (f FS) RemoveAll(ctx context.Context, name string) (err error) {
	defer f.measure("remove", name)(&err)
	p, err := f.entry(ctx, name, false)
	if err == nil && !p.exists() {
		err = fabric.NotExist
	}
	if err == nil {
		err = p.checkRemovable(ctx)
	}
	if err != nil {
		return err
	}
	return p.removeAll(ctx)
}

func (p *place) removeAll(ctx context.Context) error {
	return fsutil.RemoveAll(ctx, p.fs, path.Join(p.names...))
}

// checkRemovable returns nil if the permissions let the user remove p and everything below it.
func (p *place) checkRemovable(ctx context.Context) error {
	if err := p.checkWritable(ctx, p.dir); err != nil {
		return err
	}
	dir, err := p.fs.Stat(ctx, p.dir)
	if err != nil {
		return err
	}
	return p.checkEntryRemovable(ctx, &dir, &p.attr)
}

func (p *place) checkEntryRemovable(ctx context.Context, dir, entry *fabric.Attr) error {
	if !mayUnlink(&p.who, dir, entry) {
		return errNotRemovable
	}
	if entry.Type != fabric.TypeDir {
		return nil
	}
	if p.who.May(entry, fabric.PermRead) == 0 {
		return errNotRemovable
	}
	for child, err := range entriesOf(ctx, p.fs, entry.Ino, fabric.Pos{}, false) {
		if err == nil {
			err = p.checkEntryRemovable(ctx, entry, &child.Attr)
		}
		if err != nil && !IsMissing(err) {
			return err
		}
	}
	return nil
}

// mayUnlink reports whether POSIX lets the caller take an entry out of a directory.
func mayUnlink(who *fabric.Cred, dir, entry *fabric.Attr) bool {
	const want = fabric.PermWrite | fabric.PermExec
	return who.May(dir, want) == want && (dir.Mode&fabric.ModeSticky == 0 || who.Owns(dir) || who.Owns(entry))
}
