package spoke

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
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
	if r.snapshot == nil && !v.s.nameCached(dir, "") && fabric.CheckName(name) == fabric.OK {
		// The directory is not cached either, so fetch it and the name in one call.
		if _, err := r.lookupAtHub(ctx, dir, []string{name}, firstBytes(v.p.mode)); err != nil {
			return fabric.Attr{}, err
		}
	}
	a, err := v.searchDir(ctx, r, dir)
	if err != nil {
		return fabric.Attr{}, err
	}
	switch {
	case name == "." || name == ".." && dir == v.p.root:
		return r.stat(ctx, dir)
	case name == "..":
		return v.parent(ctx, r, &a)
	}
	if c := fabric.CheckName(name); c != fabric.OK {
		return fabric.Attr{}, c
	}
	return r.lookup(ctx, dir, name, firstBytes(v.p.mode))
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
		if !asked && i < len(path)-1 && !v.s.nameCached(dir, name) {
			asked = true
			if _, err := r.lookupAtHub(ctx, dir, path[i:], firstBytes(v.p.mode)); err != nil {
				return out, err
			}
		}
		a, err := r.lookup(ctx, dir, name, firstBytes(v.p.mode))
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
	a, err := r.attributes(ctx, dir, false)
	if err != nil {
		return a, err
	}
	if a.Type != fabric.TypeDir {
		return a, fabric.NotDir
	}
	if v.who.May(&a, fabric.PermExec) == 0 {
		return a, fabric.Denied
	}
	return a, nil
}

// nameCached reports whether a name can be resolved without the hub. An empty name asks about the directory itself.
func (s *coherentState) nameCached(dir fabric.Ino, name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if name == "" {
		return s.meta.searchable(dir)
	}
	d := s.meta.dir(dir)
	if d == nil || s.nameChangingLocked(dir, name) {
		return false
	}
	e, ok := d.entries[name]
	return d.complete || ok && (e.ino == 0 || s.meta.valid(e.ino, rights.R))
}

// nameChangingLocked reports whether a cached name may be out of date, because this node or another is changing it.
func (s *coherentState) nameChangingLocked(dir fabric.Ino, name string) bool {
	return s.inflight.names[entryName{dir, name}] > 0 || s.sess.rights.NameSuspended(dir, name)
}

// lookup resolves a name from the cache or at the hub. The hub's reply includes the content of a file of up to want
// bytes.
func (r resolver) lookup(ctx context.Context, dir fabric.Ino, name string, want int) (fabric.Attr, error) {
	if r.snapshot != nil {
		return r.snapshot.lookup(ctx, r, dir, name, want)
	}
	s := r.s
	if name == fabric.SnapshotDir {
		return r.snapshotDir(ctx, dir)
	}
	s.mu.Lock()
	if d := s.meta.dir(dir); d != nil && !s.nameChangingLocked(dir, name) {
		e, ok := d.entries[name]
		if ok && e.ino != 0 {
			s.mu.Unlock()
			a, err := r.stat(ctx, e.ino)
			if err != nil && fabric.CodeOf(err) != fabric.Stale || err == nil && s.stillNamed(dir, name, e) {
				return a, err
			}
		} else if ok || d.complete {
			s.mu.Unlock()
			return fabric.Attr{}, fabric.NotExist
		} else {
			s.mu.Unlock()
		}
	} else {
		s.mu.Unlock()
	}
	found, err := r.lookupAtHub(ctx, dir, []string{name}, want)
	if err != nil {
		return fabric.Attr{}, err
	}
	switch {
	case found[0].Inode.Ino == 0:
		return fabric.Attr{}, fabric.Stale
	case len(found) < 2:
		return fabric.Attr{}, fabric.NotDir
	case found[1].Inode.Ino == 0:
		return fabric.Attr{}, fabric.NotExist
	}
	if want > 0 && found[1].Inode.Type != fabric.TypeDir { // the portal's prefetch mode allows guesses
		s.noteNameFoundAtHub(dir)
	}
	return unlessHeld(found[1].Inode.Attr)
}

