package spoke

import (
	"context"
	"iter"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/prefetch"
)

// view is one caller's fabric.FS. A command may be on its way after its caller has given up, and
// its names are kept in what is known of directories: it has copies of them, since callers keep what
// they pass.
type view struct {
	p   *portal
	s   *Spoke
	who fabric.Cred
}

// Root implements fabric.FS.
func (v *view) Root() fabric.Ino { return v.p.root }

// StatFS implements fabric.FS.
func (v *view) StatFS(ctx context.Context) (fabric.Usage, error) {
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	return call(ctx, v.s, func(ctx context.Context, ss *session) (fabric.Usage, error) { return ss.link.Hub.StatFS(ctx, v.p.root) })
}

// search gives a directory's attributes, if the caller may look for names in it.
func (v *view) search(ctx context.Context, dir fabric.Ino) (fabric.Attr, error) {
	a, err := v.s.attributes(ctx, dir, false)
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

// Lookup implements fabric.FS.
func (v *view) Lookup(ctx context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	ctx, cancel := v.reading(ctx)
	defer cancel()
	if !v.s.knows(dir, "") && fabric.CheckName(name) == fabric.OK {
		// Nothing is known of the directory: one call brings it and the name.
		if _, err := v.s.find(ctx, dir, []string{name}, firstBytes(v.p.mode)); err != nil {
			return fabric.Attr{}, err
		}
	}
	a, err := v.search(ctx, dir)
	if err != nil {
		return fabric.Attr{}, err
	}
	switch {
	case name == "." || name == ".." && dir == v.p.root:
		return v.s.stat(ctx, dir)
	case name == "..":
		return v.up(ctx, &a)
	}
	if c := fabric.CheckName(name); c != fabric.OK {
		return fabric.Attr{}, c
	}
	return v.s.lookup(ctx, dir, name, firstBytes(v.p.mode))
}

// Walk implements fabric.FS. What is known here is not asked for; the rest is one call.
func (v *view) Walk(ctx context.Context, dir fabric.Ino, path []string) ([]fabric.Attr, error) {
	ctx, cancel := v.reading(ctx)
	defer cancel()
	for _, name := range path {
		if c := fabric.CheckName(name); c != fabric.OK {
			return nil, c
		}
	}
	out := make([]fabric.Attr, 0, len(path))
	asked := false
	for i, name := range path {
		if _, err := v.search(ctx, dir); err != nil {
			return out, err
		}
		if !asked && i < len(path)-1 && !v.s.knows(dir, name) {
			asked = true
			if _, err := v.s.find(ctx, dir, path[i:], firstBytes(v.p.mode)); err != nil {
				return out, err
			}
		}
		a, err := v.s.lookup(ctx, dir, name, firstBytes(v.p.mode))
		if err != nil {
			return out, err
		}
		out = append(out, a)
		dir = a.Ino
	}
	return out, nil
}

// knows says whether a name can be answered without the hub; "" asks for the directory alone.
func (s *Spoke) knows(dir fabric.Ino, name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if name == "" {
		return s.searchable(dir)
	}
	d := s.dir(dir)
	if d == nil || s.changing(dir, name) {
		return false
	}
	e, ok := d.entries[name]
	return d.complete || ok && (e.ino == 0 || s.valid(e.ino, rights.R))
}

// Stat implements fabric.FS.
func (v *view) Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	ctx, cancel := v.reading(ctx)
	defer cancel()
	return v.s.stat(ctx, ino)
}

// Access implements fabric.FS.
func (v *view) Access(ctx context.Context, ino fabric.Ino, want fabric.Perm) (fabric.Perm, error) {
	ctx, cancel := v.reading(ctx)
	defer cancel()
	a, err := v.s.stat(ctx, ino)
	if err != nil {
		return 0, err
	}
	got := v.who.May(&a, want)
	if v.writes(ino) != nil {
		got &^= fabric.PermWrite
	}
	return got, nil
}

// writes refuses a change on a read-only portal, of inodes of a snapshot, or beyond the grant.
func (v *view) writes(inos ...fabric.Ino) error {
	if v.p.policy.ReadOnly {
		return fabric.ReadOnly
	}
	for _, ino := range inos {
		if ino.Snapshot() != 0 {
			return fabric.ReadOnly
		}
	}
	return v.granted()
}

