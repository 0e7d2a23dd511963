package spoke

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/manifest"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
)

// strand keeps what is dirty from being flushed after the hub came out of a backup (A46): files may be
// gone there, and versions may mean other contents.
func (s *Spoke) strand() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.dirty {
		n.file.mu.Lock()
		n.file.adrift, n.file.whole = true, true
		n.file.mu.Unlock()
	}
}

// salvage publishes a dirty file if the hub has the content that it was written over, and parks it
// otherwise. It tries until the session ends: nobody else has these bytes.
func (s *Spoke) salvage(ctx context.Context, f *file) {
	var pause time.Duration
	for {
		err := s.ashore(ctx, f)
		if err == nil || !backoff(ctx, &pause) {
			return
		}
		s.deps.Slog.Error("dirty data from before the restore cannot be saved yet", "ino", f.ino, "err", err)
	}
}

func (s *Spoke) ashore(ctx context.Context, f *file) error {
	_, err := s.acquire(ctx, rights.Want{Ino: f.ino, Right: rights.W, Wait: true})
	if err != nil && fabric.CodeOf(err) != fabric.Stale {
		return err
	}
	var there namespace.Inode // as the hub has it
	s.mu.Lock()
	if n := s.inodes[f.ino]; n != nil && n.known && err == nil {
		there = n.state
	}
	s.mu.Unlock()
	f.mu.Lock()
	same := there.Ino != 0 && !bornAfter(&there.Attr, f.ctime) && there.Iver == f.iver && s.sameContent(&there.Content, &f.base)
	if same {
		f.adrift, f.urgent = false, true
	}
	f.mu.Unlock()
	if same {
		s.wake()
		return nil
	}
	return s.parkRest(ctx, f)
}

// parkRest is park for a file whose base may be gone.
func (s *Spoke) parkRest(ctx context.Context, f *file) error {
	err := s.park(ctx, f)
	if errors.Is(err, storage.ErrNotExist) {
		// Neither the hub nor this cache has all that was under the writes: they are kept without it.
		s.deps.Slog.Error("a file is lost but for what was not published", "ino", f.ino)
		f.mu.Lock()
		f.base = namespace.Content{}
		f.mu.Unlock()
		err = s.park(ctx, f)
	}
	return err
}

// sameContent also knows inline content after the hub has moved it into a pack (A49).
func (s *Spoke) sameContent(a, b *namespace.Content) bool {
	if len(b.Inline) > 0 {
		a, b = b, a
	}
	if len(a.Inline) > 0 && a.Size == b.Size && !b.Root.IsZero() {
		_, root := manifest.Single(s.hasher, a.Inline)
		return root.Ref == b.Root
	}
	return a.Size == b.Size && a.Root == b.Root && (a.Inline == nil) == (b.Inline == nil) && bytes.Equal(a.Inline, b.Inline)
}

// fenced reports whether an open file may no longer be used: its locks were lost, or it is a mount's and the hub has
// gone back in time, so that its inode number may be another file's. NFS handles carry the history themselves.
func (h *handle) fenced() bool {
	return h.lost.Load() || h.v.who.Commit == fabric.CommitSync && h.history != h.s.history.Load()
}

// bornAfter reports whether an inode was created after the last write to its number. It is then another file: a
// hub that was rolled back has given the number out again.
func bornAfter(a *fabric.Attr, written fabric.Time) bool { return written != 0 && a.Btime > written }
