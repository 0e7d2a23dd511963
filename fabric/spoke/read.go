package spoke

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage"
)

// A read checks its right, copies from one version of the file (the published content under the unpublished writes),
// and checks the right again. handle.read has the only retry loop.

// maxReadTries bounds how often a read starts over because its right or its journal records went away.
const maxReadTries = 64

// ReadAt implements fabric.File.
func (h *handle) ReadAt(ctx context.Context, p []byte, off int64) (int, error) {
	if h.follows(ctx) {
		return h.follow(ctx, p, off)
	}
	return h.read(ctx, p, off)
}

func (h *handle) read(ctx context.Context, p []byte, off int64) (int, error) {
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
	retry, begun := remote.FetchRetry{Limit: h.v.fetchLimit()}, false
	defer retry.End()
	for tries := 0; tries < maxReadTries; {
		n, ok, err := h.tryRead(ctx, p, off, &begun)
		switch {
		case errors.Is(err, journal.ErrDone) && h.fixed == nil: // the writes were published meanwhile
		case err != nil:
			if err := retry.Again(ctx, h.s.parts.Hub, err); err != nil {
				return 0, &fabric.Error{Op: "read", Ino: h.ino, Code: content.Code(err), Err: err}
			}
			continue
		case h.fenced():
			return 0, fabric.Fenced
		case ok:
			h.s.bytesRead.Add(int64(n))
			return n, nil
		}
		retry.End()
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
	v, held := s.parts.Meta.BeginRead(h.ino, !*begun)
	*begun = true
	if !held {
		// A reply without a grant is correct for this call, and is used once.
		st, ok, err := h.loadForRead(ctx, off)
		if !ok {
			return 0, false, err
		}
		loaded, _ := s.parts.Meta.Version(h.ino, &st)
		n, err := h.readVersion(ctx, loaded, p, off)
		return n, true, err
	}
	if n, err = h.readVersion(ctx, &v, p, off); err != nil {
		return 0, false, err
	}
	return n, s.parts.Meta.Readable(h.ino), nil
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
	r := observedRead{h: h, access: h.access, repeated: h.readAtOpen}
	r.access.Op = prefetch.Read
	r.access.Off = off
	r.access.Len = min(n, v.Base.Size-off)
	r.access.Size = v.Base.Size
	h.noteRead(&r.access)
	return r
}

// readFixed reads the version that a file had when it was opened. If its writes have left the journal since, the
// published content stands in, provided that it is still the same version.
func (h *handle) readFixed(ctx context.Context, p []byte, off int64) (int, error) {
	n, err := h.readVersion(ctx, h.fixed, p, off)
	if errors.Is(err, journal.ErrDone) {
		if st, e := h.v.resolver().LoadInode(ctx, h.ino, true); e == nil {
			if version, attr := h.s.parts.Meta.Version(h.ino, &st); attr.Iver == h.attr.Iver {
				return h.readVersion(ctx, version, p, off)
			}
		}
	}
	return n, err
}

// readSnapshot reads a file of a snapshot's portal.
func (h *handle) readSnapshot(ctx context.Context, p []byte, off int64) (int, error) {
	r := h.v.resolver()
	r.ForRead = true
	v := h.inSnapshot.Load()
	if v == nil {
		st, err := r.LoadInode(ctx, h.ino, false)
		if err != nil {
			return 0, err
		}
		v = &content.Version{Base: st.Content, Size: st.Size}
		h.inSnapshot.Store(v)
	} else if _, err := r.snapshot.Header(ctx, r.Resolver, h.ino); err != nil {
		return 0, err
	}
	return h.readVersion(ctx, v, p, off)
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
		st, err := r.LoadInode(ctx, h.ino, true)
		if err != nil {
			return 0, 0, err
		}
		v, _ = h.s.parts.Meta.Version(h.ino, &st)
	}
	if off < 0 {
		return 0, 0, fabric.Invalid
	}
	start, end = h.s.content.NextData(ctx, v, off)
	return start, end, nil
}
