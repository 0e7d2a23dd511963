package export

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// plan compares the target's listing with the tree, and fills the tables.
func (r *Run) plan(ctx context.Context) error {
	if err := r.Target.list(ctx, r.listed.set); err != nil {
		return err
	}
	for key := range r.known.below("") {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if _, ok := r.listed.get(key); !ok {
			r.known.delete(key)
		}
	}
	root, err := r.Tree.inode(r.Tree.Root)
	if err != nil {
		return err
	}
	above, err := r.Tree.above(&root.Attr)
	if err != nil {
		return err
	}
	return r.planKey(ctx, "", &root.Attr, above)
}

// limitsBelow returns what limits the entries of a directory's copy: the directory, if a wider one stands in its place.
func (r *Run) limitsBelow(key string, dir *fabric.Attr) []fabric.Permissions {
	source := dir.Permissions().Entering()
	if source.Mode != fabric.ModePerm {
		if kept, ok := r.Target.keeps(key); ok && !kept.Entering().IsWithin(source) {
			return []fabric.Permissions{source}
		}
	}
	return nil
}

func (r *Run) planDirectory(ctx context.Context, path string, dir fabric.Ino, limits []fabric.Permissions) error {
	for from := ""; ; {
		page, last, err := r.Tree.page(dir, from)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		for i := range page {
			if err := r.planEntry(ctx, path, dir, &page[i], limits); err != nil {
				return err
			}
		}
		if last {
			return nil
		}
		from = page[len(page)-1].Name + "\x00"
	}
}

// planEntry finds the key of a directory's entry, and plans for it.
func (r *Run) planEntry(ctx context.Context, parent string, dir fabric.Ino, e *namespace.Dirent, limits []fabric.Permissions) error {
	path, a := parent+e.Name, &e.Inode.Attr
	switch a.Type {
	case fabric.TypeFile, fabric.TypeSymlink:
	case fabric.TypeDir:
		path += "/"
	default:
		r.count(&r.progress.Special, 1)
		return nil
	}
	key, err := r.Target.key(path, a)
	if err != nil {
		r.skip(path, err)
		return nil
	}
	if key != path {
		taken, err := r.Tree.has(dir, key[len(parent):])
		if taken {
			r.skip(path, errors.New("another file has the name that this link's object would have"))
		}
		if taken || err != nil {
			return err
		}
	}
	return r.planKey(ctx, key, a, limits)
}

// planKey queues a key unless its object is known to be current, and descends into a directory. limits has the directories
// that keep others from the file, but will not be above its copy.
func (r *Run) planKey(ctx context.Context, key string, a *fabric.Attr, limits []fabric.Permissions) error {
	mode := a.Mode
	for _, l := range limits {
		if a.Type != fabric.TypeSymlink {
			a.SetPermissions(a.Permissions().NarrowedTo(a.Type, l))
		}
	}
	markNarrowed(a, mode)
	current := false
	if version, listed := r.listed.get(key); listed {
		r.listed.delete(key)
		known, _ := r.known.get(key)
		current = known == version+"\x00"+fingerprint(a) && !r.Verify
	} else if err := r.removeObstacle(ctx, key); err != nil {
		return err
	}
	ino := string(binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(nil, uint64(a.Ino)), a.Mode))
	if a.Type == fabric.TypeDir {
		if !current {
			r.dirs.set(deepestFirst(key), ino)
		}
		return r.planDirectory(ctx, key, a.Ino, r.limitsBelow(key, a))
	}
	r.count(&r.progress.Files, 1)
	r.count(&r.progress.Bytes, a.Size)
	if current {
		r.count(&r.progress.DoneBytes, a.Size)
	} else {
		r.files.set(key, ino)
	}
	return nil
}

// markNarrowed makes a copy with a narrower mode than its file count as another version of it.
func markNarrowed(a *fabric.Attr, own uint16) { a.Iver ^= uint64(a.Mode^own) << 48 }

// removeObstacle removes the directory that a file has replaced, or the reverse. Some targets cannot have both.
func (r *Run) removeObstacle(ctx context.Context, key string) error {
	if !isDirKey(key) {
		return r.removeBelow(ctx, key+"/")
	}
	name := strings.TrimSuffix(key, "/")
	if version, ok := r.listed.get(name); ok {
		return r.remove(ctx, name, version)
	}
	return nil
}
