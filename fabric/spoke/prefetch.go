package spoke

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/ahead"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/internal/base/waits"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/engine"
	"github.com/spokefs/spokefs/storage"
)

// prefetcher tells the prefetch engine what clients do, and reports what the engine has done. It only reads the metadata
// cache, and never asks the hub.
type prefetcher struct {
	*coherentState

	prefetch *engine.Engine
	source   *ahead.Source
	streams  atomic.Uint32 // the last number given to an open file

	totalMu sync.Mutex // guards total
	total   prefetch.ModelReport
}

func (s *Spoke) startPrefetch() {
	s.source = ahead.New(metadata{s}, s.content, s.cache, s.deps.Boot)
	s.prefetch = engine.Start(
		engine.Config{InFlight: s.cfg.Prefetch, ReadAhead: s.cfg.ReadAhead, StreamsOnly: s.cfg.Ahead < 0},
		engine.Deps{
			Source: s.source, Store: s.deps.PrefetchState,
			Namespace: s.info.ID, History: s.info.History, Now: s.deps.Boot, Slog: s.deps.Slog,
		})
}

// SubmitPlan tells the prefetch cache in which order a job will read files. The caller has checked that the job
// may read them.
func (pf *prefetcher) SubmitPlan(plan prefetch.Plan) error {
	if pf.cfg.PrefetchMode == prefetch.Off {
		return nil
	}
	if plan.Root == 0 {
		plan.Root = pf.commonDir(plan.Files)
	}
	return pf.prefetch.Submit(pf.ctx, plan)
}

// Evicted tells the prefetch cache that files were removed from the cache, so that it fetches them for their next job.
func (pf *prefetcher) Evicted(files []fabric.Ino) { pf.prefetch.Evicted(files) }

// commonDir returns the lowest directory above a sample of the files, or 0 if the cache does not show one.
func (pf *prefetcher) commonDir(files []prefetch.PlanFile) fabric.Ino {
	const sample = 256
	if len(files) == 0 {
		return 0
	}
	pf.mu.Lock()
	defer pf.mu.Unlock()
	common := pf.meta.ancestry(files[0].Parent)
	for i := len(files) - 1; i > 0; i -= 1 + len(files)/sample {
		above := pf.meta.ancestry(files[i].Parent)
		for len(common) > 0 && !slices.Contains(above, common[0]) {
			common = common[1:]
		}
	}
	if len(common) == 0 {
		return 0
	}
	return common[0]
}

// ancestry returns a directory and the nearest ones above it, as far as they are cached.
func (m *metaCache) ancestry(dir fabric.Ino) (dirs []fabric.Ino) {
	const maxDepth = 32 // bounds the time under Spoke.mu
	for ; dir != 0 && len(dirs) < maxDepth && !slices.Contains(dirs, dir); dir = m.parentOf(dir) {
		dirs = append(dirs, dir)
	}
	return dirs
}

func (e *env) mayPrefetch() error {
	if e.deps.MayPrefetch == nil {
		return nil
	}
	return e.deps.MayPrefetch()
}

