package spoke

import (
	"context"
	"iter"
	"path"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// auditedView is a view that reports what its caller does to Deps.Audit.
type auditedView struct{ *view }

// RecordAccess implements fabric.AccessRecorder.
func (p *portal) RecordAccess(who fabric.Origin, action, name, why string) {
	if p.audits() {
		origin := who // copied here, so that a portal without an audit allocates nothing
		full := path.Join("/", path.Join(p.path...), path.Join("/", name))
		p.s.deps.Audit(fabric.Access{Origin: &origin, Portal: p.name, Action: action, Path: full, Refused: why})
	}
}

func (p *portal) audits() bool { return p.current().Audit && p.s.deps.Audit != nil }

func isRefusal(err error) bool {
	code := fabric.CodeOf(err)
	return code == fabric.Denied || code == fabric.NotOwner || code == fabric.ReadOnly
}

// record reports a call that succeeded, was refused or may have changed something. Other failures accessed nothing.
func (v auditedView) record(a fabric.Access, err error) {
	switch code := fabric.CodeOf(err); {
	case a.Path == "":
		return
	case isRefusal(err):
		a.Refused = code.String()
	case code == fabric.Unknown, code == fabric.Fenced:
		a.Uncertain = true
	case err != nil:
		return
	}
	a.Origin = v.who.Origin
	a.Portal = v.p.name
	v.s.deps.Audit(a)
}

func (v auditedView) recordInode(action string, ino fabric.Ino, err error) {
	v.record(fabric.Access{Action: action, Path: v.pathOf(ino, ""), Ino: ino}, err)
}

// pathOf returns the path by which the node last found an inode, followed by name unless that is empty. It returns ""
// for a file that is still waiting for its first name.
func (v auditedView) pathOf(ino fabric.Ino, name string) string {
	if t := v.p.snapshot; t != nil {
		return v.s.parts.Meta.CheckedPath(ino, name, t.Root, "/"+path.Join(v.p.path...))
	}
	return v.s.parts.Meta.CheckedPath(ino, name, 0, "")
}

// Open implements fabric.FS.
func (v auditedView) Open(ctx context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	f, err := v.view.Open(ctx, ino, m)
	if m&fabric.OpenWrite != 0 {
		v.recordInode(fabric.ActionWrite, ino, err)
	}
	if m&fabric.OpenRead != 0 && (err == nil || m&fabric.OpenWrite == 0) {
		v.recordInode(fabric.ActionRead, ino, err)
	}
	return f, err
}

// Access implements fabric.FS. An NFS client asks for all permissions before it opens a file or enters a directory, and
// then refuses by itself. Only an answer with none at all is certain to end that way.
func (v auditedView) Access(ctx context.Context, ino fabric.Ino, want fabric.Perm) (fabric.Perm, error) {
	got, err := v.view.Access(ctx, ino, want)
	if err == nil && got == 0 && want == fabric.PermRead|fabric.PermWrite|fabric.PermExec {
		v.recordInode(fabric.ActionRead, ino, fabric.Denied)
	}
	return got, err
}

// Lookup implements fabric.FS.
func (v auditedView) Lookup(ctx context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	a, err := v.view.Lookup(ctx, dir, name)
	if isRefusal(err) {
		v.record(fabric.Access{Action: fabric.ActionLookup, Path: v.pathOf(dir, name)}, err)
	}
	return a, err
}

// Walk implements fabric.FS.
func (v auditedView) Walk(ctx context.Context, dir fabric.Ino, names []string) ([]fabric.Attr, error) {
	found, err := v.view.Walk(ctx, dir, names)
	if isRefusal(err) {
		v.record(fabric.Access{Action: fabric.ActionLookup, Path: v.pathOf(dir, strings.Join(names, "/"))}, err)
	}
	return found, err
}

// ReadDir implements fabric.FS. It records a listing at its first result.
func (v auditedView) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		recorded := false
		for e, err := range v.view.ReadDir(ctx, dir, from) {
			if !recorded {
				v.recordInode(fabric.ActionList, dir, err)
			}
			if recorded = true; !yield(e, err) {
				return
			}
		}
		if !recorded {
			v.recordInode(fabric.ActionList, dir, nil)
		}
	}
}

