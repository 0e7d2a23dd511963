package spoke

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/storage"
)

// flusher flushes files that have lingered, several at once.
func (s *Spoke) flusher() {
	tick := time.NewTicker(max(s.cfg.Linger/4, 10*time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-s.kick:
		case <-s.ctx.Done():
			return
		}
		s.returnIdle()
		now := s.deps.Boot()
		s.mu.Lock()
		var due []*file
		for _, n := range s.dirty {
			if n.file.lingered(now, s.cfg.Linger, s.backlog.last[n.ino] == 0) {
				due = append(due, n.file)
			}
		}
		s.mu.Unlock()
		for _, f := range due {
			if !f.flush.TryLock() {
				continue // it is being flushed
			}
			places := s.flushing
			if f.inline() {
				places = s.inlining
			}
			select {
			case places <- struct{}{}:
			case <-s.ctx.Done():
				f.flush.Unlock()
				return
			}
			s.done.Go(func() {
				leave := sync.OnceFunc(func() { <-places })
				defer leave()
				defer f.flush.Unlock()
				together := func(ctx context.Context, blobs []storage.Blob, last bool) error {
					if !last {
						return s.store(ctx, blobs)
					}
					b, err := s.batcher.Join(ctx, blobs, func() bool { return f.wanted.Load() > 0 })
					if err != nil {
						return err
					}
					leave() // others may cut their files meanwhile
					return b.Wait(ctx)
				}
				if err := s.flushLocked(s.ctx, f, false, together); err != nil && s.ctx.Err() == nil {
					s.deps.Slog.Warn("a flush failed and is tried again", "ino", f.ino, "err", err)
					pauseFor(s.ctx, 200*time.Millisecond)
				}
			})
		}
	}
}

// FlushAll publishes all that is dirty now.
func (s *Spoke) FlushAll(ctx context.Context) error {
	s.mu.Lock()
	var all []*file
	for _, n := range s.dirty {
		all = append(all, n.file)
	}
	s.mu.Unlock()
	errs := []error{s.drain(ctx)}
	for _, f := range all {
		errs = append(errs, s.flushFile(ctx, f, false))
	}
	return errors.Join(errs...)
}

// flushFile publishes what is dirty of a file now (fsync), and gives W back with it if drop.
func (s *Spoke) flushFile(ctx context.Context, f *file, drop bool) error {
	if err := s.turnToFlush(ctx, f); err != nil {
		return err
	}
	defer f.flush.Unlock()
	return s.flushLocked(ctx, f, drop, s.atOnce)
}

// turnToFlush takes f.flush, and hurries the flush that has it.
func (s *Spoke) turnToFlush(ctx context.Context, f *file) error {
	if f.flush.TryLock() {
		return nil
	}
	f.wanted.Add(1)
	defer f.wanted.Add(-1)
	s.batcher.Flush()
	return f.flush.Acquire(ctx)
}

// flushLocked makes the content of a moment the hub's: upload, then publish. f.flush is held.
func (s *Spoke) flushLocked(ctx context.Context, f *file, drop bool, store content.Putter) error {
	ss, err := s.session(ctx)
	if err != nil {
		return err
	}
	s.mu.Lock()
	right, _ := ss.held.Right(f.ino)
	moved := s.moved(f)
	f.mu.Lock()
	s.mu.Unlock()
	if !f.dirty || f.adrift || f.unsettled {
		defer f.mu.Unlock()
		if f.dirty {
			return &fabric.Error{Op: "flush", Ino: f.ino, Code: fabric.Unavailable}
		}
		return nil
	}
	v := content.Version{Base: f.base, Over: append(content.Overlay(nil), f.over...), Size: f.size, Whole: f.whole, Sent: &f.sent}
	f.sent.Store(0)
	op := &namespace.Publish{Ino: f.ino, Base: f.seen, Mtime: f.mtime, Atime: f.atime, Ctime: f.ctime, Changes: max(1, f.local),
		KillPriv: f.kill, DropW: drop, Unheld: right&rights.W == 0}
	seq, fenced := f.seq, f.fenced
	f.out, f.local = op, op.Changes
	f.mu.Unlock()
	if moved && !fenced {
		ours, err := s.stillMarked(ctx, f.ino)
		if err != nil {
			return err
		}
		fenced = !ours
	}
	if fenced {
		return s.refused(f, fabric.Fenced)
	}

	res, err := s.offer(ctx, ss, &v, op, store, func(a fabric.Attr) { s.published(f, op, a, seq) })
	if errors.Is(err, storage.ErrChanged) { // as if another had written it
		return s.refused(f, fabric.Fenced)
	}
	if err != nil {
		return err
	}
	if res.Code != fabric.OK {
		return s.refused(f, res.Code)
	}
	f.mu.Lock()
	left := f.written()
	f.mu.Unlock()
	s.spent(f, left, res.Attr.Used-v.Base.Used)
	return nil
}