// Make implements fabric.FS.
func (v *view) Make(ctx context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (fabric.Attr, fabric.Change, error) {
	if err := v.writes(dir); err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	if name != "" || spec.Type != fabric.TypeFile {
		if c := fabric.CheckName(name); c != fabric.OK {
			return fabric.Attr{}, fabric.Change{}, c
		}
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	spec.Target = strings.Clone(spec.Target)
	op := &namespace.Make{Dir: dir, Name: strings.Clone(name), Spec: spec, Who: v.who, WantW: spec.Type == fabric.TypeFile}
	if spec.Type == fabric.TypeFile {
		op.Content.Inline = []byte{}
	}
	r, err := v.run(ctx, op)
	if err != nil {
		return fabric.Attr{}, r.Dir, err
	}
	return v.s.told(&r), r.Dir, nil
}

// shown gives attributes as they are shown: with what is unpublished here, and their freshness.
func (s *Spoke) shown(a *fabric.Attr) fabric.Attr {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.inodes[a.Ino]; n != nil && n.known && s.valid(a.Ino, rights.R) {
		return s.attrOf(n)
	}
	return *a
}

// Link implements fabric.FS.
func (v *view) Link(ctx context.Context, ino, dir fabric.Ino, name string) (fabric.Attr, fabric.Change, error) {
	if err := v.writes(ino, dir); err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	r, err := v.run(ctx, &namespace.Link{Ino: ino, Dir: dir, Name: strings.Clone(name), Who: v.who})
	return v.s.told(&r), r.Dir, err
}

// Replace implements fabric.FS.
func (v *view) Replace(ctx context.Context, ino, dir fabric.Ino, name string, cond fabric.Cond) (fabric.Attr, fabric.Change, error) {
	if err := v.writes(ino, dir); err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	if err := v.s.sync(ctx, ino); err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	r, err := v.s.run(ctx, &namespace.Replace{Ino: ino, Dir: dir, Name: strings.Clone(name), Cond: cond, Who: v.who}, v.who.From)
	return v.s.told(&r), r.Dir, err
}

// Rename implements fabric.FS.
func (v *view) Rename(ctx context.Context, from fabric.Ino, old string, to fabric.Ino, name string, m fabric.RenameMode) (src, dst fabric.Change, err error) {
	if err := v.writes(from, to); err != nil {
		return src, dst, err
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	r, err := v.run(ctx, &namespace.Rename{From: from, Old: strings.Clone(old), To: to, Name: strings.Clone(name), Mode: m, Who: v.who})
	return r.Dir, r.Dir2, err
}

// Remove implements fabric.FS.
func (v *view) Remove(ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, cond fabric.Cond) (fabric.Change, error) {
	if err := v.writes(dir); err != nil {
		return fabric.Change{}, err
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	r, err := v.run(ctx, &namespace.Remove{Dir: dir, Name: strings.Clone(name), Kind: k, Cond: cond, Who: v.who})
	return r.Dir, err
}

// ReadDir implements fabric.FS.
func (v *view) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		ctx, cancel := v.reading(ctx)
		defer cancel()
		a, err := v.s.stat(ctx, dir)
		switch {
		case err != nil:
		case a.Type != fabric.TypeDir:
			err = fabric.NotDir
		case v.who.May(&a, fabric.PermRead) == 0:
			err = fabric.Denied
		}
		more := true
		if err == nil {
			err = v.s.eachEntry(ctx, dir, from, func(e *fabric.Entry) bool {
				v.s.observeEntry(dir, e, v.p.mode)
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

// ReadLink implements fabric.FS.
func (v *view) ReadLink(ctx context.Context, ino fabric.Ino) (string, error) {
	ctx, cancel := v.reading(ctx)
	defer cancel()
	st, err := v.s.full(ctx, ino, false)
	if err == nil && st.Type != fabric.TypeSymlink {
		err = fabric.Invalid
	}
	return st.Target, err
}

// Clone implements fabric.FS: what the parts hold is published where they are, and the new content
// refers to the same chunks (A41).
func (v *view) Clone(ctx context.Context, dst fabric.Ino, parts []fabric.Part) (fabric.Change, error) {
	if err := v.writes(dst); err != nil {
		return fabric.Change{}, err
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	return v.s.clone(ctx, dst, parts, v)
}

// Sync implements fabric.FS.
func (v *view) Sync(ctx context.Context, ino fabric.Ino) error {
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	if err := v.commit(ctx, ino); err != nil {
		return err
	}
	v.s.mu.Lock()
	defer v.s.mu.Unlock()
	if n := v.s.inodes[ino]; n != nil && n.conflict {
		n.conflict = false
		return fabric.Fenced
	}
	return nil
}
