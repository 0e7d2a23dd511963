// Package ahead turns the prefetch engine's decisions about ranges of files into fetches and eviction scores of
// chunks.
package ahead

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/prefetch/engine"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
)

// Metadata is what a Source needs of the spoke.
type Metadata interface {
	// Known returns the published content of a file if the node has it in memory. It may be out of date.
	Known(ino fabric.Ino) (namespace.Content, bool)
	// Acquire makes sure that files can be opened without the hub, in one round trip, and returns their published
	// content. asked says for which of them the hub had to be asked.
	Acquire(ctx context.Context, inos []fabric.Ino) (contents []namespace.Content, asked []bool, err error)
	List(ctx context.Context, dir fabric.Ino, yield func(engine.Entry) bool) error
	// DownloadLimits returns how many bytes may come from the hub each second, and in the rest of the day.
	DownloadLimits() (rate, bytes int64)
}

// holdScore is the eviction score of held chunks.
const holdScore = 2

// manifestLead returns how far beyond a read-ahead of n ranges like last the manifest is fetched, so that later read-aheads
// need one round trip instead of two. That takes about 200 kB per 256 MiB. A read-ahead is at most an eighth of the link's
// window, and a manifest node and its children take several windows to arrive.
func manifestLead(last content.Range, n int) int64 {
	const least, most = 256 << 20, 4 << 30
	return min(64*(last.Off+last.Len), max(least, 64*int64(n)*last.Len), most)
}

// A connection holds 4 MiB unless the kernel is tuned. The engine has about eight fetches under way, and a client runs
// 512 requests of read-ahead at once.
const (
	requestBytes = 4 << 20
	maxRequests  = 32 // per fetch
)

// Source implements engine.Source.
type Source struct {
	Metadata
	content *content.Store
	cache   *cache.Store
	memory  *budget.Share // for the fetches of all namespaces, or nil
	now     func() fabric.Instant

	mu   sync.Mutex // guards held
	held map[fabric.Ino]heldFile
}

// heldFile is the content whose chunks have a score. It outlives the spoke's knowledge of the inode, so that the
// scores can always be cleared.
type heldFile struct {
	root    storage.Ref
	ranges  int32
	planned bool // a plan has named ranges of it
	size    int64
	shared  holdCounts // nil unless records are held
}

func (h heldFile) content() *namespace.Content { return &namespace.Content{Root: h.root, Size: h.size} }

// New returns a Source.
func New(m Metadata, content *content.Store, cache *cache.Store, memory *budget.Share, now func() fabric.Instant) *Source {
	return &Source{Metadata: m, content: content, cache: cache, memory: memory, now: now, held: map[fabric.Ino]heldFile{}}
}

var errNoMemory = errors.New("the memory for fetching ahead is used up")

// Fetch implements engine.Source. The ranges of several streams come interleaved. They are fetched file by file, so that each
// request is for one piece of a pack.
func (s *Source) Fetch(ctx context.Context, urgent bool, ranges []engine.Range) (engine.Result, error) {
	order := orderByFile(ranges)
	grouped := make([]engine.Range, len(ranges))
	for i, from := range order {
		grouped[i] = ranges[from]
	}
	res, err := s.fetch(ctx, urgent, grouped)
	for i, bytes := range slices.Clone(res.Bytes) {
		res.Bytes[order[i]] = bytes
	}
	return res, err
}

// orderByFile returns the indexes of ranges, with those of each file moved up to its first.
func orderByFile(ranges []engine.Range) []int {
	first, order := make(map[fabric.Ino]int, len(ranges)), make([]int, len(ranges))
	for i, r := range slices.Backward(ranges) {
		first[r.Ino], order[i] = i, i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(first[ranges[a].Ino], first[ranges[b].Ino]) })
	return order
}

