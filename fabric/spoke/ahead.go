package spoke

import (
	"context"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage"
)

// aheadOf is something to fetch before it is asked for: a range of a content, or the files that
// follow one in its directory.
type aheadOf struct {
	content namespace.Content
	off, n  int64 // n: of files too, in all
	files   []prefetch.Bid
	dirs    []fabric.Ino
}

// aheadWorkers is how many things are fetched ahead at once: each is a few round trips in a row.
const aheadWorkers = 8

// fetchAhead fetches what may be asked for soon.
func (s *Spoke) fetchAhead() {
	for {
		select {
		case a := <-s.ahead:
			ctx, cancel := context.WithTimeout(s.ctx, 10*time.Second)
			switch {
			case len(a.dirs) > 0:
				s.warmDirs(ctx, a.dirs)
			case len(a.files) > 0:
				s.warmFiles(ctx, a.files)
			default:
				s.warm(ctx, &a.content, a.off, a.n, storage.ReadAhead)
			}
			cancel()
			s.prefetch.queued.Add(-a.n)
		case <-s.ctx.Done():
			return
		}
	}
}

// later queues something to fetch, if there is room.
func (s *Spoke) later(a aheadOf) {
	select {
	case s.ahead <- a:
		s.prefetch.queued.Add(a.n)
	default:
	}
}

// warmDirs lists directories, several at once.
func (s *Spoke) warmDirs(ctx context.Context, dirs []fabric.Ino) {
	var wg sync.WaitGroup
	turns := make(chan struct{}, 2*aheadWorkers)
	for _, dir := range dirs {
		select {
		case turns <- struct{}{}:
		case <-ctx.Done():
			return
		}
		wg.Go(func() {
			defer func() { <-turns }()
			l, err := s.list(ctx, dir, fabric.Pos{})
			for err == nil && !l.eof {
				_, err = l.fetch(ctx)
			}
		})
	}
	wg.Wait()
}

// warm fetches the chunks of a range in the background.
func (s *Spoke) warm(ctx context.Context, c *namespace.Content, off, n int64, class storage.Class) {
	if c.Root.IsZero() {
		return
	}
	if refs, err := s.content.Refs(ctx, class, c, off, n, nil); err == nil {
		s.cache.Warm(refs, class)
	}
}

// warmFiles brings the states of files in one call, then their nodes and chunks in a batch each.
func (s *Spoke) warmFiles(ctx context.Context, files []prefetch.Bid) {
	var wants []rights.Want
	s.mu.Lock()
	for _, b := range files {
		if n := s.inodes[b.Ino]; n == nil || !n.known || n.state.Partial || !s.valid(b.Ino, rights.R) {
			wants = append(wants, rights.Want{Ino: b.Ino, Right: rights.R})
		}
	}
	s.mu.Unlock()
	if len(wants) > 0 {
		if _, err := s.acquireAll(ctx, wants); err != nil {
			return
		}
	}
	var ranges []aheadOf
	var roots []storage.Ref
	s.mu.Lock()
	for _, b := range files {
		if n := s.inodes[b.Ino]; n != nil && n.known && !n.state.Content.Root.IsZero() {
			ranges = append(ranges, aheadOf{content: n.state.Content, off: b.Off, n: b.Len})
			if !s.cache.Has(n.state.Content.Root) {
				roots = append(roots, n.state.Content.Root)
			}
		}
	}
	s.mu.Unlock()
	if len(roots) > 0 {
		s.cache.Fill(ctx, storage.Prefetch, roots)
	}
	for _, r := range ranges {
		s.warm(ctx, &r.content, r.off, r.n, storage.Prefetch)
	}
}
