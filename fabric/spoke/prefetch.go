package spoke

import (
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/gate"
	walk "github.com/spokefs/spokefs/prefetch/listing"
	"github.com/spokefs/spokefs/prefetch/stream"
)

// prefetcher decides what is fetched before it is asked for; ahead.go fetches it.
type prefetcher struct {
	streams atomic.Uint32 // the last number given to an open file
	queued  atomic.Int64  // bytes admitted that the cache has not been asked for yet

	mu     sync.Mutex // guards what follows; no other is taken under it
	gate   *gate.Gate
	access prefetch.Access // here, so that it needs no allocation
}

func newPrefetcher(cfg *Config) *prefetcher {
	models := []prefetch.Predictor{stream.New(cfg.ReadAhead)}
	if cfg.Ahead > 0 {
		models = append(models, walk.New(cfg.Ahead, cfg.Inodes))
	}
	return &prefetcher{gate: gate.New(cfg.Prefetch, models...)}
}

// observe shows an access to the models and queues what the gate admits. content is that of a Read.
func (s *Spoke) observe(a prefetch.Access, content *namespace.Content) {
	var within, others aheadOf
	p := s.prefetch
	a.At = s.deps.Boot()
	p.mu.Lock()
	p.access = a
	for _, b := range p.gate.Step(&p.access, p.queued.Load()+s.cache.Warming()) {
		if content != nil && b.Ino == a.Ino {
			within = aheadOf{content: *content, off: b.Off, n: b.Len}
		} else {
			others.files, others.n = append(others.files, b), others.n+b.Len
		}
	}
	p.mu.Unlock()
	if within.n > 0 && !s.content.Resident(content, within.off, within.n) {
		s.later(within)
	}
	if len(others.files) > 0 {
		s.later(others)
	}
}

// listed takes a page of a listing, and begins to list its subdirectories: whoever walks a tree
// wants those next, and one after the other they would cost a round trip each.
func (s *Spoke) listed(page []fabric.Entry) {
	if s.cfg.Ahead < 0 {
		return
	}
	var dirs []fabric.Ino
	for i := range page {
		switch a := &page[i].Attr; {
		case a.Type == fabric.TypeFile:
			s.observe(prefetch.Access{Op: prefetch.List, Ino: a.Ino, Size: a.Size, Cookie: page[i].Cookie}, nil)
		case a.Type == fabric.TypeDir && !s.knowsAll(a.Ino):
			dirs = append(dirs, a.Ino)
		}
	}
	if len(dirs) > 0 {
		s.later(aheadOf{dirs: dirs})
	}
}

// knowsAll says whether a directory can be listed without the hub.
func (s *Spoke) knowsAll(dir fabric.Ino) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.dir(dir)
	return d != nil && d.complete
}