// fetch takes up to three steps of one round trip each: inodes, manifests and chunks.
func (s *Source) fetch(ctx context.Context, urgent bool, ranges []engine.Range) (engine.Result, error) {
	class, began := storage.Prefetch, s.now()
	if urgent {
		class = storage.ReadAhead
	}
	inos := make([]fabric.Ino, len(ranges))
	var size int64
	for i, r := range ranges {
		inos[i] = r.Ino
		size += r.Len
		s.count(r, 1)
	}
	if size = s.memory.Fit(size); !s.memory.TakeSoon(ctx, size) {
		return engine.Result{}, errNoMemory
	}
	defer s.memory.Give(size)
	contents, asked, err := s.Acquire(ctx, inos)
	if err != nil {
		return engine.Result{}, err
	}
	parts := make([]content.Range, len(ranges))
	for i, r := range ranges {
		parts[i] = content.Range{Content: &contents[i], Off: r.Off, Len: r.Len}
		s.setContent(r.Ino, &contents[i])
	}
	if err := s.content.Prepare(ctx, class, parts); err != nil {
		return engine.Result{}, err
	}
	if last := parts[len(parts)-1]; urgent && last.Off+last.Len < last.Content.Size && !last.Content.Root.IsZero() {
		last.Off, last.Len = last.Off+last.Len, manifestLead(last, len(parts))
		s.content.WarmManifest(class, last)
	}
	res := engine.Result{Bytes: make([]int64, len(ranges))}
	var refs, shared []storage.Ref
	counted := map[storage.Ref]bool{} // records share chunks, and a file may repeat one
	readOnce := map[storage.Ref]bool{}
	sliced := slicing.Wanted{}
	for i, part := range parts {
		if asked[i] {
			res.Bytes[i] = int64(len(part.Content.Inline))
		}
		first := len(refs)
		var before storage.Ref
		refs, before = s.chunksOf(ranges[i], part, refs)
		if ranges[i].Shared {
			s.share(ranges[i].Ino, refs[first:])
		}
		if ranges[i].Sliced {
			res.Bytes[i] += s.content.WantSlices(sliced, part)
			res.Setup = s.now().Sub(began)
			refs = refs[:first]
		}
		for _, ref := range refs[first:] {
			if s.cache.State(ref).Presence == cache.Absent && !counted[ref] {
				counted[ref] = true
				if ranges[i].ReadOnce {
					readOnce[ref] = true
				}
				res.Bytes[i] += int64(ref.Len)
				res.Setup = s.now().Sub(began)
			}
		}
		if continues := i > 0 && ranges[i-1].Ino == ranges[i].Ino &&
			ranges[i-1].Off+ranges[i-1].Len == ranges[i].Off; !continues && !before.IsZero() {
			shared = append(shared, before)
		}
		if root := part.Content.Root; !root.IsZero() {
			refs = append(refs, root)
		}
	}
	runs := s.content.Runs(refs, parts...)
	if runs == nil { // Warm knows no runs, and would ask the wrong peers
		s.cache.Warm(shared, class)
	}
	var cutting errgroup.Group
	if len(sliced) > 0 {
		cutting.Go(func() error { return s.content.FillSlices(ctx, class, sliced) })
	}
	bucketWait := &bottleneck.BucketWait{}
	opt := cache.FillOptions{Class: class, Score: holdScore, ReadOnce: readOnce, BucketWait: bucketWait}
	err = cmp.Or(s.fill(ctx, opt, refs, runs), cutting.Wait())
	res.StoreTime = bucketWait.Longest(ctx)
	return res, err
}

// fill fetches and holds blobs. A request travels on one connection, so a large read-ahead is sent as several.
func (s *Source) fill(ctx context.Context, opt cache.FillOptions, refs []storage.Ref, runs []cache.Run) error {
	if opt.Class != storage.ReadAhead || runs != nil { // peers have connections of their own
		_, err := s.cache.FillRuns(ctx, opt, refs, runs)
		return err
	}
	var g errgroup.Group
	for _, part := range split(refs) {
		g.Go(func() error {
			_, err := s.cache.FillRuns(ctx, opt, part, nil)
			return err
		})
	}
	return g.Wait()
}

// split divides refs into at most maxRequests parts of equal count, with about requestBytes each.
func split(refs []storage.Ref) [][]storage.Ref {
	var bytes int64
	for _, ref := range refs {
		bytes += int64(ref.Len)
	}
	parts := int(min(max((bytes+requestBytes/2)/requestBytes, 1), maxRequests))
	return slices.Collect(slices.Chunk(refs, max(1, (len(refs)+parts-1)/parts)))
}

// Prepare implements engine.Source: it fetches the manifests of the files whose inodes are cached.
func (s *Source) Prepare(ctx context.Context, ranges []engine.Range) error {
	if _, _, err := s.Acquire(ctx, nil); err != nil { // it fails while nothing may be prefetched
		return err
	}
	var parts []content.Range
	for _, r := range ranges {
		if c, ok := s.Known(r.Ino); ok {
			parts = append(parts, content.Range{Content: &c, Off: r.Off, Len: r.Len})
		}
	}
	return s.content.FetchManifests(ctx, storage.ReadAhead, parts)
}

// count changes the number of a file's held ranges and returns its record.
func (s *Source) count(r engine.Range, change int32) heldFile {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.held[r.Ino]
	h.planned = h.planned || r.Planned
	if h.ranges += change; h.ranges > 0 {
		s.held[r.Ino] = h
	} else {
		delete(s.held, r.Ino)
	}
	if len(s.held) == 0 {
		s.content.DropSlices()
	}
	return h
}

