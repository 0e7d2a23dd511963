package spoke

import (
	"context"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
)

// Clone implements fabric.FS. It publishes the sources, and the new content then refers to their chunks.
func (v *view) Clone(ctx context.Context, dst fabric.Ino, parts []fabric.Part) (fabric.Change, error) {
	if err := v.checkWritable(dst); err != nil {
		return fabric.Change{}, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.s.clone(ctx, dst, parts, v)
}

// cloneTries bounds how often an unconditional clone starts over because one of its files changed.
const cloneTries = 8

// clone makes dst the concatenation of parts.
func (s *Spoke) clone(ctx context.Context, dst fabric.Ino, parts []fabric.Part, v *view) (ch fabric.Change, err error) {
	free := !slices.ContainsFunc(parts, func(p fabric.Part) bool { return p.Cond.Iver != 0 })
	end := s.parts.Uploads.UsePins()
	defer func() { end(err != nil) }()
	retry := s.parts.Uploads.NewPinRetry()
	for tries := 1; ; {
		var op *namespace.Clone
		err = s.parts.Hub.Refetch(ctx, v.fetchLimit(), func() error {
			op = &namespace.Clone{Dst: dst}
			return s.compose(ctx, op, parts, v)
		})
		if err == nil {
			ch, err = s.publishClone(ctx, op, v)
			if retry.NoteOutcome(op.Content.Root, fabric.CodeOf(err)) {
				continue
			}
		}
		if !free || fabric.CodeOf(err) != fabric.Precondition || tries == cloneTries {
			return ch, err
		}
		tries++
	}
}

// compose builds the content of a clone and records the versions of its sources.
func (s *Spoke) compose(ctx context.Context, op *namespace.Clone, parts []fabric.Part, v *view) error {
	c, end := s.parts.Uploads.Compose(ctx)
	defer end()
	total := int64(0)
	for i, p := range parts {
		st, err := v.prepareCloneSource(ctx, &p)
		if err != nil {
			return err
		}
		if total += p.Len; total > fabric.MaxFileSize {
			return fabric.TooBig
		}
		op.Sources = append(op.Sources, namespace.Source{Ino: p.Ino, Iver: st.Iver})
		if p.Len == st.Size && total == p.Len && i == len(parts)-1 { // all other parts are empty
			op.Content = st.Content
			return s.checkAtSource(ctx, &st)
		}
		if err := c.Add(&st.Content, p.Off, p.Len); err != nil {
			return &fabric.Error{Op: fmt.Sprint("clone of part ", i), Ino: p.Ino, Code: content.Code(err), Err: err}
		}
	}
	composed, err := c.Finish()
	if err != nil {
		return &fabric.Error{Op: "clone", Ino: op.Dst, Code: content.Code(err), Err: err}
	}
	op.Content = composed
	return nil
}

// prepareCloneSource publishes a source, checks that the caller may read the part, and fills in its length.
func (v *view) prepareCloneSource(ctx context.Context, p *fabric.Part) (st namespace.Inode, err error) {
	if err := v.s.parts.Files.Sync(ctx, p.Ino); err != nil {
		return st, err
	}
	if st, err = v.s.parts.Hub.Resolver().LoadInode(ctx, p.Ino, true); err != nil {
		return st, err
	}
	if p.Len == -1 {
		p.Len = st.Size - p.Off
	}
	if st.Type != fabric.TypeFile {
		return st, fabric.Invalid
	}
	if err := v.require(ctx, &st.Attr, fabric.PermRead); err != nil {
		return st, err
	}
	switch {
	case p.Cond.Iver != 0 && p.Cond.Iver != st.Iver:
		return st, fabric.Precondition
	case p.Off < 0 || p.Len < 0 || p.Off > st.Size-p.Len:
		return st, fabric.Invalid
	}
	return st, nil
}

// publishClone replaces the target's content under W. Pending writes to the target are published first, because the
// clone may be refused and because its version and times continue from theirs.
func (s *Spoke) publishClone(ctx context.Context, op *namespace.Clone, v *view) (ch fabric.Change, err error) {
	for {
		f, attr, err := s.parts.Files.OpenForWrite(ctx, op.Dst)
		if err != nil {
			return ch, err
		}
		if v.who.May(&attr, fabric.PermWrite) == 0 && !v.who.Owns(&attr) {
			return ch, fabric.Denied
		}
		if v.dropsPrivileges(&attr) { // before the new content can be executed
			op := &namespace.SetAttr{Ino: op.Dst, Set: fabric.SetAttr{Set: fabric.SetKillPriv}, Who: v.who}
			if _, err := s.parts.Commands.Run(ctx, op, v.who.From); err != nil {
				return ch, err
			}
		}
		if err := s.parts.Files.Sync(ctx, op.Dst); err != nil {
			return ch, err
		}
		if ch, ok, err := s.parts.Files.TryClone(ctx, f, op, v.who.From); ok || err != nil {
			return ch, err
		}
	}
}
