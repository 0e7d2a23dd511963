package content

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/earlier"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/transfer/delta"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
)

// expectRanges notes the places of the chunks that are about to be fetched ahead. It first waits for the searches for their files'
// earlier versions, except that read-ahead does not wait for a doubtful one.
func (s *Store) expectRanges(ctx context.Context, class storage.Class, ranges []Range) {
	files := make([]*earlier.Seen, len(ranges))
	var searches []<-chan struct{}
	for i, r := range ranges {
		files[i] = s.remember(r.Content)
		done := s.noteFetch(files[i], class, r.Len)
		if done != nil && (class != storage.ReadAhead || !files[i].Doubtful) {
			searches = append(searches, done)
		}
	}
	for _, done := range searches {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
	for i, r := range ranges {
		s.expect(files[i], r)
	}
}

// expect notes the places of a range's missing chunks, if its file has an earlier version. file may be nil.
func (s *Store) expect(file *earlier.Seen, r Range) {
	if file == nil {
		return
	}
	match := file.Match()
	if match == nil {
		return
	}
	// If the manifest is not cached, the chunks come whole.
	manifest.Walk(s.localNode, file.Root, file.Size, r.Off, r.Len, func(e manifest.Extent) bool {
		if !e.Ref.IsZero() && s.cache.State(e.Ref).Presence == cache.Absent {
			s.places.Put(e.Ref, earlier.Place{Match: match, Off: e.Off - int64(e.At)})
		}
		return true
	})
}

// noteFetch counts bytes that are fetched of a file, which may be nil, and starts the search for its earlier version when that is due.
// A doubtful file must first be fetched in earnest, or a reader of scattered records would cause a search with each.
// The result is closed at the end of the search, and is nil if none has begun.
func (s *Store) noteFetch(file *earlier.Seen, class storage.Class, bytes int64) <-chan struct{} {
	if file == nil {
		return nil
	}
	fetched := file.Fetched.Add(bytes)
	progress := earlier.Progress{Own: fetched, Others: s.recent.Fetched.Add(bytes) - fetched}
	if _, pays := s.cfg.DeltasPay(); !pays {
		file.SetFirstOutcome(earlier.FastLink)
		return nil
	}
	if file.Doubtful && fetched < earlier.MinSize {
		file.SetFirstOutcome(earlier.NotSought)
		return nil
	}
	file.RetryIfDue(progress)
	done, first := file.BeginSearch()
	if !first {
		return done
	}
	own := s.recent.CandidatesToFetch(file)
	asksSite := false
	if !file.Doubtful && s.hasRegistrar() {
		asksSite = s.site.asks.Allow()
	}
	find := func(ctx context.Context) {
		match, outcome := s.search(ctx, class, file.File, own)
		candidates := len(own)
		if match == nil && asksSite {
			others := s.othersInSite(ctx, file.File, own)
			candidates += len(others)
			if len(others) > 0 {
				match, outcome = s.search(ctx, class, file.File, others)
			}
		}
		file.SetOutcome(outcome)
		file.EndSearch(match, candidates)
		if outcome == earlier.NoCandidate || outcome == earlier.NotCached {
			file.RetryLater(progress)
		}
	}
	if len(own) == 0 && !asksSite {
		find(context.Background()) // it waits for nothing
	} else {
		s.cfg.Go(find)
	}
	return done
}

// othersInSite returns the candidates for a file that only other nodes know.
func (s *Store) othersInSite(ctx context.Context, file earlier.File, own []earlier.File) []earlier.File {
	ctx, cancel := context.WithTimeout(ctx, cache.PeerWait)
	defer cancel()
	return slices.DeleteFunc(s.exchange(ctx, file.Size), func(f earlier.File) bool { return f == file || slices.Contains(own, f) })
}

// search fetches samples of a file, and returns the candidate that they resemble, or nil. It fetches nothing unless the site
// has a candidate's bytes at a place that no sample comes from: a reader of a few records has no use for deltas.
func (s *Store) search(
	ctx context.Context, class storage.Class, file earlier.File, candidates []earlier.File,
) (*earlier.Match, earlier.Outcome) {
	if len(candidates) == 0 {
		return nil, earlier.NoCandidate
	}
	read, done := s.siteReader(ctx)
	wasRead := slices.ContainsFunc(candidates, func(f earlier.File) bool { return read(f, make([]byte, 1), f.Size/3) })
	done()
	if !wasRead {
		return nil, earlier.NotCached
	}
	samples := s.fetchSamples(ctx, class, file)
	if len(samples) == 0 {
		return nil, earlier.NotCached
	}
	read, done = s.siteReader(ctx)
	defer done()
	match, found := earlier.Choose(file.Size, samples, candidates, s.recent.Remembering(read))
	if !found {
		return nil, earlier.Unlike
	}
	// Another node may have read it. Chunks whose part of the manifest is still missing come whole.
	whole := Range{Content: &namespace.Content{Root: match.Root, Size: match.Size}, Len: match.Size}
	if s.cache.HasPeers() {
		_ = s.FetchManifests(ctx, class, []Range{whole})
	}
	return &match, earlier.Found
}

// siteReader reads earlier versions from the caches of the site. It stops asking other nodes after a while, as one may hang.
func (s *Store) siteReader(ctx context.Context) (_ earlier.Reader, done func()) {
	ctx, done = context.WithTimeout(ctx, cache.PeerWait)
	nodes := func(ref storage.Ref) (manifest.Node, error) {
		n, err := s.localNode(ref)
		if err == nil || !s.cache.HasPeers() {
			return n, err
		}
		raw := make([]byte, ref.Len)
		filled := s.cache.ReadBase(ctx, delta.Base{{Ref: ref, Len: ref.Len, Run: uint64(cache.RunOf(ref))}}, raw)
		if !filled || s.hasher.Node(raw) != ref {
			return n, errNotLocal
		}
		return s.nodes.decode(ref, raw)
	}
	return func(f earlier.File, p []byte, off int64) bool {
		base := s.baseAt(nodes, f, off, int64(len(p)))
		return base != nil && s.cache.ReadBase(ctx, base, p)
	}, done
}

// fetchSamples reads a file near both ends and in the middle, because a part of it may be an optimizer's state. It asks for
// slices, which are much smaller than chunks, and leaves out what it cannot read.
func (s *Store) fetchSamples(ctx context.Context, class storage.Class, file earlier.File) (samples []earlier.Sample) {
	c := &namespace.Content{Root: file.Root, Size: file.Size}
	var ranges []Range
	for _, sixteenths := range [...]int64{1, 8, 15} {
		ranges = append(ranges, Range{Content: c, Off: file.Size / 16 * sixteenths, Len: earlier.SampleSize})
	}
	if err := s.FetchManifests(ctx, class, ranges); err != nil {
		return nil
	}
	wanted := slicing.Wanted{}
	for _, r := range ranges {
		s.WantSlices(wanted, r)
	}
	if err := s.FillSlices(ctx, class, wanted); err != nil {
		return nil
	}
	for _, r := range ranges {
		p := make([]byte, r.Len)
		if err := s.readChunks(ctx, r, p, class, nil); err == nil {
			samples = append(samples, earlier.SampleOf(p, r.Off))
		}
	}
	return samples
}