// moved says whether another has changed what a file's dirty writes are laid over, which happens when the
// session was lost (A27). mu is held.
func (s *Spoke) moved(f *file) bool {
	n := s.inodes[f.ino]
	if n == nil || n.file != f || !n.known || n.state.Partial {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return !s.sameContent(&n.state.Content, &f.base)
}

// offerTries is how often a content is offered whose root was not pinned any more. Each failure means
// that another file got the same content meanwhile.
const offerTries = 10

// offer uploads a version and publishes it by op. Two files that get the same content at once share the
// pin of its root, which ends with the first publish (A41): the other one asks for it again. taken is called
// if the hub takes it, before any further step touches the file.
func (s *Spoke) offer(ctx context.Context, ss *session, v *content.Version, op *namespace.Publish, store content.Putter, taken func(fabric.Attr)) (res namespace.OpResult, err error) {
	for range offerTries {
		if op.Content, err = s.upload(ctx, v, store); err != nil {
			return res, &fabric.Error{Op: "flush", Ino: op.Ino, Code: storageCode(err), Err: err}
		}
		var done func()
		if done, err = s.publishing(ctx, op.Ino); err == nil {
			res, err = s.publishOp(ss, op.Ino, op)
		}
		if err == nil && res.Code == fabric.OK {
			taken(res.Attr)
		}
		done()
		if err != nil || res.Code != fabric.Invalid || op.Content.Root.IsZero() {
			break
		}
	}
	return res, err
}

// published lays what the hub has now under the file, and frees the journal.
func (s *Spoke) published(f *file, op *namespace.Publish, a fabric.Attr, seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.base, f.iver, f.whole = op.Content, a.Iver, false
	f.seen = max(f.seen, a.Iver)
	f.over.DropThrough(seq)
	f.kill, f.urgent = f.kill && f.killed > seq, false
	kept := f.places[:0]
	for _, r := range f.places {
		if r.seq > seq {
			kept = append(kept, r)
		} else {
			s.jrn.Done(r.place)
		}
	}
	if f.places = kept; f.out != nil {
		f.out, f.local = nil, f.local-op.Changes
	}
	if f.dirty = f.seq > seq; !f.dirty {
		f.atime = 0
		f.mtime = a.Mtime
		f.size = op.Content.Size
		delete(s.dirty, f.ino)
	} else {
		f.since = s.deps.Boot()
	}
	if n := s.inodes[f.ino]; n != nil && n.file == f && n.known {
		if newer := n.state.Attr; newer.Iver > a.Iver { // a change of the name was answered first
			newer.Size, newer.Used, newer.Mtime = a.Size, a.Used, a.Mtime
			a = newer
		}
		n.state.Attr, n.state.Content = a, op.Content // Partial stays: xattrs may have changed meanwhile
		n.state.Xattrs = withoutDescription(n.state.Xattrs)
	}
	// A note for the replay; it may be lost, which costs a look.
	s.jrn.Append(journal.Record{Type: journal.Published, Ino: f.ino, Base: a.Iver, Seq: seq}, nil)
}

// withoutDescription drops the attribute that goes with any change of content.
func withoutDescription(x []namespace.Xattr) []namespace.Xattr {
	for i := range x {
		if x[i].Name == fabric.ContentXattr {
			return append(append([]namespace.Xattr(nil), x[:i]...), x[i+1:]...)
		}
	}
	return x
}

// refused handles a publish that the hub will never take: the inode is gone, or another changed
// it after W was lost. What is dirty is parked, unless nobody can want it.
func (s *Spoke) refused(f *file, code fabric.Code) error {
	if code == fabric.Stale && !f.hasPromised() {
		s.mu.Lock()
		delete(s.dirty, f.ino)
		s.mu.Unlock()
		f.abandon()
		return nil
	}
	if code == fabric.Fenced || code == fabric.Stale {
		if err := s.parkRest(s.ctx, f); err != nil {
			return err
		}
		return fabric.Fenced
	}
	return &fabric.Error{Op: "publish", Ino: f.ino, Code: code}
}

// storageCode maps an error of storage or journal to a code, once.
func storageCode(err error) fabric.Code {
	switch {
	case err == nil:
		return fabric.OK
	case errors.Is(err, storage.ErrUnavailable), errors.Is(err, storage.ErrNotExist), errors.Is(err, context.DeadlineExceeded):
		return fabric.Unavailable
	case errors.Is(err, storage.ErrCorrupt), errors.Is(err, storage.ErrChanged), errors.Is(err, io.ErrUnexpectedEOF):
		return fabric.Corrupt
	case errors.Is(err, storage.ErrNoSpace), errors.Is(err, journal.ErrFull):
		return fabric.NoSpace
	case errors.Is(err, storage.ErrDenied):
		return fabric.Denied
	}
	return fabric.CodeOf(err)
}

// sync makes a file durable at the hub (1.5). A caller that gives up leaves the flush to go on: a publish is sent
// until its outcome is known, which takes as long as the node is cut off.
func (s *Spoke) sync(ctx context.Context, ino fabric.Ino) error {
	s.mu.Lock()
	n := s.inodes[ino]
	var f *file
	if n != nil {
		f = n.file
	}
	s.mu.Unlock()
	if f == nil {
		return nil
	}
	if err := s.turnToFlush(ctx, f); err != nil {
		return err
	}
	done := make(chan error, 1)
	s.done.Go(func() {
		err := s.flushLocked(s.ctx, f, false, s.atOnce)
		f.flush.Unlock()
		done <- err
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ended(ctx)
	}
}
