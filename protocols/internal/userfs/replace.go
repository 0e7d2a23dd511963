package userfs

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/overwrite"
)

// PropertiesXattr is the extended attribute that holds a file's WebDAV properties. Put keeps it, and Copy copies it.
const PropertiesXattr = "user.spokefs.dav"

const (
	// BufferSize suits reads and writes of a File, in bytes.
	BufferSize = 256 << 10
	// copyWorkers is how many files of a directory are copied at once, so that they share the hub's commits.
	copyWorkers = 16
)

// Put creates or replaces a file with the content of r. The file appears whole and durable, or not at all. It belongs to
// the user, and keeps the permissions of the one that it replaces. A symbolic link is replaced itself, and its target
// stays. cond is checked atomically with the replacement.
func (f FS) Put(ctx context.Context, name string, r io.Reader, cond fabric.Cond) (_ Info, replaced bool, err error) {
	p, err := f.entry(ctx, name, false)
	inherits := p.exists() && p.attr.Type != fabric.TypeSymlink
	if err == nil && inherits {
		err = cmp.Or(checkRegular(&p.attr), overwrite.Check(&p.who, &p.attr))
	}
	if err != nil {
		return Info{}, false, err
	}
	mode := uint16(FileMode)
	if inherits {
		mode = 0o600 // until it is complete
	}
	a, err := p.install(ctx, mode, cond, func(made fabric.Attr) error {
		if err := f.fill(ctx, p, made, r); err != nil || !inherits {
			return err
		}
		return cmp.Or(copyProperties(ctx, p.fs, p.attr.Ino, made.Ino), p.keepAccess(ctx, made))
	})
	return Info{p.name(), a}, p.exists(), err
}

// install makes a file without a name, lets prepare fill it, and gives it p's name.
func (p *place) install(ctx context.Context, mode uint16, cond fabric.Cond, prepare func(fabric.Attr) error) (a fabric.Attr, err error) {
	made, _, err := p.fs.Make(ctx, p.dir, "", fabric.NodeSpec{Type: fabric.TypeFile, Mode: mode})
	if err != nil {
		return a, err
	}
	if err = prepare(made); err == nil {
		a, _, err = p.fs.Replace(ctx, made.Ino, p.dir, p.name(), cond)
	}
	if err != nil {
		ctx, cancel := cleanupContext(ctx)
		defer cancel()
		p.fs.Discard(ctx, made.Ino) // if this fails, the file is freed with the node's session
	}
	return a, err
}

func (f FS) fill(ctx context.Context, p place, made fabric.Attr, r io.Reader) error {
	p.attr = made
	file, err := f.open(ctx, &p, fabric.OpenWrite)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(file, 0), BufferSize)
	if _, err = w.ReadFrom(r); err == nil {
		err = w.Flush()
	}
	if err != nil {
		file.Abandon()
		return err
	}
	return file.Close()
}

// keepAccess gives a new file the permissions of the one at p, and as much of its ownership as the user may. Another
// group gets no more than everybody had.
func (p *place) keepAccess(ctx context.Context, made fabric.Attr) error {
	set := fabric.SetAttr{Set: fabric.SetMode, Mode: p.attr.Mode & fabric.ModePerm, UID: p.attr.UID, GID: p.attr.GID}
	switch {
	case p.who.UID == 0:
		set.Set |= fabric.SetUID | fabric.SetGID
	case made.GID == set.GID:
	case p.who.In(set.GID):
		set.Set |= fabric.SetGID
	default:
		set.Mode &= 0o707 | set.Mode&0o7<<3
	}
	_, err := p.fs.SetAttr(ctx, made.Ino, set)
	return err
}

func copyProperties(ctx context.Context, fs fabric.FS, from, to fabric.Ino) error {
	value, err := readXattr(ctx, fs, from, PropertiesXattr)
	if value == nil && !isOutage(err) {
		return nil
	} else if err != nil {
		return err
	}
	return fs.SetXattr(ctx, to, PropertiesXattr, value, fabric.XattrAny)
}