// Make implements fabric.FS. A file without a name is recorded by Replace.
func (v auditedView) Make(ctx context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (fabric.Attr, fabric.Change, error) {
	a, c, err := v.view.Make(ctx, dir, name, spec)
	if name != "" || isRefusal(err) {
		v.record(fabric.Access{Action: fabric.ActionCreate, Path: v.pathOf(dir, name), Ino: a.Ino}, err)
	}
	return a, c, err
}

// Link implements fabric.FS.
func (v auditedView) Link(ctx context.Context, ino, dir fabric.Ino, name string) (fabric.Attr, fabric.Change, error) {
	access := fabric.Access{Action: fabric.ActionLink, Path: v.pathOf(ino, ""), To: v.pathOf(dir, name), Ino: ino}
	if access.Path == "" {
		access.Action = fabric.ActionCreate
		access.Path = access.To
		access.To = ""
	}
	a, c, err := v.view.Link(ctx, ino, dir, name)
	v.record(access, err)
	return a, c, err
}

// Replace implements fabric.FS.
func (v auditedView) Replace(ctx context.Context, ino, dir fabric.Ino, name string, cond fabric.Cond) (fabric.Attr, fabric.Change, error) {
	a, c, err := v.view.Replace(ctx, ino, dir, name, cond)
	v.record(fabric.Access{Action: fabric.ActionWrite, Path: v.pathOf(dir, name), Ino: ino}, err)
	return a, c, err
}

// Rename implements fabric.FS.
func (v auditedView) Rename(
	ctx context.Context, from fabric.Ino, old string, to fabric.Ino, name string, m fabric.RenameMode,
) (src, dst fabric.Change, err error) {
	src, dst, err = v.view.Rename(ctx, from, old, to, name, m)
	a := fabric.Access{Action: fabric.ActionRename, Path: v.pathOf(from, old), To: v.pathOf(to, name)}
	if v.record(a, err); m == fabric.RenameExchange {
		a.Path, a.To = a.To, a.Path
		v.record(a, err)
	}
	return src, dst, err
}

// Remove implements fabric.FS.
func (v auditedView) Remove(
	ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, cond fabric.Cond,
) (fabric.Change, error) {
	c, err := v.view.Remove(ctx, dir, name, k, cond)
	v.record(fabric.Access{Action: fabric.ActionDelete, Path: v.pathOf(dir, name)}, err)
	return c, err
}

// SetAttr implements fabric.FS.
func (v auditedView) SetAttr(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (fabric.Change, error) {
	c, err := v.view.SetAttr(ctx, ino, set)
	if set.Set&fabric.SetSize != 0 {
		v.recordInode(fabric.ActionWrite, ino, err)
	}
	if set.Set&^fabric.SetSize != 0 {
		v.recordInode(fabric.ActionSetAttr, ino, err)
	}
	return c, err
}

// SetXattr implements fabric.FS.
func (v auditedView) SetXattr(ctx context.Context, ino fabric.Ino, name string, value []byte, m fabric.XattrMode) error {
	err := v.view.SetXattr(ctx, ino, name, value, m)
	v.recordInode(fabric.ActionSetAttr, ino, err)
	return err
}

// RemoveXattr implements fabric.FS.
func (v auditedView) RemoveXattr(ctx context.Context, ino fabric.Ino, name string) error {
	err := v.view.RemoveXattr(ctx, ino, name)
	v.recordInode(fabric.ActionSetAttr, ino, err)
	return err
}

// MakeCopies implements fabric.Copier.
func (v auditedView) MakeCopies(ctx context.Context, dir fabric.Ino, copies []fabric.Copy) ([]fabric.Ino, error) {
	made, err := v.view.MakeCopies(ctx, dir, copies)
	for i, c := range copies {
		access := fabric.Access{Action: fabric.ActionCreate, Path: v.pathOf(dir, c.Name)}
		if err == nil {
			access.Ino = made[i]
		}
		if err != nil || access.Ino != 0 {
			v.recordInode(fabric.ActionRead, c.Of, err)
			v.record(access, err)
		}
	}
	return made, err
}

// Clone implements fabric.FS.
func (v auditedView) Clone(ctx context.Context, dst fabric.Ino, parts []fabric.Part) (fabric.Change, error) {
	c, err := v.view.Clone(ctx, dst, parts)
	for i := range parts {
		v.recordInode(fabric.ActionRead, parts[i].Ino, err)
	}
	v.recordInode(fabric.ActionWrite, dst, err)
	return c, err
}
