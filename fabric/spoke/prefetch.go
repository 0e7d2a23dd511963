package spoke

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/ahead"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/starts"
	"github.com/spokefs/spokefs/internal/waits"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/engine"
)

// prefetcher tells the prefetch engine what clients do, and reports what the engine has done. It only reads the metadata
// cache, and never asks the hub.
type prefetcher struct {
	s        *Spoke
	prefetch *engine.Engine
	source   *ahead.Source
	starts   *starts.Service
	streams  atomic.Uint32 // the last number given to an open file

	waits, waited atomic.Int64 // opens and reads that waited for the hub, and for how long together

	totalMu     sync.Mutex // guards the fields below
	total       prefetch.ModelReport
	waitingJobs int
}

func (s *Spoke) startPrefetch() {
	s.prefetcher.s = s
	s.source = ahead.New(metadata{s}, s.content, s.cache, s.deps.Fetching, s.deps.Boot)
	s.starts = starts.New(s.env, startSource{s})
	s.prefetch = engine.Start(
		engine.Config{InFlight: s.cfg.Prefetch, ReadAhead: s.cfg.ReadAhead, StreamsOnly: s.cfg.Ahead < 0},
		engine.Deps{
			Source: s.source, Arrived: s.arrived, SpareRoom: s.spareRoom, Store: s.deps.PrefetchState,
			Namespace: s.info.ID, History: s.info.History, Now: s.deps.Boot, Slog: s.env.Log,
		})
}

// arrived is engine.Deps.Arrived. What a peer sends counts as having crossed a link whole.
func (s *Spoke) arrived() (brought, crossed int64) {
	st := s.cache.Stats()
	return st.FetchedRaw + st.FromPeers, st.Fetched + st.FromPeers
}

// spareRoom is engine.Deps.SpareRoom. It leaves an eighth of the cache for misses on their way through, and for its own overhead.
func (s *Spoke) spareRoom() int64 {
	st := s.cache.Stats()
	return st.Limit - st.Limit/8 - st.Needed
}

// SubmitPlan tells the prefetch cache in which order a job will read files. The caller has checked that the job
// may read them.
func (pf *prefetcher) SubmitPlan(plan prefetch.Plan) error {
	if pf.s.cfg.PrefetchMode == prefetch.Off {
		return nil
	}
	if plan.Root == 0 {
		plan.Root = pf.s.parts.Meta.CommonDir(plan.Files)
	}
	return pf.prefetch.Submit(pf.s.env.Ctx, plan)
}

// Evicted tells the prefetch cache that files were removed from the cache, so that it fetches them for their next job.
func (pf *prefetcher) Evicted(files []fabric.Ino) { pf.prefetch.Evicted(files) }

func (s *Spoke) mayPrefetch() error {
	if s.deps.MayPrefetch == nil {
		return nil
	}
	return s.deps.MayPrefetch()
}

// prefetchMode returns the mode of a portal at this node. A node that has prefetch off overrides the portal.
func (pf *prefetcher) prefetchMode(policy *fabric.Policy) prefetch.Mode {
	mode, err := prefetch.ParseMode(policy.Prefetch)
	if policy.Prefetch == "" || err != nil || pf.s.cfg.PrefetchMode == prefetch.Off {
		return pf.s.cfg.PrefetchMode
	}
	return mode
}

// speculates reports whether a mode fetches a small file whole before anybody has asked for all of it.
func speculates(mode prefetch.Mode) bool { return mode == prefetch.Balanced || mode == prefetch.Eager }

// firstBytes returns the size up to which a file comes whole with the lookup of a name that no listing has
// brought. Whoever looks a file up that way usually reads it.
func firstBytes(mode prefetch.Mode) int {
	if speculates(mode) {
		return content.SmallFile
	}
	return 0
}

// threadOf returns the thread that made a request, or 0. It tells a loader's workers apart. NFS 4 names only the client.
func threadOf(ctx context.Context) uint32 {
	if request, ok := ctx.(interface{ Thread() uint32 }); ok {
		return request.Thread()
	}
	return 0
}