// Copy copies a file or, with deep, a tree within a portal, and reports whether the destination existed. The copy shares
// the source's content, belongs to the user, and gets its name once it is complete. Special files in a tree are left out.
// A file that replaces another keeps that one's permissions, as with Put.
func (f FS) Copy(ctx context.Context, from, to string, o Overwrite, deep bool) (replaced bool, err error) {
	defer f.measure("copy", from)(&err)
	src, dst, err := f.pair(ctx, from, to, true)
	switch {
	case err != nil:
		return false, err
	case o == Nothing && dst.exists():
		return false, fabric.Exist
	case src.contains(&dst) || dst.contains(&src):
		return false, errNested
	case src.attr.Type != fabric.TypeDir:
		if err := cmp.Or(checkRegular(&src.attr), overwrite.Check(&dst.who, &dst.attr)); err != nil {
			return false, err
		}
		if dst.attr.Type != fabric.TypeDir {
			if err = copyFile(ctx, src.attr, &dst, fabric.Cond{Absent: o == Nothing}); errors.Is(err, fabric.Precondition) {
				err = fabric.Exist
			}
			return dst.exists(), err
		}
	}
	temporary := dst.beside(".spokefs-copy-" + rand.Text())
	if err = copyTree(ctx, src.attr, &temporary, deep); err == nil {
		temporary.attr.Type = src.attr.Type
		err = move(ctx, &temporary, &dst, o)
	}
	if err != nil {
		ctx, cancel := cleanupContext(ctx)
		defer cancel()
		temporary.removeAll(ctx)
	}
	return dst.exists(), err
}

// beside returns the place of another name in the same directory.
func (p place) beside(name string) place {
	p.names, p.attr = append(slices.Clone(p.names[:len(p.names)-1]), name), fabric.Attr{}
	return p
}

// copiedMode returns the permissions of a copy. Its owner may always change it, or it could not be filled or removed.
func copiedMode(a fabric.Attr) uint16 {
	if a.Type == fabric.TypeDir {
		return a.Mode&fabric.ModePerm&^Umask | 0o700
	}
	return a.Mode&fabric.ModePerm&^Umask | 0o600
}

func copyFile(ctx context.Context, src fabric.Attr, dst *place, cond fabric.Cond) error {
	_, err := dst.install(ctx, copiedMode(src), cond, func(made fabric.Attr) error {
		if _, err := dst.fs.Clone(ctx, made.Ino, []fabric.Part{{Ino: src.Ino, Len: -1}}); err != nil {
			return err
		}
		if err := copyProperties(ctx, dst.fs, src.Ino, made.Ino); err != nil || dst.attr.Type != fabric.TypeFile {
			return err
		}
		return dst.keepAccess(ctx, made)
	})
	return err
}

func copyTree(ctx context.Context, src fabric.Attr, dst *place, deep bool) (err error) {
	spec := fabric.NodeSpec{Type: src.Type, Mode: copiedMode(src)}
	switch src.Type {
	case fabric.TypeFile:
		return copyFile(ctx, src, dst, fabric.Cond{Absent: true})
	case fabric.TypeSymlink:
		if spec.Target, err = dst.fs.ReadLink(ctx, src.Ino); err != nil {
			return err
		}
	case fabric.TypeDir:
		if want := fabric.PermRead | fabric.PermExec; dst.who.May(&src, want) != want {
			return fabric.Denied
		}
	default:
		return nil
	}
	made, _, err := dst.fs.Make(ctx, dst.dir, dst.name(), spec)
	if err != nil || src.Type != fabric.TypeDir {
		return err
	}
	if err := copyProperties(ctx, dst.fs, src.Ino, made.Ino); err != nil || !deep {
		return err
	}
	return copyEntries(ctx, src.Ino, made.Ino, dst)
}

// copyEntries copies what is in the directory from to the directory to, which is at dst.
func copyEntries(ctx context.Context, from, to fabric.Ino, dst *place) error {
	files, ctx := errgroup.WithContext(ctx)
	files.SetLimit(copyWorkers)
	for e, err := range entriesOf(ctx, dst.fs, from, fabric.Pos{}, false) {
		child := place{fs: dst.fs, who: dst.who, names: []string{e.Base}, dir: to}
		if err == nil && e.Attr.Type == fabric.TypeFile {
			files.Go(func() error { return copyTree(ctx, e.Attr, &child, true) })
		} else if err == nil {
			err = copyTree(ctx, e.Attr, &child, true)
		}
		if err != nil {
			return cmp.Or(files.Wait(), err)
		}
	}
	return files.Wait()
}
