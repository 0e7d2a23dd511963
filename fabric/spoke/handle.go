package spoke

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage"
)

// handle implements fabric.File.
type handle struct {
	history uint64 // the namespace's at the open
	v       *view
	s       *Spoke
	ino     fabric.Ino
	mode    fabric.OpenMode
	fixed   *content.Version // of OpenFixed
	lost    atomic.Bool      // a lock taken through it was lost, so its reads and syncs fail
	attr    fabric.Attr      // of fixed
	parks   uint64           // the inode's, as far as this file's user knows; Spoke.mu guards it

	access prefetch.Access // describes the file to the prefetch cache
	closed atomic.Bool
}

// Open implements fabric.FS.
func (v *view) Open(ctx context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	ctx, cancel := v.reading(ctx)
	defer cancel()
	if m&fabric.OpenWrite != 0 {
		ctx = strict(ctx)
		if err := v.writes(ino); err != nil {
			return nil, err
		}
		if m&fabric.OpenFixed != 0 {
			return nil, fabric.Invalid
		}
	}
	s := v.s
	began := s.deps.Boot()
	cached := s.opening(ino, 1) // before the right is asked for: an unlink elsewhere asks who has it open
	var st namespace.Inode
	err := s.unheld(ctx, ino)
	if err == nil {
		st, err = s.full(ctx, ino, true)
	}
	if err == nil {
		err = v.mayOpen(&st.Attr, m)
	}
	if err == nil && !s.keep(&st.Attr) {
		err = fabric.Stale
	}
	if err != nil {
		s.opening(ino, -1)
		return nil, err
	}
	h := &handle{history: s.history.Load(), v: v, s: s, ino: ino, mode: m}
	h.access = prefetch.Access{Op: prefetch.Open, Stream: s.streams.Add(1), Ino: ino, Size: st.Size, Mode: v.p.mode}
	if m&fabric.OpenFixed != 0 {
		h.fixed, h.attr = s.versionWithAttr(ino, &st)
	}
	s.mu.Lock()
	n := s.get(ino)
	h.parks = n.parks
	s.describeLocked(n, &h.access)
	s.mu.Unlock()
	if m&fabric.OpenWrite == 0 {
		s.observeOpen(h.access, cached, began)
	}
	return h, nil
}

func (v *view) mayOpen(a *fabric.Attr, m fabric.OpenMode) error {
	switch a.Type {
	case fabric.TypeFile:
	case fabric.TypeDir:
		return fabric.IsDir
	default:
		return fabric.Invalid
	}
	if m&fabric.OpenOwner != 0 && v.who.Owns(a) {
		return nil
	}
	var want fabric.Perm
	if m&fabric.OpenRead != 0 {
		want |= fabric.PermRead
	}
	if m&fabric.OpenWrite != 0 {
		want |= fabric.PermWrite
	}
	got := v.who.May(a, want)
	if want&^got != 0 {
		return fabric.Denied
	}
	return nil
}

// keep says whether a file that is being opened will last until it is closed. One without a name that other
// nodes alone hold goes with their last close (A30).
func (s *Spoke) keep(a *fabric.Attr) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.get(a.Ino)
	n.kept = n.kept || n.held || a.Nlink > 0
	return n.kept
}

// opening counts an open file, in or out, and reports whether it can be read without the hub.
func (s *Spoke) opening(ino fabric.Ino, d int) (cached bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.get(ino)
	n.opens += d
	return s.readable(n)
}

// versionOf gives the content of this moment, unpublished writes included.
func (s *Spoke) versionOf(ino fabric.Ino, st *namespace.Inode) *content.Version {
	v, _ := s.versionWithAttr(ino, st)
	return v
}

// versionWithAttr is versionOf with the attributes of that same version, which may be newer than st.
func (s *Spoke) versionWithAttr(ino fabric.Ino, st *namespace.Inode) (*content.Version, fabric.Attr) {
	a := st.Attr
	s.mu.Lock()
	defer s.mu.Unlock()
	v := content.Version{Base: st.Content, Size: st.Content.Size}
	switch n := s.inodes[ino]; { // a publish may have been answered since st was
	case n == nil:
	case n.state.Iver >= st.Iver && !n.state.Partial:
		v, a = n.content(), s.attrOf(n)
	case n.file != nil && n.file.covers(st.Iver):
		v, a = n.file.snapshot(), s.attrOf(n)
	}
	a.Size = v.Size
	return &v, a
}

// content gives what a file that is known has now: as it was published last, or with what is written since.
// Spoke.mu is held, so that it is not the one without the other.
func (n *inode) content() content.Version {
	if n.file != nil && !n.file.idle() {
		return n.file.snapshot()
	}
	return content.Version{Base: n.state.Content, Size: n.state.Content.Size}
}

// Ino implements fabric.File.
func (h *handle) Ino() fabric.Ino { return h.ino }

