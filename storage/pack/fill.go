package pack

import (
	"context"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/internal/stack"
	"github.com/spokefs/spokefs/storage"
)

// This file fills spans from the bucket. S3 takes 0.2 s to send a pack, so each reader goes on as soon as its own bytes are there.

// await returns the bytes of a piece's span, at least up to the piece's end, and begins to read them if that is up to the caller.
// It returns nil if there is no span or its GET failed; the caller then reads only what it needs, and gets its own error.
func (s *Store) await(ctx context.Context, c storage.Class, p piece) []byte {
	switch {
	case p.span == nil:
		return nil
	case p.owner == nil:
		return s.awaitBytes(ctx, p)
	case p.span.end-p.end < 2*partial.Step: // too little would be left to be worth a goroutine
		s.fill(ctx, c, p)
		return s.awaitBytes(ctx, p)
	}
	// The GET outlasts the caller's fetch, unless that is cancelled before it has its bytes.
	getting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer cancel()
		defer context.AfterFunc(s.running, cancel)()
		stack.GrowForBucket()
		s.fill(getting, c, p)
	}()
	body := s.awaitBytes(ctx, p)
	if body == nil {
		cancel()
		<-ended
	}
	return body
}

// awaitBytes is await for a span whose GET has begun.
func (s *Store) awaitBytes(ctx context.Context, p piece) []byte {
	for {
		s.readMu.Lock()
		body, changed := p.span.body, p.span.changed
		s.readMu.Unlock()
		if p.span.off+int64(len(body)) >= p.end {
			return body
		}
		if changed == nil {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// fill makes the GET of a piece's new span, and ends that GET's use of the span.
func (s *Store) fill(ctx context.Context, c storage.Class, p piece) {
	sp := p.span
	buf := bufpool.Get(int(sp.end - sp.off))
	ctx = partial.Watch(ctx, *buf, func(filled int) {
		s.readMu.Lock()
		defer s.readMu.Unlock()
		close(sp.changed)
		sp.body, sp.changed = (*buf)[:filled], make(chan struct{})
	})
	err := s.ranged(ctx, c, sp.key, sp.off, *buf)

	s.readMu.Lock()
	defer s.readMu.Unlock()
	close(sp.changed)
	sp.buf, sp.changed = buf, nil
	p.owner.pending -= sp.end - sp.off
	if err == nil {
		sp.body = *buf
	} else {
		p.owner.drop(sp)
	}
	if !sp.awaited() {
		p.owner.unhold(sp)
	}
	sp.release()
}
