package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
)

// SetAttr changes attributes. A size is set locally before the rest goes to the hub, so after Unknown only the size may have
// changed.
func (v *view) SetAttr(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (ch fabric.Change, err error) {
	if err := v.checkWritable(ino); err != nil {
		return ch, err
	}
	if !v.s.access.Load().Gives(&set) {
		return ch, fabric.Denied
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	if ch, err = v.setAttr(ctx, ino, set); err == nil && v.who.Commit != fabric.CommitSync && set.Set&(fabric.SetSize|dirty.TimeBits) != 0 {
		err = env.InDoubt(v.s.parts.Changes.Commit(ctx, v.caller(ctx), ino)) // sizes and times may have been set in the journal only
	}
	return ch, err
}

// setAttr sets a size locally under W, like any change of content, and the other attributes with an op.
func (v *view) setAttr(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (ch fabric.Change, failure error) {
	a, err := v.s.parts.Hub.Resolver().Stat(ctx, ino)
	if err != nil {
		return ch, err
	}
	ch.Before, ch.After = a.Version(), a
	once := set.Set&fabric.SetGuard != 0 && v.who.Op != [16]byte{}
	if set.Set&fabric.SetGuard != 0 && set.Guard != a.Ctime {
		if once {
			return v.setAttrRetransmitted(ctx, ino, set)
		}
		return ch, fabric.Precondition
	}
	if err := v.checkSetAttr(&a, &set); err != nil {
		return ch, err
	}
	if set.Set&fabric.SetSize != 0 {
		cut, err := v.truncate(ctx, &a, set.Size)
		if err != nil {
			return ch, err
		}
		ch.After = cut.After
		defer func() { failure = env.InDoubt(failure) }() // the size is set even if the rest fails
	}
	if set.Set &^= fabric.SetSize | fabric.SetGuard; set.Set == 0 && !once {
		return ch, nil
	}
	if !once {
		if c, ok, err := v.setTimesLocally(ctx, &ch.After, set); ok || err != nil {
			return c, err
		}
	}
	if v.s.parts.Meta.File(ino).PublishWouldUndo(set.Set) {
		if err := v.s.parts.Files.Sync(ctx, ino); err != nil {
			return ch, err
		}
	}
	r, err := v.s.parts.Changes.Do(ctx, v.caller(ctx), &namespace.SetAttr{Ino: ino, Set: set, Who: v.who})
	if err != nil {
		return ch, err
	}
	ch.After = v.s.applyExplicitTimes(ino, set, &r.Attr)
	return ch, nil
}

// setTimesLocally handles a SetAttr of only times on a dirty file. ok is false in every other case.
func (v *view) setTimesLocally(ctx context.Context, a *fabric.Attr, set fabric.SetAttr) (ch fabric.Change, ok bool, err error) {
	if set.Set&^dirty.TimeBits != 0 || !v.who.Owns(a) {
		return ch, false, nil
	}
	if ch, ok, err = v.s.parts.Files.SetTimes(a.Ino, set); ok {
		v.s.parts.Observers.Invalidate(ctx, []fabric.Key{{Kind: fabric.KeyAttr, Ino: a.Ino}}, v.who.From)
	}
	return ch, ok, err
}

// applyExplicitTimes lets explicit times win over those of writes that are not published yet.
func (s *Spoke) applyExplicitTimes(ino fabric.Ino, set fabric.SetAttr, a *fabric.Attr) fabric.Attr {
	out := *a
	if f := s.parts.Meta.File(ino); f != nil {
		if set.Set&(fabric.SetMtime|fabric.SetMtimeNow) != 0 {
			f.SetMtime(a.Mtime)
		}
		f.OverlayAttr(&out)
	}
	return out
}

// checkSetAttr checks permissions before a size is set. The size is set here and the rest at the hub, and a refusal
// must change nothing.
func (v *view) checkSetAttr(a *fabric.Attr, set *fabric.SetAttr) error {
	if set.Set&fabric.SetSize == 0 {
		return nil // the hub checks the rest
	}
	switch {
	case a.Type == fabric.TypeDir:
		return fabric.IsDir
	case a.Type != fabric.TypeFile || set.Size < 0:
		return fabric.Invalid
	case set.Size > fabric.MaxFileSize:
		return fabric.TooBig
	case v.who.May(a, fabric.PermWrite) == 0 && !v.who.Owns(a):
		return fabric.Denied
	}
	if c := namespace.MaySet(&v.who, a, set); c != fabric.OK {
		return c
	}
	return nil
}

// dropsPrivileges reports whether a change of content by this caller drops setuid and setgid.
func (v *view) dropsPrivileges(a *fabric.Attr) bool {
	return v.who.UID != 0 && a.Mode&(fabric.ModeSetuid|fabric.ModeSetgid) != 0
}

// setAttrRetransmitted handles a guarded SetAttr whose guard fails. Its own first attempt may have moved the ctime, and
// only the hub knows whether there was one.
func (v *view) setAttrRetransmitted(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (ch fabric.Change, err error) {
	set.Set &^= fabric.SetSize // the hub never sets a size
	r, err := v.s.parts.Commands.Run(ctx, &namespace.SetAttr{Ino: ino, Set: set, Who: v.who}, v.who.From)
	return fabric.Change{Before: r.Before, After: r.Attr}, err
}