func (pf *prefetcher) waitedFor(d time.Duration) {
	pf.waits.Add(1)
	pf.waited.Add(int64(d))
}

// observeOpen reports an open. w is nil if it has not waited.
func (pf *prefetcher) observeOpen(h *handle, w *names.OpenWait) {
	a := h.access
	pf.prefetch.Observe(&a)
	if w != nil {
		h.noteMiss(&a, w.Bytes)
		a.Op, a.Hit = prefetch.Wait, prefetch.Miss
		a.Waited, a.Missing = w.Ended.Sub(w.Began), w.Bytes
		pf.waitedFor(a.Waited)
		pf.prefetch.Observe(&a)
	}
}

// observedRead reports one read to the prefetch cache.
type observedRead struct {
	h      *handle
	access prefetch.Access
	began  fabric.Instant // to wait
	wait   waits.Wait

	repeated bool // it is reported only if it misses
}

// missed reports the read at once, so that read-ahead starts while the reader is waiting.
func (r *observedRead) missed(bytes int64) {
	if r.access.Hit == prefetch.Resident {
		r.access.Missing = bytes
		r.access.Hit = prefetch.Miss
		if bytes == 0 {
			r.access.Hit = prefetch.Late
		}
		r.began = r.h.s.env.Now()
		r.wait = r.h.s.env.Waits.Begin("content that is not cached")
		r.h.noteMiss(&r.access, bytes)
		r.h.s.prefetch.Observe(&r.access)
	}
}

func (r *observedRead) end() {
	r.wait.End()
	if r.access.Hit != prefetch.Resident {
		r.access.Op = prefetch.Wait
		r.access.Waited = r.h.s.env.Now().Sub(r.began)
		r.h.s.waitedFor(r.access.Waited)
	} else if r.repeated {
		return
	}
	r.h.s.prefetch.Observe(&r.access)
}

// observeEntry reports a subdirectory in a client's listing, unless it can be listed without the hub.
func (pf *prefetcher) observeEntry(dir fabric.Ino, e *fabric.Entry, mode prefetch.Mode) {
	if e.Attr.Type == fabric.TypeDir && !pf.s.parts.Meta.IsComplete(e.Attr.Ino) {
		pf.prefetch.Observe(&prefetch.Access{Op: prefetch.List, Ino: e.Attr.Ino, Parent: dir, Mode: mode})
	}
}

// metadata implements ahead.Metadata.
type metadata struct{ s *Spoke }

func (m metadata) Known(ino fabric.Ino) (namespace.Content, bool) {
	hint := m.s.parts.Meta.Hint(ino)
	return hint.Content, hint.HasContent
}

func (m metadata) Acquire(ctx context.Context, inos []fabric.Ino) ([]namespace.Content, []bool, error) {
	if err := m.s.mayPrefetch(); err != nil {
		return nil, nil, err
	}
	return m.s.publishedContents(ctx, inos)
}

func (m metadata) List(ctx context.Context, dir fabric.Ino, yield func(engine.Entry) bool) error {
	if err := m.s.mayPrefetch(); err != nil {
		return err
	}
	return m.s.resolverAt(ctx, dir).EachEntry(ctx, dir, fabric.Pos{}, func(e *fabric.Entry) bool {
		if e.Attr.Type != fabric.TypeFile && e.Attr.Type != fabric.TypeDir {
			return true
		}
		entry := engine.Entry{Name: e.Name, Ino: e.Attr.Ino, Size: e.Attr.Size, Dir: e.Attr.Type == fabric.TypeDir}
		if entry.Dir && e.Attr.Mode&0o001 == 0 {
			entry.Private, entry.Owner = true, e.Attr.UID
		}
		return yield(entry)
	})
}

func (m metadata) DownloadLimits() (rate, bytes int64) {
	if m.s.deps.DownloadLimits == nil {
		return math.MaxInt64, math.MaxInt64
	}
	return m.s.deps.DownloadLimits()
}
