package planfs

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// view is one caller's fabric.FS. It serves the virtual inodes and passes everything else on.
type view struct {
	fabric.FS
	set       *Portals
	portal    string
	namespace uint64 // its ID
	who       fabric.Cred
}

// draftLocked returns the draft to which a plan's or result's inode belongs.
func (v *view) draftLocked(ino fabric.Ino) (*draft, error) {
	if ino < firstFileIno {
		return nil, fabric.IsDir
	}
	if d := v.set.drafts[ino&^1]; d != nil && d.portal == v.portal {
		return d, nil
	}
	return nil, fabric.Stale
}

func (v *view) statLocked(ino fabric.Ino) (fabric.Attr, error) {
	if ino >= firstFileIno {
		d, err := v.draftLocked(ino)
		if err != nil {
			return fabric.Attr{}, err
		}
		return d.attr(ino), nil
	}
	a := newAttr(ino, fabric.TypeDir, 0o555, v.set.dirTime)
	a.Nlink, a.Parent = 2, topIno
	switch ino {
	case topIno:
		a.Nlink, a.Parent = 4, v.Root()
	case plansIno:
		a.Mode = fabric.ModeSticky | 0o777
	}
	return a, nil
}

func (v *view) Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	if !isVirtual(ino) {
		return v.FS.Stat(ctx, ino)
	}
	v.set.mu.Lock()
	defer v.set.mu.Unlock()
	return v.statLocked(ino)
}

func (v *view) Lookup(ctx context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	if !isVirtual(dir) {
		if rest, ok := strings.CutPrefix(name, callPrefix); ok {
			return v.lookupCall(ctx, dir, name, rest)
		}
		a, err := v.FS.Lookup(ctx, dir, name)
		if !v.isTop(dir, name) {
			return a, err
		}
		if fabric.CodeOf(err) == fabric.NotExist || err == nil && isFrontEndState(&a) {
			return v.Stat(ctx, topIno)
		}
		if err == nil {
			v.set.warnShadowed(v.portal)
		}
		return a, err
	}
	self, err := v.Stat(ctx, dir)
	switch {
	case err != nil:
		return self, err
	case self.Type != fabric.TypeDir:
		return fabric.Attr{}, fabric.NotDir
	case name == ".":
		return self, nil
	case name == "..":
		return v.Stat(ctx, self.Parent)
	}
	for _, e := range v.entries(dir) {
		if e.Name == name {
			return e.Attr, nil
		}
	}
	return fabric.Attr{}, fabric.NotExist
}

// entries lists a virtual directory in the order of its cookies.
func (v *view) entries(dir fabric.Ino) []fabric.Entry {
	v.set.mu.Lock()
	defer v.set.mu.Unlock()
	var out []fabric.Entry
	add := func(name string, cookie fabric.Cookie, ino fabric.Ino) {
		a, _ := v.statLocked(ino)
		out = append(out, fabric.Entry{Name: name, Cookie: cookie, Attr: a})
	}
	if dir == topIno {
		add("plans", fabric.FirstCookie, plansIno)
		add("results", fabric.FirstCookie+1, resultsIno)
		return out
	}
	for _, d := range v.set.drafts {
		if d.portal == v.portal && d.call == nil {
			add(d.name, d.cookie, d.ino+dir-plansIno)
		}
	}
	slices.SortFunc(out, func(a, b fabric.Entry) int { return cmp.Compare(a.Cookie, b.Cookie) })
	return out
}

func (v *view) Walk(ctx context.Context, dir fabric.Ino, path []string) ([]fabric.Attr, error) {
	if !isVirtual(dir) && (len(path) == 0 || path[0] != DirName) {
		return v.FS.Walk(ctx, dir, path)
	}
	var out []fabric.Attr
	for _, name := range path {
		if c := fabric.CheckName(name); c != fabric.OK {
			return nil, c
		}
		a, err := v.Lookup(ctx, dir, name)
		if err != nil {
			return out, err
		}
		out, dir = append(out, a), a.Ino
	}
	return out, nil
}

func (v *view) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	if dir == v.Root() {
		return v.readRoot(ctx, from)
	}
	if !isVirtual(dir) {
		return v.FS.ReadDir(ctx, dir, from)
	}
	return func(yield func(fabric.Entry, error) bool) {
		if dir >= firstFileIno {
			yield(fabric.Entry{}, fabric.NotDir)
			return
		}
		entries := v.entries(dir)
		if from.ByName {
			slices.SortFunc(entries, func(a, b fabric.Entry) int { return strings.Compare(a.Name, b.Name) })
		}
		for _, e := range entries {
			if (from.ByName && e.Name >= from.At || !from.ByName && e.Cookie > from.After) && !yield(e, nil) {
				return
			}
		}
	}
}

