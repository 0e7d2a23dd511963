package spoke

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage"
)

// A read checks its right, copies from one version of the file (the published content under the unpublished writes),
// and checks the right again. ReadAt has the only retry loop.

// maxReadTries bounds how often a read starts over because its right or its journal records went away.
const maxReadTries = 64

// ReadAt implements fabric.File.
func (h *handle) ReadAt(ctx context.Context, p []byte, off int64) (int, error) {
	if err := h.v.checkPermitted(); err != nil {
		return 0, err
	}
	if h.mode&fabric.OpenRead == 0 {
		return 0, fabric.Denied
	}
	if off < 0 {
		return 0, fabric.Invalid
	}
	ctx, cancel := h.v.withFailAfter(ctx)
	defer cancel()
	retry, begun := fetchRetry{limit: h.v.fetchLimit()}, false
	defer retry.end()
	for tries := 0; tries < maxReadTries; {
		n, ok, err := h.tryRead(ctx, p, off, &begun)
		switch {
		case errors.Is(err, journal.ErrDone) && h.fixed == nil: // the writes were published meanwhile
		case err != nil:
			if err := retry.again(ctx, h.s, err); err != nil {
				return 0, &fabric.Error{Op: "read", Ino: h.ino, Code: storageCode(err), Err: err}
			}
			continue
		case h.fenced():
			return 0, fabric.Fenced
		case ok:
			h.s.bytesRead.Add(int64(n))
			return n, nil
		}
		retry.end()
		tries++
		begun = false
	}
	return 0, fabric.Unavailable
}

// tryRead makes one attempt. ok is false if the right was lost meanwhile. begun records that an attempt has started:
// a recall repeats its invalidation for each new read, and retries must not count as new.
func (h *handle) tryRead(ctx context.Context, p []byte, off int64, begun *bool) (n int, ok bool, err error) {
	s := h.s
	if h.v.p.snapshot != nil {
		n, err := h.readSnapshot(ctx, p, off)
		return n, true, err
	}
	if h.fixed != nil {
		n, err := h.readFixed(ctx, p, off)
		return n, true, err
	}
	s.mu.Lock()
	nd := s.meta.inodes[h.ino]
	held := s.meta.readable(nd)
	if nd != nil && !*begun && s.sess.rights.Recalled(h.ino) {
		nd.readsDuringRecall++
	}
	*begun = true
	var v content.Version
	if held {
		v = nd.version()
	}
	s.mu.Unlock()
	if !held {
		// A reply without a grant is correct for this call, and is used once.
		st, ok, err := s.fetchInodeForRead(ctx, h.v.resolver(), h.ino)
		if !ok {
			return 0, false, err
		}
		n, err := h.readVersion(ctx, s.versionOf(h.ino, &st), p, off)
		return n, true, err
	}
	if n, err = h.readVersion(ctx, &v, p, off); err != nil {
		return 0, false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return n, s.meta.readable(s.meta.inodes[h.ino]), nil
}

// readVersion reads from one version and reports the read to the prefetch engine.
func (h *handle) readVersion(ctx context.Context, v *content.Version, p []byte, off int64) (int, error) {
	if err := h.checkSameObject(v); err != nil || off >= v.Size {
		return 0, err
	}
	p = p[:min(int64(len(p)), v.Size-off)]
	r := h.beginRead(v, off, int64(len(p)))
	defer r.end()
	return len(p), h.s.content.Read(ctx, v, p, off, storage.Demand,
		&content.Reader{Missed: r.missed, WholeSmallFiles: speculates(h.access.Mode), File: uint64(h.ino)})
}

// beginRead describes a read to the prefetch engine, which learns of it when it misses or ends.
func (h *handle) beginRead(v *content.Version, off, n int64) observedRead {
	r := observedRead{s: h.s, access: h.access, repeated: h.readAtOpen}
	r.access.Op = prefetch.Read
	r.access.Off = off
	r.access.Len = min(n, v.Base.Size-off)
	r.access.Size = v.Base.Size
	return r
}

// fetchInodeForRead fetches the inode for a read that has no valid read right.
//
// It must not block at the hub during a recall, or it deadlocks: the hub waits for our ack, the ack waits for the
// kernel to invalidate its pages, and the kernel waits for this read. If an invalidation is already running, we ask
// for a reply without a grant. If one starts while we wait, we return ok == false and the caller retries.
//
// It does wait for an ack that is on its way. A request that overtook the ack would get the old content without a grant,
// and nothing would make the kernel drop those pages.
func (s *Spoke) fetchInodeForRead(ctx context.Context, r resolver, ino fabric.Ino) (st namespace.Inode, ok bool, err error) {
	r.forRead = true
	s.mu.Lock()
	err = s.awaitLocked(ctx, func() bool { return s.inflight.acks[ino] == 0 || s.inflight.invalidations[ino] > 0 })
	urgent := s.inflight.invalidations[ino] > 0
	s.mu.Unlock()
	if err != nil {
		return st, false, err
	}
	if urgent {
		st, err = r.acquireFull(ctx, rights.Want{Ino: ino, Right: rights.R, Wait: true, Urgent: true})
		return st, err == nil, err
	}
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.awaitLocked(asking, func() bool { return s.inflight.invalidations[ino] > 0 }) == nil {
			cancel()
		}
	}()
	if st, err = r.loadInode(asking, ino, true); err != nil && asking.Err() != nil && ctx.Err() == nil {
		return st, false, nil
	}
	return st, err == nil, err
}

// versionOf returns the current content of a file, including unpublished writes.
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
	switch n := s.meta.inodes[ino]; { // a publish may have finished since st was read
	case n == nil:
	case n.state.Iver >= st.Iver && !n.state.Partial:
		v, a = n.version(), s.meta.attrOf(n)
	case n.file != nil && n.file.covers(st.Iver):
		v, a = n.file.snapshot(), s.meta.attrOf(n)
	}
	a.Size = v.Size
	return &v, a
}

// NextData implements fabric.File.
func (h *handle) NextData(ctx context.Context, off int64) (start, end int64, err error) {
	if err := h.v.checkPermitted(); err != nil {
		return 0, 0, err
	}
	ctx, cancel := h.v.withFailAfter(ctx)
	defer cancel()
	r := h.v.resolver()
	v := h.fixed
	if v == nil {
		st, err := r.loadInode(ctx, h.ino, true)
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
