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
	return r.planKey(ctx, "", &root.Attr)
}

func (r *Run) planDirectory(ctx context.Context, path string, dir fabric.Ino) error {
	for from := ""; ; {
		page, last, err := r.Tree.page(dir, from)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		for i := range page {
			if err := r.planEntry(ctx, path, dir, &page[i]); err != nil {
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
func (r *Run) planEntry(ctx context.Context, parent string, dir fabric.Ino, e *namespace.Dirent) error {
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
	return r.planKey(ctx, key, a)
}

// planKey queues a key unless its object is known to be current, and descends into a directory.
func (r *Run) planKey(ctx context.Context, key string, a *fabric.Attr) error {
	current := false
	if version, listed := r.listed.get(key); listed {
		r.listed.delete(key)
		known, _ := r.known.get(key)
		current = known == version+"\x00"+fingerprint(a) && !r.Verify
	} else if err := r.removeObstacle(ctx, key); err != nil {
		return err
	}
	ino := string(binary.BigEndian.AppendUint64(nil, uint64(a.Ino)))
	if a.Type == fabric.TypeDir {
		if !current {
			r.dirs.set(deepestFirst(key), ino)
		}
		return r.planDirectory(ctx, key, a.Ino)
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
