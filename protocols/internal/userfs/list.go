package userfs

import (
	"context"
	"iter"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
)

const (
	// MaxListing bounds the entries of a directory for protocols that hold a whole listing in memory.
	MaxListing = 250_000
	// listingWorkers is how many entries of a listing are looked at together, since each may cost a round trip to the hub.
	listingWorkers = 128
)

// List returns the entries of a directory whose names come after a name, in byte order. An error ends the listing.
// A held file is such an error, since it has no size to show.
func (f FS) List(ctx context.Context, name, after string) (iter.Seq2[Info, error], error) {
	return f.list(ctx, name, after, false)
}

func (f FS) list(ctx context.Context, name, after string, namesOnly bool) (_ iter.Seq2[Info, error], err error) {
	defer f.measure("list", name)(&err)
	p, err := f.find(ctx, name, true)
	switch {
	case err != nil:
		return nil, err
	case p.attr.Type != fabric.TypeDir:
		return nil, fabric.NotDir
	case p.fs == nil:
		return f.listPortals(ctx, after), nil
	case p.who.May(&p.attr, fabric.PermRead) == 0:
		return nil, fabric.Denied
	}
	return func(yield func(Info, error) bool) {
		for e, err := range entriesOf(ctx, p.fs, p.attr.Ino, fabric.Pos{ByName: true, At: after}, namesOnly) {
			if (err != nil || e.Base > after) && !yield(e, err) {
				return
			}
		}
	}, nil
}

// entriesOf lists a directory with the attributes of each entry, and without the reserved name. An error ends the listing.
// With namesOnly, a held file is listed with only its type.
func entriesOf(ctx context.Context, fs fabric.FS, dir fabric.Ino, from fabric.Pos, namesOnly bool) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		for e, err := range fs.ReadDir(ctx, dir, from) {
			if err == nil && isReserved(fs, dir, e.Name) {
				continue
			}
			if err == nil && e.Attr.Type == fabric.TypeNone { // the listing came without attributes
				if e.Attr, err = fs.Stat(ctx, e.Attr.Ino); IsMissing(err) {
					continue
				}
				if namesOnly && fabric.CodeOf(err) == fabric.Held {
					e.Attr.Type = fabric.TypeFile
					err = nil
				}
			}
			if !yield(Info{e.Name, e.Attr}, err) || err != nil {
				return
			}
		}
	}
}

func (f FS) listPortals(ctx context.Context, after string) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		for _, name := range f.portals.Names() {
			if p, err := f.portals.Portal(name); name <= after || err != nil || !f.user.Sees(p, f.protocol) { // enter would audit a refusal
				continue
			}
			if p, err := f.enter(ctx, name); !IsMissing(err) && (!yield(Info{name, p.attr}, err) || err != nil) {
				return
			}
		}
	}
}

// ListFollowing returns a whole directory for a protocol that knows only files and directories. A link to a file appears
// as that file. A link to a directory appears as a file that cannot be read, because a client that deletes or
// synchronizes a tree would otherwise empty the target. Special files are left out, and so are links that cannot be followed.
func (f FS) ListFollowing(ctx context.Context, name string) ([]Info, error) {
	return f.listFollowing(ctx, name, false)
}

// ListNames is ListFollowing for a caller that shows only names, and can therefore show held files.
func (f FS) ListNames(ctx context.Context, name string) ([]Info, error) {
	return f.listFollowing(ctx, name, true)
}

func (f FS) listFollowing(ctx context.Context, name string, namesOnly bool) (all []Info, err error) {
	entries, err := f.list(ctx, name, "", namesOnly)
	if err != nil {
		return nil, err
	}
	for e, err := range entries {
		if err != nil {
			return nil, err
		}
		if len(all) == MaxListing {
			return nil, refusal(fabric.TooBig, "the directory has too many entries for this protocol; use SFTP or the files API")
		}
		all = append(all, e)
	}
	err = inParallel(len(all), func(i int) error {
		if all[i].Attr.Type != fabric.TypeSymlink {
			return nil
		}
		switch target, err := f.Stat(ctx, path.Join(name, all[i].Base)); {
		case namesOnly && fabric.CodeOf(err) == fabric.Held:
			all[i].Attr.Type = fabric.TypeFile
		case isOutage(err):
			return err
		case err != nil:
		case target.IsDir():
			all[i].Attr.Type = fabric.TypeFile
		default:
			all[i] = target
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(e Info) bool { return e.Attr.Type != fabric.TypeFile && !e.IsDir() }), nil
}

// Xattrs returns one extended attribute of each of a directory's entries. It is nil where the entry has none, or where
// the user may not read it.
func (f FS) Xattrs(ctx context.Context, dir string, entries []Info, attr string) ([][]byte, error) {
	values := make([][]byte, len(entries))
	return values, inParallel(len(entries), func(i int) error {
		value, err := f.Xattr(ctx, path.Join(dir, entries[i].Base), attr)
		if isOutage(err) {
			return err
		}
		values[i] = slices.Clone(value) // without the rest of its buffer
		return nil
	})
}

// inParallel calls do for the numbers below n, until a call fails.
func inParallel(n int, do func(i int) error) error {
	workers, failed := errgroup.WithContext(context.Background())
	for w := range min(n, listingWorkers) {
		workers.Go(func() (err error) {
			for i := w; i < n && err == nil && failed.Err() == nil; i += listingWorkers {
				err = do(i)
			}
			return err
		})
	}
	return workers.Wait()
}