// prefetchMode returns the mode of a portal at this node. A node that has prefetch off overrides the portal.
func (pf *prefetcher) prefetchMode(policy *fabric.Policy) prefetch.Mode {
	mode, err := prefetch.ParseMode(policy.Prefetch)
	if policy.Prefetch == "" || err != nil || pf.cfg.PrefetchMode == prefetch.Off {
		return pf.cfg.PrefetchMode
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

// noteName remembers where a file was last found. It is only a hint, for the models and the access audit: a file
// may have other names, or none by now.
func (m *metaCache) noteName(ino, dir fabric.Ino, name string) {
	n := m.inodes[ino]
	if n == nil {
		return
	}
	if n.namedAt = n.state.Iver; n.parent != dir || n.name != name {
		n.parent = dir
		n.name = strings.Clone(name)
		n.kind = prefetch.KindOf(name)
	}
}

// describeLocked fills in the place of an access's file.
func (pf *prefetcher) describeLocked(n *inode, a *prefetch.Access) {
	a.Parent = n.parent
	a.Kind = n.kind
	for i, dir := 0, n.parent; i < len(a.Above) && dir != fabric.RootIno; i++ {
		d := pf.meta.inodes[dir]
		if d == nil {
			return
		}
		dir = d.state.Parent
		a.Above[i] = dir
	}
}

// threadOf returns the thread that made a request, or 0. It tells a loader's workers apart. NFS 4 names only the client.
func threadOf(ctx context.Context) uint32 {
	if request, ok := ctx.(interface{ Thread() uint32 }); ok {
		return request.Thread()
	}
	return 0
}

// minSparse is the size from which a file may be a data set of its own, and read at random.
const minSparse = 16 << 20

// ReadsMayBeWasted tells FUSE whether to keep the kernel from reading far around what a client touches: the file is
// large, its format is not one that is read in large pieces, and some of it is not cached.
func (h *handle) ReadsMayBeWasted() bool {
	switch h.access.Kind {
	case prefetch.Parquet, prefetch.Zip, prefetch.Tar:
		return false
	}
	if h.access.Size < minSparse {
		return false
	}
	c, ok := metadata{h.s}.Known(h.ino)
	const samples = 16
	var few [2]storage.Ref
	for i := int64(0); ok && i < samples; i++ {
		var refs []storage.Ref
		refs, ok = h.s.content.LocalRefs(&c, c.Size/(2*samples)*(2*i+1), min(1, c.Size), few[:0])
		ok = ok && (len(refs) == 0 || h.s.cache.Has(refs[0]))
	}
	return !ok
}

// UsuallyMapped tells FUSE whether the file is of a kind that loaders map and read at random. Arrays and token files
// are often streamed too, so they count only if the cache is unlikely to keep what is read in vain.
func (h *handle) UsuallyMapped() bool {
	switch h.access.Kind {
	case prefetch.KindOf("x.arrow"), prefetch.KindOf("x.mdb"):
		return true
	case prefetch.KindOf("x.npy"), prefetch.KindOf("x.bin"):
		return h.access.Size > h.s.cache.Stats().Limit/2
	}
	return false
}

// HasPlannedRanges tells FUSE whether a job has said which ranges of the file it reads.
func (h *handle) HasPlannedRanges() bool { return h.s.source.HasPlannedRanges(h.ino) }

// observedRead reports one read to the prefetch cache.
type observedRead struct {
	s      *Spoke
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
		r.began = r.s.deps.Boot()
		r.wait = r.s.waits.Begin("content that is not cached")
		r.s.prefetch.Observe(&r.access)
	}
}

func (r *observedRead) end() {
	r.wait.End()
	if r.access.Hit != prefetch.Resident {
		r.access.Op = prefetch.Wait
		r.access.Waited = r.s.deps.Boot().Sub(r.began)
		r.s.counters.waitedFor(r.access.Waited)
	} else if r.repeated {
		return
	}
	r.s.prefetch.Observe(&r.access)
}

// observeEntry reports a subdirectory in a client's listing, unless it can be listed without the hub.
func (pf *prefetcher) observeEntry(dir fabric.Ino, e *fabric.Entry, mode prefetch.Mode) {
	if e.Attr.Type != fabric.TypeDir {
		return
	}
	pf.mu.Lock()
	d := pf.meta.dir(e.Attr.Ino)
	known := d != nil && d.complete
	pf.mu.Unlock()
	if !known {
		pf.prefetch.Observe(&prefetch.Access{Op: prefetch.List, Ino: e.Attr.Ino, Parent: dir, Mode: mode})
	}
}

// metadata implements ahead.Metadata.
type metadata struct{ s *Spoke }

func (m metadata) Known(ino fabric.Ino) (namespace.Content, bool) {
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	if n := m.s.meta.inodes[ino]; n != nil && n.state.Ino != 0 {
		return n.state.Content, true
	}
	return namespace.Content{}, false
}

func (m metadata) Acquire(ctx context.Context, inos []fabric.Ino) ([]namespace.Content, []bool, error) {
	s := m.s
	if err := s.mayPrefetch(); err != nil {
		return nil, nil, err
	}
	contents := make([]namespace.Content, len(inos))
	asked := make([]bool, len(inos))
	var wants []rights.Want
	place := map[fabric.Ino]int{}
	catalogued := s.cataloguedContents(ctx, inos)
	s.mu.Lock()
	for i, ino := range inos {
		if c, ok := catalogued[i]; ok {
			contents[i] = c
			continue
		}
		if n := s.meta.inodes[ino]; s.meta.readable(n) {
			contents[i] = n.state.Content
			continue
		}
		asked[i] = true
		if _, ok := place[ino]; !ok {
			place[ino] = len(wants)
			wants = append(wants, rights.Want{Ino: ino, Right: rights.R})
		}
	}
	s.mu.Unlock()
	states, err := s.strict().acquireAll(ctx, wants)
	if err != nil {
		return nil, nil, err
	}
	for i, ino := range inos {
		if asked[i] {
			contents[i] = states[place[ino]].Content
		}
	}
	return contents, asked, nil
}

func (m metadata) List(ctx context.Context, dir fabric.Ino, yield func(engine.Entry) bool) error {
	if err := m.s.mayPrefetch(); err != nil {
		return err
	}
	return m.s.resolverAt(ctx, dir).eachEntry(ctx, dir, fabric.Pos{}, func(e *fabric.Entry) bool {
		if e.Attr.Type != fabric.TypeFile && e.Attr.Type != fabric.TypeDir {
			return true
		}
		return yield(engine.Entry{Name: e.Name, Ino: e.Attr.Ino, Size: e.Attr.Size, Dir: e.Attr.Type == fabric.TypeDir})
	})
}
