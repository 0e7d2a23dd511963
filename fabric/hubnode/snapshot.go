package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// served gives a namespace for an operator's verb, up to date.
func (p *Process) served(ctx context.Context, op, name string) (*served, error) {
	if err := p.onlyHub(op); err != nil {
		return nil, err
	}
	s, err := p.hub.namespace(name)
	if err != nil {
		return nil, err
	}
	return s, s.group.sync(ctx)
}

// led is served for a verb that only the node which leads the namespace can carry out.
func (p *Process) led(ctx context.Context, op, name string) (*served, error) {
	s, err := p.served(ctx, op, name)
	if err != nil {
		return nil, err
	}
	if _, ours, _ := s.group.log.Leading(); ours {
		return s, nil
	}
	return nil, &fabric.Error{Op: op, Code: fabric.Unavailable, Err: fmt.Errorf("%s is led by node %s: ask there", name, p.hub.nameOf(s.group.log.Leader().ID))}
}

// directory finds a directory of a namespace by its path.
func (s *served) directory(path string) (fabric.Ino, error) {
	v, done := s.group.state.View()
	defer done()
	dir := fabric.RootIno
	for _, name := range segments(path) {
		ino, _, ok := namespace.GetDentry(v, dir, name)
		if !ok {
			return 0, &fabric.Error{Op: path, Code: fabric.NotExist}
		}
		dir = ino
	}
	if a, ok := namespace.GetAttr(v, dir); !ok || a.Type != fabric.TypeDir {
		return 0, &fabric.Error{Op: path, Code: fabric.NotDir}
	}
	return dir, nil
}

// named gives an error of the engine the name of what it is about.
func named(what string, err error) error {
	if err == nil {
		return nil
	}
	return &fabric.Error{Op: what, Code: fabric.CodeOf(err), Err: err}
}

// Snapshots implements admin.Node.
func (p *Process) Snapshots(ctx context.Context, ns string) ([]admin.Snapshot, error) {
	s, err := p.served(ctx, "list snapshots", ns)
	if err != nil {
		return nil, err
	}
	v, done := s.group.state.View()
	defer done()
	out := []admin.Snapshot{}
	for x := range namespace.Snapshots(v) {
		out = append(out, admin.Snapshot{Namespace: ns, Name: x.Name, Path: x.Path, Taken: x.Taken, Auto: x.Auto})
	}
	slices.SortFunc(out, func(a, b admin.Snapshot) int { return cmp.Compare(a.Taken, b.Taken) })
	return out, nil
}

// TakeSnapshot implements admin.Node.
func (p *Process) TakeSnapshot(ctx context.Context, x admin.Snapshot) error {
	s, err := p.led(ctx, "take snapshot", x.Namespace)
	if err != nil {
		return err
	}
	names := segments(x.Path)
	dir, err := s.directory(x.Path)
	if err != nil {
		return err
	}
	op := &namespace.TakeSnapshot{Name: x.Name, Root: dir, Path: "/" + strings.Join(names, "/")}
	return named("snapshot "+x.Name, s.engine.TakeSnapshot(ctx, op, !x.Crash))
}

// DropSnapshot implements admin.Node.
func (p *Process) DropSnapshot(ctx context.Context, x admin.Snapshot) error {
	s, err := p.led(ctx, "remove snapshot", x.Namespace)
	if err != nil {
		return err
	}
	return named("snapshot "+x.Name, s.engine.DropSnapshot(ctx, x.Name))
}

// Schedule implements admin.Node.
func (p *Process) Schedule(ctx context.Context, ns string) (admin.Schedule, error) {
	s, err := p.served(ctx, "schedule", ns)
	if err != nil {
		return admin.Schedule{}, err
	}
	v, done := s.group.state.View()
	defer done()
	return admin.Schedule{Namespace: ns, Tiers: namespace.SnapshotSchedule(v)}, nil
}

// SetSchedule implements admin.Node.
func (p *Process) SetSchedule(ctx context.Context, x admin.Schedule) error {
	s, err := p.led(ctx, "schedule", x.Namespace)
	if err != nil {
		return err
	}
	return named("schedule", s.engine.SetSchedule(ctx, x.Tiers))
}

// past lists the snapshots that a directory shows, as they were taken.
func past(ctx context.Context, fs fabric.FS, dir fabric.Ino) (out []fabric.Entry, err error) {
	list, err := fs.Lookup(ctx, dir, fabric.SnapshotDir)
	if err != nil {
		return nil, err
	}
	for e, err := range fs.ReadDir(ctx, list.Ino, fabric.Pos{}) {
		if err != nil {
			return nil, err
		}
		out = append(out, e)
	}
	return out, nil
}