// Stat implements fabric.File.
func (h *handle) Stat(ctx context.Context) (fabric.Attr, error) {
	if h.fixed != nil {
		return h.attr, nil
	}
	return h.v.Stat(ctx, h.ino)
}

// ReadAt implements fabric.File. The right is checked before the bytes are read and after (A7): if
// it went in between, they are read again under a new one.
func (h *handle) ReadAt(ctx context.Context, p []byte, off int64) (int, error) {
	if h.mode&fabric.OpenRead == 0 {
		return 0, fabric.Denied
	}
	if off < 0 {
		return 0, fabric.Invalid
	}
	ctx, cancel := h.v.reading(ctx)
	defer cancel()
	for range 64 {
		n, ok, begun := 0, false, false
		err := h.s.refetch(ctx, h.v.patience(), func() (err error) {
			n, ok, err = h.read(ctx, p, off, &begun)
			return err
		})
		if errors.Is(err, journal.ErrDone) && h.fixed == nil {
			continue // it was published meanwhile
		}
		if err != nil {
			return 0, &fabric.Error{Op: "read", Ino: h.ino, Code: storageCode(err), Err: err}
		}
		if h.fenced() {
			return 0, fabric.Fenced
		}
		if ok {
			h.s.asked.Add(int64(n))
			return n, nil
		}
	}
	return 0, fabric.Unavailable
}

// read reads once; ok is false if the right was lost meanwhile. begun says that an earlier try was made under the
// right: to a recall, which starts over for each new read, all tries are one.
func (h *handle) read(ctx context.Context, p []byte, off int64, begun *bool) (n int, ok bool, err error) {
	s := h.s
	if h.fixed != nil {
		n, err := h.from(ctx, h.fixed, p, off)
		return n, true, err
	}
	s.mu.Lock()
	nd := s.inodes[h.ino]
	held := s.readable(nd)
	if held && !*begun && s.sess.held.Recalled(h.ino) {
		nd.reads++
	}
	var v content.Version
	if held {
		v, *begun = nd.content(), true
	}
	s.mu.Unlock()
	if !held {
		// What came without a grant is right as of the call, and is used once.
		st, ok, err := s.askToRead(ctx, h.ino)
		if !ok {
			return 0, false, err
		}
		n, err := h.from(ctx, s.versionOf(h.ino, &st), p, off)
		return n, true, err
	}
	if n, err = h.from(ctx, &v, p, off); err != nil {
		return 0, false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return n, s.readable(s.inodes[h.ino]), nil
}

// askToRead is full for a read, which must not wait at the hub while observers are told to drop the file: the hub
// would answer after the Ack, which waits for the kernel, which waits for the read (A14). If that begins
// meanwhile, it gives up with no error.
func (s *Spoke) askToRead(ctx context.Context, ino fabric.Ino) (st namespace.Inode, ok bool, err error) {
	ctx = context.WithValue(ctx, readKey{}, true)
	s.mu.Lock()
	urgent := s.flights.drops[ino] > 0
	s.mu.Unlock()
	if urgent {
		st, err = s.acquireFull(ctx, rights.Want{Ino: ino, Right: rights.R, Wait: true, Urgent: true})
		return st, err == nil, err
	}
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.await(asking, func() bool { return s.flights.drops[ino] > 0 }) == nil {
			cancel()
		}
	}()
	if st, err = s.full(asking, ino, true); err != nil && asking.Err() != nil && ctx.Err() == nil {
		return st, false, nil
	}
	return st, err == nil, err
}

// from reads from one version and shows the read to the prefetch cache.
func (h *handle) from(ctx context.Context, v *content.Version, p []byte, off int64) (int, error) {
	if off >= v.Size {
		return 0, nil
	}
	p = p[:min(int64(len(p)), v.Size-off)]
	r := observedRead{s: h.s, access: h.access}
	r.access.Op, r.access.Off, r.access.Len, r.access.Size = prefetch.Read, off, min(int64(len(p)), v.Base.Size-off), v.Base.Size
	defer r.end()
	return len(p), h.s.content.Read(ctx, v, p, off, storage.Demand, &content.Reader{Missed: r.missed, WholeSmallFiles: speculates(h.access.Mode)})
}

// WriteAt implements fabric.File.
func (h *handle) WriteAt(ctx context.Context, p []byte, off int64) (int, fabric.Change, error) {
	var last fabric.Change
	if off < 0 {
		return 0, last, fabric.Invalid
	}
	for done := 0; done < len(p); {
		part := p[done:min(len(p), done+journal.MaxData)]
		c := change{record: journal.Record{Type: journal.Write, Off: off + int64(done), Len: int64(len(part))}, data: part}
		_, ch, err := h.modify(ctx, c)
		if err != nil {
			return done, last, err
		}
		if done == 0 {
			last = ch
		}
		last.After = ch.After
		done += len(part)
	}
	return len(p), last, nil
}