// HasPlannedRanges reports whether ranges of a file are held for a plan.
func (s *Source) HasPlannedRanges(ino fabric.Ino) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held[ino].planned
}

// setContent records the content that a file's holds apply to. Nobody will read the content that it replaces.
func (s *Source) setContent(ino fabric.Ino, c *namespace.Content) {
	s.mu.Lock()
	old, ok := s.held[ino]
	if ok {
		now := heldFile{root: c.Root, size: c.Size, ranges: old.ranges, planned: old.planned}
		if old.root == c.Root {
			now.shared = old.shared
		}
		s.held[ino] = now
	}
	s.mu.Unlock()
	if !old.root.IsZero() && old.root != c.Root {
		refs, _, _ := s.content.OwnedRefs(content.Range{Content: old.content(), Len: old.size}, []storage.Ref{old.root})
		s.cache.Keep(refs, 0)
	}
}

// Retain implements engine.Source.
func (s *Source) Retain(r engine.Range, how engine.Retention) {
	var few [24]storage.Ref
	switch how {
	case engine.Hold, engine.Rehold:
		if how == engine.Hold {
			s.count(r, 1)
		}
		if c, ok := s.Known(r.Ino); ok && !c.Root.IsZero() {
			s.setContent(r.Ino, &c)
			refs, _ := s.chunksOf(r, content.Range{Content: &c, Off: r.Off, Len: r.Len}, append(few[:0], c.Root))
			if r.Shared && how == engine.Hold {
				s.share(r.Ino, refs[1:])
			}
			s.cache.Keep(refs, holdScore)
		}
	case engine.Unhold, engine.Release:
		h := s.count(r, -1)
		if h.root.IsZero() {
			return
		}
		part := content.Range{Content: h.content(), Off: r.Off, Len: r.Len}
		refs, _ := s.chunksOf(r, part, few[:0])
		refs = s.unshare(h, r, refs)
		switch runs := s.content.Runs(refs, part); {
		case runs != nil: // other nodes may want this node's share, whatever its own jobs expect
			s.cache.ReleaseBorrowed(refs, runs)
		case how == engine.Release:
			s.cache.Release(refs)
		default:
			s.cache.Keep(refs, 0)
		}
		if h.ranges == 0 {
			s.cache.Keep(append(few[:0], h.root), 0)
		}
	}
}

// Cached tells the engine whether all chunks of a range are in the cache.
func (s *Source) Cached(r engine.Range) bool {
	c, known := s.Known(r.Ino)
	if !known {
		return false
	}
	var few [24]storage.Ref
	refs, ok := s.content.LocalRefs(&c, r.Off, r.Len, few[:0])
	return ok && !slices.ContainsFunc(refs, func(ref storage.Ref) bool { return !s.cache.Has(ref) })
}

// ReadAt implements engine.Source.
func (s *Source) ReadAt(ctx context.Context, ino fabric.Ino, p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fabric.Invalid
	}
	c, ok := s.Known(ino)
	if !ok { // a file's index is parsed only once, so that must not fail because the spoke has just dropped its metadata
		contents, _, err := s.Acquire(ctx, []fabric.Ino{ino})
		if err != nil {
			return 0, err
		}
		c = contents[0]
	}
	p = p[:max(0, min(int64(len(p)), c.Size-off))]
	return len(p), s.content.Read(ctx, &content.Version{Base: c, Size: c.Size}, p, off, storage.ReadAhead, nil)
}

// Space implements engine.Source. It leaves room for pins, for what other namespaces hold, for data that is read
// again and again, and for misses on their way through the cache.
func (s *Source) Space(held int64) int64 {
	st := s.cache.Stats()
	unpinned := max(0, st.Limit-st.Pinned)
	if s.cache.HasPeers() { // the rest is for this node's share of the site's cache
		return unpinned / 8
	}
	others := max(0, st.Kept-held)
	return max(unpinned/8, unpinned-unpinned/16-others-min(st.Reused, unpinned/3))
}

// TransitRoom tells the engine how much may wait in memory. The rest of that memory is for read-ahead, and for what the node
// fetches on behalf of its peers.
func (s *Source) TransitRoom() (bytes int64, peers bool) {
	limit := s.cache.Stats().MemoryLimit
	if s.cache.HasPeers() {
		return limit / 4, true
	}
	return limit / 2, false
}

// SliceLimits tells the engine how much the site can cache, and how much memory there is for slices of what is larger.
func (s *Source) SliceLimits() (site, memory int64) {
	return s.cache.SiteLimit(), s.content.SliceMemory()
}
