package userfs

import (
	"cmp"
	"context"
	"errors"
	"path"

	"github.com/spokefs/spokefs/fabric"
)

// Make creates a directory or a symbolic link.
func (f FS) Make(ctx context.Context, name string, spec fabric.NodeSpec) (_ Info, err error) {
	defer f.measure("create", name)(&err)
	p, err := f.entry(ctx, name, false)
	if p.exists() && (err == nil || errors.Is(err, errTopLevel)) {
		err = fabric.Exist
	}
	if err != nil {
		return Info{}, err
	}
	a, _, err := p.fs.Make(ctx, p.dir, p.name(), spec)
	return Info{p.name(), a}, err
}

// MkdirAll creates a directory and its missing parents.
func (f FS) MkdirAll(ctx context.Context, name string) (Info, error) {
	info, err := f.Stat(ctx, name)
	if IsMissing(err) {
		if _, err = f.MkdirAll(ctx, path.Dir(path.Clean("/"+name))); err == nil {
			info, err = f.Make(ctx, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: DirMode})
		}
		if errors.Is(err, fabric.Exist) { // somebody else was faster
			info, err = f.Stat(ctx, name)
		}
	}
	if err == nil && !info.IsDir() {
		err = fabric.NotDir
	}
	return info, err
}

// SetAttr changes the attributes of what a path leads to.
func (f FS) SetAttr(ctx context.Context, name string, set fabric.SetAttr) (err error) {
	defer f.measure("setattr", name)(&err)
	p, err := f.findToChange(ctx, name)
	if err == nil {
		_, err = p.fs.SetAttr(ctx, p.attr.Ino, set)
	}
	return err
}

// SetXattr sets an extended attribute.
func (f FS) SetXattr(ctx context.Context, name, attr string, value []byte) (err error) {
	defer f.measure("setattr", name)(&err)
	p, err := f.findToChange(ctx, name)
	if err != nil {
		return err
	}
	return p.fs.SetXattr(ctx, p.attr.Ino, attr, value, fabric.XattrAny)
}

// findToChange is find for something whose attributes are to be changed.
func (f FS) findToChange(ctx context.Context, name string) (place, error) {
	p, err := f.find(ctx, name, true)
	if err == nil && p.fs == nil {
		err = errTopLevel
	}
	return p, cmp.Or(err, f.checkDirect(&p))
}

// CheckWritable returns nil if the user may write to what a path leads to, or create it if it is missing.
func (f FS) CheckWritable(ctx context.Context, name string) error {
	p, err := f.entry(ctx, name, false)
	if err == nil && p.attr.Type == fabric.TypeSymlink { // an upload replaces the link, so it may be locked
		p, err = f.resolveInPortal(ctx, name, true)
	}
	if err != nil {
		return err
	}
	return p.checkWritable(ctx, cmp.Or(p.attr.Ino, p.dir))
}

func (p *place) checkWritable(ctx context.Context, ino fabric.Ino) error {
	if p.who.ReadOnly || p.portal.Policy().ReadOnly || ino.Snapshot() != 0 {
		return fabric.ReadOnly
	}
	may, err := p.fs.Access(ctx, ino, fabric.PermWrite)
	if err == nil && may == 0 {
		return fabric.Denied
	}
	return err
}

// pair resolves the source and the destination of an operation within one portal. With copies, the source is only read, and
// may be a link to what is meant.
func (f FS) pair(ctx context.Context, from, to string, copies bool) (src, dst place, err error) {
	if src, err = f.resolveInPortal(ctx, from, copies); err == nil && !src.exists() {
		err = fabric.NotExist
	}
	if err == nil && !copies {
		err = f.checkDirect(&src)
	}
	if err == nil {
		dst, err = f.entry(ctx, to, false)
	}
	if err == nil && src.portal.Name() != dst.portal.Name() {
		err = errTwoPortals
	}
	return src, dst, err
}

// Link gives a file another name.
func (f FS) Link(ctx context.Context, from, to string) (err error) {
	defer f.measure("create", to)(&err)
	src, dst, err := f.pair(ctx, from, to, false)
	if err == nil {
		_, _, err = src.fs.Link(ctx, src.attr.Ino, dst.dir, dst.name())
	}
	return err
}

// Overwrite says what may be lost when the destination of a rename or copy exists.
type Overwrite uint8

// The choices.
const (
	Nothing  Overwrite = iota
	Same               // as in POSIX: a file for a file, and an empty directory for a directory
	Anything           // also a directory with everything below it
)

var errNested = refusal(fabric.Invalid, "the source and the destination are the same, or one is inside the other")

// Rename moves a name within a portal, and reports whether the destination existed.
func (f FS) Rename(ctx context.Context, from, to string, o Overwrite) (replaced bool, err error) {
	defer f.measure("rename", from)(&err)
	src, dst, err := f.pair(ctx, from, to, false)
	if err == nil && o == Anything && (src.contains(&dst) || dst.contains(&src)) {
		err = errNested
	}
	if err != nil {
		return false, err
	}
	return dst.exists(), move(ctx, &src, &dst, o)
}

// move renames src to dst. It removes a tree at dst only if the user may remove all of it, and only after src has taken
// its place.
func move(ctx context.Context, src, dst *place, o Overwrite) error {
	mode := fabric.RenameReplace
	switch {
	case o == Nothing:
		mode = fabric.RenameNoReplace
	case o == Anything && dst.exists() && (src.attr.Type == fabric.TypeDir || dst.attr.Type == fabric.TypeDir):
		if err := dst.checkRemovable(ctx); err != nil {
			return err
		}
		mode = fabric.RenameExchange
	}
	if _, _, err := src.fs.Rename(ctx, src.dir, src.name(), dst.dir, dst.name(), mode); err != nil || mode != fabric.RenameExchange {
		return err
	}
	err := src.removeAll(ctx)
	if err != nil { // the tree has changed since the check, and what is left goes back to its place
		ctx, cancel := cleanupContext(ctx)
		defer cancel()
		src.fs.Rename(ctx, src.dir, src.name(), dst.dir, dst.name(), mode)
	}
	return err
}
