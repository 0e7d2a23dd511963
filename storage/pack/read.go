package pack

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
)

// errGone is an indexed blob whose pack the bucket does not have.
var errGone = fmt.Errorf("its pack is gone: %w", storage.ErrCorrupt)

// remember keeps a pack that was just written, because it is likely to be read next. It takes over buf, which is the
// pooled buffer of body or nil.
func (s *Store) remember(key string, body []byte, buf *[]byte) {
	sp := &span{key: key, end: int64(len(body)), body: body, buf: buf}
	s.readMu.Lock()
	defer s.readMu.Unlock()
	s.chunks.dropPack(key)
	s.chunks.add(sp)
}

func (s *Store) spansFor(r run) *spans {
	if r.places[0].Kind == storage.Node {
		return &s.tails
	}
	return &s.chunks
}

// read returns a run's bytes from the BlobCache, from memory or from the bucket.
func (s *Store) read(ctx context.Context, c storage.Class, r run) result {
	res := result{run: r}
	dst := func() []byte {
		if res.buf == nil {
			res.buf = bufpool.Get(int(r.end - r.off))
			res.data = *res.buf
		}
		return res.data
	}
	if r.cached {
		if res.verified = s.readCached(r, dst()); res.verified {
			return res
		}
	}
	st, scattered := s.noteRead(r)
	first := s.plan(c, r, st, r.off)
	if scattered && first.span == nil && s.preloadFor(ctx, c, r) && s.readCached(r, dst()) {
		res.verified = true
		return res
	}
	if first.end < r.end {
		res.err = s.readPieces(ctx, c, r, st, first, dst())
	} else if body := s.await(ctx, c, first); body != nil {
		res.data, res.span = body[r.off-first.span.off:r.end-first.span.off], first.span
	} else {
		s.release(first.span)
		res.err = s.ranged(ctx, c, r.places[0].Key, r.off, dst())
	}
	return res
}

// readPieces fills dst with a run that has several pieces. It gets them side by side, because each may wait for a GET.
func (s *Store) readPieces(ctx context.Context, c storage.Class, r run, st *stream, first piece, dst []byte) error {
	pieces := []piece{first}
	for end := first.end; end < r.end; end = pieces[len(pieces)-1].end {
		pieces = append(pieces, s.plan(c, r, st, end))
	}
	var reads errgroup.Group
	next := r.off
	for _, p := range pieces {
		off := next
		next = p.end
		reads.Go(func() error {
			defer s.release(p.span)
			part := dst[off-r.off : p.end-r.off]
			if body := s.await(ctx, c, p); body != nil {
				copy(part, body[off-p.span.off:])
				return nil
			}
			return s.ranged(ctx, c, r.places[0].Key, off, part)
		})
	}
	return reads.Wait()
}

// release ends the use of a span that plan has returned, or of nil.
func (s *Store) release(sp *span) {
	if sp != nil {
		s.readMu.Lock()
		defer s.readMu.Unlock()
		sp.release()
	}
}

// noteRead credits the allowances for a run and returns its stream, or nil for a run of nodes. scattered reports that
// the run does not go on from where an earlier one has ended, and is no stream's stray read either.
func (s *Store) noteRead(r run) (st *stream, scattered bool) {
	s.readMu.Lock()
	defer s.readMu.Unlock()
	s.chunks.allowance.earn(r.wanted)
	s.tails.allowance.earn(r.wanted)
	if first := r.places[0]; first.Kind != storage.Node {
		st = s.streams.note(first.Location, r.off, r.end-r.off, int64(s.cfg.Gap))
		return st, st.reads == 1 && !s.streams.isStreamed(first.Key)
	}
	return nil, false
}

// piece says how to get the bytes of a run up to end.
type piece struct {
	end   int64
	span  *span  // contains them, and must be released; nil if they need a GET of their own
	owner *spans // not nil if span is new in there, and the caller must fill it
}

// plan decides how to get the bytes of a run from off on.
func (s *Store) plan(c storage.Class, r run, st *stream, off int64) piece {
	l := r.places[0].Location
	if r.end > l.Size {
		return piece{end: r.end}
	}
	s.readMu.Lock()
	defer s.readMu.Unlock()
	cache := &s.chunks
	in, from, to := cache.around(l.Key, off, l.Size)
	if in == nil && st == nil {
		cache = &s.tails
		in, from, to = cache.around(l.Key, off, l.Size)
	}
	if in != nil {
		end := min(r.end, in.end)
		cache.use(in, end-off)
		return piece{end: end, span: in}
	}
	if reach := s.reach.bytes(); to-from > reach {
		from, to = off, min(to, endOfGet(off, r.end, reach))
	}
	if to <= r.end {
		return piece{end: to}
	}

	sp := &span{key: l.Key, off: off, end: r.end, changed: make(chan struct{}), users: 1}
	memory := cache.room()
	room := min(to-r.end, memory-(r.end-off))
	switch {
	case room <= 0:
	case st == nil && c == storage.Scrub:
		sp.end += min(room, maxTail) // maintenance wants all nodes
	case st == nil:
		sp.unused = cache.allowance.spend(min(room, maxTail))
		sp.end += sp.unused
	case (st.resumed || st.long) && cache.allowance.balance >= 0 && to-from <= memory:
		// A stream that has proved itself gets all that is within reach, even if that overdraws the allowance.
		if sp.end = to; st.reads == 1 && st.resumed {
			sp.off = from // this request may have overtaken those for the start of the pack
		}
		sp.unused = sp.end - sp.off - (r.end - off)
		cache.allowance.balance -= sp.unused
	case cache.allowance.balance >= min(minAhead, room): // a smaller read-ahead rarely saves a GET
		sp.unused = cache.allowance.spend(min(room, st.window(l.Size, int64(s.cfg.Whole))))
		sp.end += sp.unused
	}
	if sp.off == off && sp.end == r.end {
		return piece{end: r.end}
	}
	sp.users++ // for its GET
	cache.pending += sp.end - sp.off
	cache.addAhead(sp, func() {
		s.readMu.Lock()
		defer s.readMu.Unlock()
		cache.unhold(sp)
	})
	return piece{end: r.end, span: sp, owner: cache}
}

// ranged is one GET.
func (s *Store) ranged(ctx context.Context, c storage.Class, key string, off int64, dst []byte) error {
	began := time.Now()
	err := s.getObject(ctx, c, key, off, dst)
	if err == nil {
		s.reach.note(len(dst), time.Since(began))
	}
	if errors.Is(err, storage.ErrNotExist) {
		err = fmt.Errorf("%w: %v", errGone, err)
	}
	return ofBucket(err)
}

// ofBucket maps a bucket error to what clients should see. If the bucket refuses the hub's credentials or settings,
// that is not about them or their data, so they wait until an operator has fixed it.
func ofBucket(err error) error {
	if errors.Is(err, storage.ErrDenied) || errors.Is(err, storage.ErrInvalid) {
		return fmt.Errorf("%w: %v", storage.ErrUnavailable, err)
	}
	return err
}