// Append implements fabric.File.
func (h *handle) Append(ctx context.Context, p []byte) (int64, fabric.Change, error) {
	if len(p) > journal.MaxData {
		return 0, fabric.Change{}, fabric.TooBig
	}
	return h.modify(ctx, change{record: journal.Record{Type: journal.Write, Len: int64(len(p))}, data: p, append: true})
}

// Punch implements fabric.File.
func (h *handle) Punch(ctx context.Context, off, n int64) (fabric.Change, error) {
	if off < 0 || n <= 0 || off > fabric.MaxFileSize-n {
		return fabric.Change{}, fabric.Invalid
	}
	_, ch, err := h.modify(ctx, change{record: journal.Record{Type: journal.Punch, Off: off, Len: n}})
	return ch, err
}

// modify makes a change through this handle.
func (h *handle) modify(ctx context.Context, c change) (int64, fabric.Change, error) {
	if h.mode&fabric.OpenWrite == 0 {
		return 0, fabric.Change{}, fabric.Denied
	}
	if err := h.v.granted(); err != nil {
		return 0, fabric.Change{}, err
	}
	ctx, cancel := h.v.bounded(ctx)
	defer cancel()
	if h.v.who.UID != 0 {
		a, err := h.s.stat(ctx, h.ino)
		if err != nil {
			return 0, fabric.Change{}, err
		}
		c.kill = h.v.kills(&a)
	}
	c.skip, c.through = h.v.who.From, h
	return h.s.modify(ctx, h.ino, c)
}

// cut sets a file's size under W.
func (s *Spoke) cut(ctx context.Context, ino fabric.Ino, size int64, kill bool, skip fabric.Watcher) (fabric.Change, error) {
	_, ch, err := s.modify(ctx, ino, change{record: journal.Record{Type: journal.Truncate, Off: size}, kill: kill, skip: skip})
	return ch, err
}

// NextData implements fabric.File.
func (h *handle) NextData(ctx context.Context, off int64) (start, end int64, err error) {
	ctx, cancel := h.v.reading(ctx)
	defer cancel()
	v := h.fixed
	if v == nil {
		st, err := h.s.full(ctx, h.ino, true)
		if err != nil {
			return 0, 0, err
		}
		v = h.s.versionOf(h.ino, &st)
	}
	if off < 0 {
		return 0, 0, fabric.Invalid
	}
	start, end = h.s.content.NextData(ctx, v, off)
	return start, end, nil
}

// Sync implements fabric.File. If what was written has been parked since the last one, it is not in the
// file: Fenced, once (case W3).
func (h *handle) Sync(ctx context.Context) error {
	if h.fenced() {
		return fabric.Fenced
	}
	if err := h.v.Sync(ctx, h.ino); err != nil {
		return err
	}
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	if n := h.s.get(h.ino); n.parks != h.parks {
		h.parks = n.parks
		return fabric.Fenced
	}
	return nil
}

// Close implements fabric.File: the flush of what is dirty starts, and is not waited for.
func (h *handle) Close(context.Context) error {
	if h.closed.Swap(true) {
		return fabric.Invalid
	}
	s := h.s
	s.prefetch.Observe(&prefetch.Access{Op: prefetch.Close, Stream: h.access.Stream, Ino: h.ino})
	s.mu.Lock()
	n := s.get(h.ino)
	n.opens--
	last := n.opens == 0
	told := last && n.told
	if last {
		n.told, n.kept = false, false
	}
	ss := s.sess
	if told {
		s.closed(ss, h.ino)
	}
	f, named := n.file, s.backlog.last[h.ino] == 0
	s.mu.Unlock()
	if f != nil {
		f.mu.Lock()
		f.urgent = f.dirty
		urgent := f.dirty
		f.mu.Unlock()
		if urgent && named { // else when the hub has its name
			s.wake()
		}
	}
	if last {
		s.release(h.ino)
	}
	return nil
}

// closed takes back an Ack's word that a file is open here. If another node has removed it since, it was held for
// this one. A call that is lost costs a hold until the session ends. mu is held.
func (s *Spoke) closed(ss *session, ino fabric.Ino) {
	n := s.inodes[ino]
	if right, _ := ss.held.Right(ino); right != 0 && n.known { // the next Ack tells
		n.held = n.held || n.state.Nlink == 0
		return
	}
	told := s.closing(ino)
	s.done.Go(func() {
		ss.link.Hub.Release(ss.ctx, []rights.Grant{{Ino: ino, Epoch: ss.link.Ticket.Epoch}})
		told()
		now, _ := ss.link.Hub.Peek(ss.ctx, []fabric.Ino{ino})
		if len(now) == 0 || now[0].Ino == 0 || now[0].Nlink > 0 {
			return
		}
		s.mu.Lock()
		if n := s.get(ino); n.opens == 0 {
			n.held = true
		}
		s.mu.Unlock()
		s.release(ino)
	})
}