// History implements admin.Node. It follows the path, which may have named another file then. A
// snapshot of a directory below the portal's root is found if the file's own directory shows it.
func (p *Process) History(ctx context.Context, portal, path string) ([]admin.Version, error) {
	x, err := p.spoke.Site.Portal(portal)
	if err != nil {
		return nil, &fabric.Error{Op: "portal " + portal, Code: fabric.CodeOf(err)}
	}
	fs, names := x.As(fabric.Root()), segments(path)
	if len(names) == 0 {
		return nil, &fabric.Error{Op: "history of a portal", Code: fabric.Invalid}
	}
	roots, err := past(ctx, fs, fs.Root())
	if err != nil {
		return nil, err
	}
	type seen struct {
		fabric.Entry
		path []string
	}
	var all []seen
	for _, e := range roots {
		all = append(all, seen{e, names})
	}
	now, err := fs.Walk(ctx, fs.Root(), names)
	if len(now) >= len(names)-1 && len(names) > 1 {
		near, err := past(ctx, fs, now[len(names)-2].Ino)
		if err != nil {
			return nil, err
		}
		for _, e := range near {
			if !slices.ContainsFunc(all, func(s seen) bool { return s.Name == e.Name }) {
				all = append(all, seen{e, names[len(names)-1:]})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b seen) int { return cmp.Compare(a.Cookie, b.Cookie) })
	var out []admin.Version
	add := func(a fabric.Attr, names ...string) {
		if n := len(out) - 1; n >= 0 && out[n].Attr.Ino.Live() == a.Ino.Live() && out[n].Attr.Iver == a.Iver {
			out[n].Snapshots = append(out[n].Snapshots, names...)
			return
		}
		out = append(out, admin.Version{Snapshots: names, Attr: a})
	}
	for _, s := range all {
		if attrs, err := fs.Walk(ctx, s.Attr.Ino, s.path); err == nil {
			add(attrs[len(attrs)-1], s.Name)
		}
	}
	if err == nil {
		add(now[len(now)-1])
	}
	if len(out) == 0 {
		return nil, &fabric.Error{Op: path, Code: fabric.NotExist}
	}
	return out, nil
}

// Restore implements admin.Node.
func (p *Process) Restore(ctx context.Context, r admin.Restore) error {
	from := segments(r.Path)
	fs, a, err := p.look(ctx, r.Portal, strings.Join(append([]string{fabric.SnapshotDir, r.Snapshot}, from...), "/"))
	if err != nil {
		return err
	}
	to := segments(r.To)
	if r.To == "" {
		to = from
	}
	if len(to) == 0 {
		return restoreAll(ctx, fs, a.Ino, fs.Root())
	}
	_, dir, err := p.look(ctx, r.Portal, strings.Join(to[:len(to)-1], "/"))
	if err != nil {
		return err
	}
	return restore(ctx, fs, a, dir.Ino, to[len(to)-1])
}

// restore puts what was, a file or a tree, at a name. Files there are replaced, each in one step;
// what was not in the snapshot stays.
func restore(ctx context.Context, fs fabric.FS, was fabric.Attr, dir fabric.Ino, name string) error {
	spec := fabric.NodeSpec{Type: was.Type, Mode: was.Mode, Rdev: was.Rdev}
	var made fabric.Attr
	var err error
	switch was.Type {
	case fabric.TypeFile:
		if made, _, err = fs.Make(ctx, dir, "", spec); err != nil {
			return err
		}
		if _, err = fs.Clone(ctx, made.Ino, []fabric.Part{{Ino: was.Ino, Len: -1}}); err == nil {
			if err = describe(ctx, fs, was, made.Ino); err == nil {
				_, _, err = fs.Replace(ctx, made.Ino, dir, name, fabric.Cond{})
			}
		}
		if err != nil {
			fs.Discard(ctx, made.Ino) // what is left goes with the session
		}
		return named("restore "+name, err)
	case fabric.TypeSymlink:
		if spec.Target, err = fs.ReadLink(ctx, was.Ino); err != nil {
			return err
		}
	}
	made, _, err = fs.Make(ctx, dir, name, spec)
	if fabric.CodeOf(err) == fabric.Exist {
		if made, err = fs.Lookup(ctx, dir, name); err == nil && made.Type != was.Type {
			err = fmt.Errorf("something else is there: %w", fabric.Exist)
		}
	}
	if err != nil {
		return named("restore "+name, err)
	}
	if was.Type == fabric.TypeDir {
		if err := restoreAll(ctx, fs, was.Ino, made.Ino); err != nil {
			return err
		}
	}
	return named("restore "+name, describe(ctx, fs, was, made.Ino))
}

func restoreAll(ctx context.Context, fs fabric.FS, was, dir fabric.Ino) error {
	for e, err := range fs.ReadDir(ctx, was, fabric.Pos{}) {
		if err != nil {
			return err
		}
		a, err := fs.Stat(ctx, e.Attr.Ino)
		if err != nil {
			return err
		}
		if err := restore(ctx, fs, a, dir, e.Name); err != nil {
			return err
		}
	}
	return nil
}

// describe gives an inode the owner, mode, times and extended attributes that another had.
func describe(ctx context.Context, fs fabric.FS, was fabric.Attr, ino fabric.Ino) error {
	names, err := fs.ListXattr(ctx, was.Ino)
	if err != nil {
		return err
	}
	for _, name := range names {
		value := make([]byte, fabric.MaxXattrValue)
		n, err := fs.Xattr(ctx, was.Ino, name, value)
		if err != nil {
			return err
		}
		if err := fs.SetXattr(ctx, ino, name, value[:n], fabric.XattrAny); err != nil {
			return err
		}
	}
	if _, err := fs.SetAttr(ctx, ino, fabric.SetAttr{Set: fabric.SetUID | fabric.SetGID, UID: was.UID, GID: was.GID}); err != nil {
		return err
	}
	_, err = fs.SetAttr(ctx, ino, fabric.SetAttr{Set: fabric.SetMode | fabric.SetAtime | fabric.SetMtime, Mode: was.Mode, Atime: was.Atime, Mtime: was.Mtime})
	return err
}
