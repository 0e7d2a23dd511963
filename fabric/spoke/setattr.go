package spoke

import (
	"context"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// SetAttr implements fabric.FS.
func (v *view) SetAttr(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (ch fabric.Change, err error) {
	if err := v.writes(ino); err != nil {
		return ch, err
	}
	if !v.s.allowed.Load().Gives(&set) {
		return ch, fabric.Denied
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	if ch, err = v.setAttr(ctx, ino, set); err == nil && v.who.Commit == fabric.CommitReply && set.Set&(fabric.SetSize|setTimes) != 0 {
		err = inDoubt(v.commit(ctx, ino)) // they may have been set as a write is made
	}
	return ch, err
}

// Extend implements fabric.Extender.
func (h *handle) Extend(ctx context.Context, size int64) (fabric.Change, error) {
	if size < 0 {
		return fabric.Change{}, fabric.Invalid
	}
	_, ch, err := h.modify(ctx, change{record: journal.Record{Type: journal.Truncate}, append: true, min: size})
	return ch, err
}

// setTimes are the bits that set a time.
const setTimes = fabric.SetAtime | fabric.SetMtime | fabric.SetAtimeNow | fabric.SetMtimeNow

// setAttr cuts a file here, under W, since a size is content; the rest is an op.
func (v *view) setAttr(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (ch fabric.Change, failure error) {
	a, err := v.s.stat(ctx, ino)
	if err != nil {
		return ch, err
	}
	ch.Before, ch.After = a.Version(), a
	once := set.Set&fabric.SetGuard != 0 && v.who.Op != [16]byte{}
	if set.Set&fabric.SetGuard != 0 && set.Guard != a.Ctime {
		if once {
			return v.setBefore(ctx, ino, set)
		}
		return ch, fabric.Precondition
	}
	if err := v.maySet(&a, &set); err != nil {
		return ch, err
	}
	if set.Set&fabric.SetSize != 0 {
		cut, err := v.s.cut(ctx, ino, set.Size, v.kills(&a), v.who.From)
		if err != nil {
			return ch, err
		}
		ch.After = cut.After
		defer func() { failure = inDoubt(failure) }() // the size is set, whatever becomes of the rest
	}
	if set.Set &^= fabric.SetSize | fabric.SetGuard; set.Set == 0 && !once {
		return ch, nil
	}
	if !once {
		if c, ok, err := v.times(ctx, &ch.After, set); ok || err != nil {
			return c, err
		}
	}
	if v.s.overtakes(ino, set.Set) {
		if err := v.s.sync(ctx, ino); err != nil {
			return ch, err
		}
	}
	r, err := v.run(ctx, &namespace.SetAttr{Ino: ino, Set: set, Who: v.who})
	if err != nil {
		return ch, err
	}
	ch.After = v.s.afterSet(ino, set, &r.Attr)
	return ch, nil
}

// times sets the times of a file that has unpublished writes; ok is false for all else.
func (v *view) times(ctx context.Context, a *fabric.Attr, set fabric.SetAttr) (ch fabric.Change, ok bool, err error) {
	if set.Set&^setTimes != 0 || !v.who.Owns(a) {
		return ch, false, nil
	}
	v.s.mu.Lock()
	n := v.s.inodes[a.Ino]
	var f *file
	if n != nil {
		f = n.file
	}
	v.s.mu.Unlock()
	if f == nil {
		return ch, false, nil
	}
	if ch, ok, err = v.s.setTimes(n, f, set); ok {
		v.s.invalidate(ctx, []fabric.Key{{Kind: fabric.KeyAttr, Ino: a.Ino}}, v.who.From)
	}
	return ch, ok, err
}

// afterSet lets explicit times win over those of writes that are not published yet (case F4).
func (s *Spoke) afterSet(ino fabric.Ino, set fabric.SetAttr, a *fabric.Attr) fabric.Attr {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.inodes[ino]
	if n == nil || n.file == nil {
		return *a
	}
	if set.Set&(fabric.SetMtime|fabric.SetMtimeNow) != 0 {
		n.file.mu.Lock()
		n.file.mtime = a.Mtime
		n.file.mu.Unlock()
	}
	out := *a
	n.file.overlayAttr(&out)
	return out
}

// maySet refuses all of a change if a part of it is not allowed: the size is set here, the rest at
// the hub, and an error must change nothing.
func (v *view) maySet(a *fabric.Attr, set *fabric.SetAttr) error {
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

// overtakes says whether a publish that is to come, or is under way, would undo what is set at the
// hub now: it carries times, and takes privileges away.
func (s *Spoke) overtakes(ino fabric.Ino, set fabric.SetBits) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.inodes[ino]
	if n == nil || n.file == nil {
		return false
	}
	n.file.mu.Lock()
	defer n.file.mu.Unlock()
	return n.file.dirty && (set&setTimes != 0 || set&fabric.SetMode != 0 && n.file.kill)
}

// kills says whether a change of content by this caller drops setuid and setgid.
func (v *view) kills(a *fabric.Attr) bool {
	return v.who.UID != 0 && a.Mode&(fabric.ModeSetuid|fabric.ModeSetgid) != 0
}