func (v *view) Access(ctx context.Context, ino fabric.Ino, want fabric.Perm) (fabric.Perm, error) {
	if !isVirtual(ino) {
		return v.FS.Access(ctx, ino, want)
	}
	a, err := v.Stat(ctx, ino)
	if a.Mode&0o222 == 0 {
		want &^= fabric.PermWrite // not even for root
	}
	return v.who.May(&a, want), err
}

func (v *view) Open(ctx context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	if !isVirtual(ino) {
		return v.FS.Open(ctx, ino, m)
	}
	v.set.mu.Lock()
	defer v.set.mu.Unlock()
	d, err := v.draftLocked(ino)
	if err != nil {
		return nil, err
	}
	if !v.owns(d) || m&fabric.OpenWrite != 0 && !d.isPlanFile(ino) {
		return nil, fabric.Denied
	}
	return &file{view: v, ino: ino, mode: m}, nil
}

func (v *view) owns(d *draft) bool { return v.who.UID == 0 || v.who.UID == d.owner.UID }

// changeLocked runs apply and reports how it changed an inode.
func (v *view) changeLocked(ino fabric.Ino, apply func() error) (fabric.Change, error) {
	before, _ := v.statLocked(ino)
	err := apply()
	after, _ := v.statLocked(ino)
	return fabric.Change{Before: before.Version(), After: after}, err
}

// changeDraft applies a change to one of the caller's plan files.
func (v *view) changeDraft(ino fabric.Ino, apply func(*draft) error) (fabric.Change, error) {
	v.set.mu.Lock()
	defer v.set.mu.Unlock()
	d, err := v.draftLocked(ino)
	if err == fabric.Stale {
		return fabric.Change{}, err
	}
	if err != nil || !d.isPlanFile(ino) || !v.owns(d) {
		return fabric.Change{}, fabric.Denied
	}
	return v.changeLocked(ino, func() error { return apply(d) })
}

// SetAttr truncates a plan. Its mode and times are fixed, but tools that copy a file set them, so such
// changes succeed without effect.
func (v *view) SetAttr(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (fabric.Change, error) {
	if !isVirtual(ino) {
		return v.FS.SetAttr(ctx, ino, set)
	}
	return v.changeDraft(ino, func(d *draft) error {
		switch {
		case set.Set&fabric.SetUID != 0 && set.UID != d.owner.UID, set.Set&fabric.SetGID != 0 && set.GID != d.owner.GID:
			return fabric.NotOwner
		case set.Set&fabric.SetSize == 0 || set.Size > 0 && set.Size == int64(len(d.text)):
			return nil
		case set.Size < 0:
			return fabric.Invalid
		}
		return v.set.resizeLocked(d, set.Size)
	})
}

func (v *view) Make(ctx context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (a fabric.Attr, c fabric.Change, err error) {
	if v.isTop(dir, name) {
		return a, c, fabric.Exist
	}
	if !isVirtual(dir) {
		return v.FS.Make(ctx, dir, name, spec)
	}
	if dir != plansIno || spec.Type != fabric.TypeFile {
		return a, c, fabric.Denied
	}
	if code := fabric.CheckName(name); code != fabric.OK {
		return a, c, code
	}
	v.set.mu.Lock()
	defer v.set.mu.Unlock()
	c, err = v.changeLocked(dir, func() (err error) {
		key := draftKey{v.portal, name}
		d := v.set.names[key]
		if d == nil {
			d, err = v.set.createLocked(key, v.who, spec.Verifier)
		} else if spec.Verifier == 0 || spec.Verifier != d.verifier {
			err = fabric.Exist
		}
		if err == nil {
			a = d.attr(d.ino)
		}
		return err
	})
	return a, c, err
}

// Remove removes a plan file and its result. A plan that was submitted stays in effect.
func (v *view) Remove(ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, cond fabric.Cond) (fabric.Change, error) {
	if err := v.checkNotTop(ctx, dir, name); err != nil {
		return fabric.Change{}, err
	}
	if !isVirtual(dir) {
		return v.FS.Remove(ctx, dir, name, k, cond)
	}
	v.set.mu.Lock()
	defer v.set.mu.Unlock()
	return v.changeLocked(dir, func() error {
		switch d := v.set.names[draftKey{v.portal, name}]; {
		case dir != plansIno:
			return fabric.Denied
		case d == nil || d.call != nil:
			return fabric.NotExist
		case k == fabric.RemoveDir:
			return fabric.NotDir
		case !v.owns(d):
			return fabric.NotOwner
		default:
			v.set.removeLocked(d)
			return nil
		}
	})
}

// Sync submits a plan.
func (v *view) Sync(ctx context.Context, ino fabric.Ino) error {
	if !isVirtual(ino) {
		return v.FS.Sync(ctx, ino)
	}
	v.set.mu.Lock()
	d, err := v.draftLocked(ino)
	v.set.mu.Unlock()
	switch {
	case err == fabric.Stale:
		return err
	case err != nil || !d.isPlanFile(ino):
		return nil
	case !v.owns(d):
		return fabric.Denied
	}
	return v.set.sync(ctx, d, v.who)
}
