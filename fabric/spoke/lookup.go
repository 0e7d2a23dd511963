package spoke

import (
	"context"
	"iter"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/prefetch"
)

// Lookup resolves one name, without the hub if the name is cached under D and its inode under R. ".." never leaves the
// portal.
func (v *view) Lookup(ctx context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	if err := v.checkPermitted(); err != nil {
		return fabric.Attr{}, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	r := v.resolver()
	if r.snapshot == nil && !v.s.parts.Meta.NameCached(dir, "") && fabric.CheckName(name) == fabric.OK {
		// The directory is not cached either, so fetch it and the name in one call.
		if _, err := r.LookupAtHub(ctx, dir, []string{name}, firstBytes(v.p.mode)); err != nil {
			return fabric.Attr{}, err
		}
	}
	a, err := v.searchDir(ctx, r, dir)
	if err != nil {
		return fabric.Attr{}, err
	}
	switch {
	case name == "." || name == ".." && dir == v.p.root:
		return r.Stat(ctx, dir)
	case name == "..":
		return v.parent(ctx, r, &a)
	}
	if c := fabric.CheckName(name); c != fabric.OK {
		return fabric.Attr{}, c
	}
	return r.Lookup(ctx, dir, name, firstBytes(v.p.mode))
}

// Walk implements fabric.FS. It resolves the cached prefix of the path locally, and the rest in one call.
func (v *view) Walk(ctx context.Context, dir fabric.Ino, path []string) ([]fabric.Attr, error) {
	if err := v.checkPermitted(); err != nil {
		return nil, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	r := v.resolver()
	for _, name := range path {
		if c := fabric.CheckName(name); c != fabric.OK {
			return nil, c
		}
	}
	out := make([]fabric.Attr, 0, len(path))
	asked := r.snapshot != nil
	for i, name := range path {
		if _, err := v.searchDir(ctx, r, dir); err != nil {
			return out, err
		}
		if !asked && i < len(path)-1 && !v.s.parts.Meta.NameCached(dir, name) {
			asked = true
			if _, err := r.LookupAtHub(ctx, dir, path[i:], firstBytes(v.p.mode)); err != nil {
				return out, err
			}
		}
		a, err := r.Lookup(ctx, dir, name, firstBytes(v.p.mode))
		if err != nil {
			return out, err
		}
		out = append(out, a)
		dir = a.Ino
	}
	return out, nil
}

// searchDir returns a directory's attributes, if the caller may look for names in it.
func (v *view) searchDir(ctx context.Context, r resolver, dir fabric.Ino) (fabric.Attr, error) {
	a, err := r.Attr(ctx, dir, false)
	if err != nil {
		return a, err
	}
	if a.Type != fabric.TypeDir {
		return a, fabric.NotDir
	}
	if err = v.require(ctx, &a, fabric.PermExec); err == nil {
		v.noteVisit(ctx, startlist.Search, dir)
	}
	return a, err
}

// parent returns the parent of a directory other than the portal's root. In a snapshot the directory may have been
// outside the portal, and then it is its own parent.
func (v *view) parent(ctx context.Context, r resolver, a *fabric.Attr) (fabric.Attr, error) {
	if s := a.Ino.Snapshot(); s == 0 || s == fabric.SnapshotNames || r.snapshot != nil {
		return r.Stat(ctx, a.Parent)
	}
	if a.Ino.Live() == v.p.root {
		return r.Stat(ctx, v.p.root.In(fabric.SnapshotNames))
	}
	parent, err := r.Stat(ctx, a.Parent)
	for at := parent; err == nil && at.Ino.Live() != v.p.root; at, err = r.Stat(ctx, at.Parent) {
		if at.Ino.Live() == fabric.RootIno {
			return *a, nil
		}
	}
	return parent, err
}

// ReadDir lists a directory from the cache if all of it is there under D, and otherwise in pages from the hub. It ends with
// an error as soon as the caller's access is withdrawn.
func (v *view) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		if err := v.checkPermitted(); err != nil {
			yield(fabric.Entry{}, err)
			return
		}
		ctx, cancel := v.withFailAfter(ctx)
		defer cancel()
		r := v.resolver()
		a, err := r.Stat(ctx, dir)
		switch {
		case err != nil:
		case a.Type != fabric.TypeDir:
			err = fabric.NotDir
		default:
			err = v.require(ctx, &a, fabric.PermRead)
		}
		expected := v.expectFilesOf(dir)
		defer expected.flush()
		more := true
		if err == nil {
			v.noteVisit(ctx, startlist.ReadDir, dir)
			err = r.EachEntry(ctx, dir, from, func(e *fabric.Entry) bool {
				if err := v.checkPermitted(); err != nil { // a mount keeps a listing for as long as it is open
					yield(fabric.Entry{}, err)
					more = false
					return false
				}
				if !v.p.snapshot.Catalogued() {
					v.s.observeEntry(dir, e, v.p.mode)
				}
				expected.add(e.Attr.Ino)
				more = yield(*e, nil)
				return more
			})
		}
		if err != nil {
			yield(fabric.Entry{}, err)
		} else if more {
			v.s.prefetch.Observe(&prefetch.Access{Op: prefetch.List, Ino: dir, Mode: v.p.mode})
		}
	}
}