// stillNamed reports whether a name still refers to the same entry. If not, attributes fetched in the meantime may be
// from after the name was removed.
func (s *coherentState) stillNamed(dir fabric.Ino, name string, e entry) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.meta.noteName(e.ino, dir, name)
	d := s.meta.dir(dir)
	return d != nil && d.entries[name].ino == e.ino && d.entries[name].cookie == e.cookie && !s.nameChangingLocked(dir, name)
}

// lookupAtHub follows a path at the hub in one call and caches the reply. The first Found is dir itself.
func (r resolver) lookupAtHub(ctx context.Context, dir fabric.Ino, path []string, want int) ([]namespace.Found, error) {
	s := r.s
	if found := r.stalePath(dir, path); found != nil {
		return found, nil
	}
	if s.cache.HasPeers() { // another node may have the content already
		want = 0
	}
	began := s.deps.Boot()
	return callHub(ctx, r, func(ctx context.Context, ss *session) ([]namespace.Found, error) {
		s.mu.Lock()
		asked := s.meta.replies
		s.mu.Unlock()
		grants, found, err := currentHub{s, ss}.Lookup(ctx, dir, path, want)
		if err == nil && len(found) == 0 {
			err = fabric.Internal
		}
		if err != nil {
			return nil, err
		}
		s.mu.Lock()
		var dirs []fabric.Ino
		for _, g := range grants {
			if s.acceptGrantLocked(ss, g) && g.Right&rights.D != 0 {
				s.meta.ensureDir(g.Ino)
				dirs = append(dirs, g.Ino)
			}
		}
		last := &found[len(found)-1].Inode
		links := last.Nlink
		if ss == s.sess {
			s.meta.storeLookup(ss, found, asked)
			s.meta.noteLookupWait(&found[len(found)-1], began, s.deps.Boot())
		}
		for i := range found { // after a race with a rename, a grant may come without its state
			if ino := found[i].Inode.Ino; slices.Contains(dirs, ino) {
				s.meta.completeIfEmpty(ino, &s.inflight)
			}
		}
		torn := last.Type != fabric.TypeDir && last.Nlink != links && s.meta.replies != asked
		s.mu.Unlock()
		if torn { // the name predates one of our own changes and the attributes follow it; retry
			return nil, fabric.Unavailable
		}
		unpublished := unpublishedIn(grants)
		for i := range found {
			found[i].Inode.Attr = shownAttr(found[i].Inode.Attr, unpublished[found[i].Inode.Ino])
			for _, b := range found[i].Blobs {
				if err := s.cache.Take(b); err != nil {
					s.deps.Slog.Warn("lookup reply contained a bad blob", "blob", b.Ref, "err", err)
				}
			}
		}
		return found, nil
	})
}

// snapshotDir returns a directory's SnapshotDir, which listings do not show.
func (r resolver) snapshotDir(ctx context.Context, dir fabric.Ino) (fabric.Attr, error) {
	if dir.Snapshot() != 0 {
		return fabric.Attr{}, fabric.NotExist
	}
	a, err := r.stat(ctx, dir.In(fabric.SnapshotNames))
	if fabric.CodeOf(err) == fabric.Stale {
		err = fabric.NotExist
	}
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	r.s.meta.noteName(a.Ino, dir, fabric.SnapshotDir)
	return a, err
}

// parent returns the parent of a directory other than the portal's root. In a snapshot the directory may have been
// outside the portal, and then it is its own parent.
func (v *view) parent(ctx context.Context, r resolver, a *fabric.Attr) (fabric.Attr, error) {
	if s := a.Ino.Snapshot(); s == 0 || s == fabric.SnapshotNames || r.snapshot != nil {
		return r.stat(ctx, a.Parent)
	}
	if a.Ino.Live() == v.p.root {
		return r.stat(ctx, v.p.root.In(fabric.SnapshotNames))
	}
	parent, err := r.stat(ctx, a.Parent)
	for at := parent; err == nil && at.Ino.Live() != v.p.root; at, err = r.stat(ctx, at.Parent) {
		if at.Ino.Live() == fabric.RootIno {
			return *a, nil
		}
	}
	return parent, err
}
