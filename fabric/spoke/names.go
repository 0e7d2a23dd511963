package spoke

import (
	"cmp"
	"context"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Make creates an inode. A regular file without a name is a temporary one, for Replace or Discard. If the op is deferred,
// the hub may not have it on return; v.who.Commit says how durable it is by then.
func (v *view) Make(ctx context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (fabric.Attr, fabric.Change, error) {
	if err := cmp.Or(v.checkWritable(dir), v.checkNewName(dir, name)); err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	if name != "" || spec.Type != fabric.TypeFile {
		if c := fabric.CheckName(name); c != fabric.OK {
			return fabric.Attr{}, fabric.Change{}, c
		}
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	spec.Target = strings.Clone(spec.Target)
	if spec.Type != fabric.TypeSymlink {
		spec.Mode = v.p.current().NewMode(spec.Mode)
	}
	op := &namespace.Make{Dir: dir, Name: strings.Clone(name), Spec: spec, Who: v.who, WantW: spec.Type == fabric.TypeFile}
	if spec.Type == fabric.TypeFile {
		op.Content.Inline = []byte{}
	}
	by := v.caller(ctx)
	r, err := v.s.parts.Changes.Do(ctx, by, op)
	if v.s.parts.Changes.FreeUndoLog(ctx, by, err) {
		r, err = v.s.parts.Changes.Do(ctx, by, op)
	}
	if err != nil {
		return fabric.Attr{}, r.Dir, err
	}
	if v.who.Commit == fabric.CommitReply && !v.s.parts.Changes.MayDefer(&by) && name != "" {
		v.s.parts.Hub.ListForCreates(dir)
	}
	return v.s.parts.Meta.ResultAttr(&r), r.Dir, nil
}

// Link implements fabric.FS.
func (v *view) Link(ctx context.Context, ino, dir fabric.Ino, name string) (fabric.Attr, fabric.Change, error) {
	if err := cmp.Or(v.checkWritable(ino, dir), v.checkNewName(dir, name)); err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	r, err := v.s.parts.Changes.Do(ctx, v.caller(ctx), &namespace.Link{Ino: ino, Dir: dir, Name: strings.Clone(name), Who: v.who})
	return v.s.parts.Meta.ResultAttr(&r), r.Dir, err
}

// Replace publishes a file's writes and then gives it a name, so no site sees the name without the content. It is never
// deferred.
func (v *view) Replace(ctx context.Context, ino, dir fabric.Ino, name string, cond fabric.Cond) (fabric.Attr, fabric.Change, error) {
	if err := cmp.Or(v.checkWritable(ino, dir), v.checkNewName(dir, name)); err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	by := v.caller(ctx)
	ops := []namespace.Op{&namespace.Replace{Ino: ino, Dir: dir, Name: strings.Clone(name), Cond: cond, Who: v.who}}
	if err := v.s.parts.Changes.EnterJobDirs(by, ops[0]); err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	if err := v.s.parts.Files.Sync(ctx, ino); err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	if v.who.Commit == fabric.CommitSync { // a mount links a temporary file in this way, and has waited for one upload already
		if err := v.s.parts.Changes.AwaitTurn(ctx, by); err != nil {
			return fabric.Attr{}, fabric.Change{}, err
		}
	}
	if d := caller.DescriptionOf(ctx); d != nil && d.Value != nil {
		ops = append(ops, &namespace.SetXattr{Ino: ino, Name: fabric.ContentXattr, Value: d.Value, Who: v.who})
	}
	r, err := v.s.parts.Changes.RunAfterOtherNodes(ctx, by, ops[0], ops[1:]...)
	v.s.parts.Changes.NoteJobChange(by, ops[0], &r)
	return v.s.parts.Meta.ResultAttr(&r), r.Dir, err
}

// Rename implements fabric.FS.
func (v *view) Rename(
	ctx context.Context, from fabric.Ino, old string, to fabric.Ino, name string, m fabric.RenameMode,
) (src, dst fabric.Change, err error) {
	err = cmp.Or(v.checkWritable(from, to), v.checkNewName(to, name))
	if err == nil && m == fabric.RenameExchange {
		err = v.checkNewName(from, old)
	}
	if err != nil {
		return src, dst, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	op := &namespace.Rename{From: from, Old: strings.Clone(old), To: to, Name: strings.Clone(name), Mode: m, Who: v.who}
	r, err := v.s.parts.Changes.Do(ctx, v.caller(ctx), op)
	return r.Dir, r.Dir2, err
}

// Remove implements fabric.FS.
func (v *view) Remove(ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, cond fabric.Cond) (fabric.Change, error) {
	if err := v.checkWritable(dir); err != nil {
		return fabric.Change{}, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	op := &namespace.Remove{Dir: dir, Name: strings.Clone(name), Kind: k, Cond: cond, Who: v.who}
	r, err := v.s.parts.Changes.Do(ctx, v.caller(ctx), op)
	return r.Dir, err
}

// Discard implements fabric.FS.
func (v *view) Discard(ctx context.Context, ino fabric.Ino) error {
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.s.parts.Orphans.DiscardTmpfile(ctx, ino)
}
