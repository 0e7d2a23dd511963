package spoke

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
)

// PrefetchReport returns what the prefetch cache has done for each job.
func (pf *prefetcher) PrefetchReport(ctx context.Context) (prefetch.Report, error) {
	r, err := pf.report(ctx)
	r.Spent, r.SpentLately = pf.s.cache.Spent()
	if limit, ok := bottleneck.TimesOf(r.SpentLately).Limit(); ok {
		r.Limit = limit.String()
	}
	paths := meta.PathFinder{Cache: pf.s.parts.Meta}
	for i := range r.Jobs {
		if j := &r.Jobs[i]; j.Root != 0 {
			j.Path = paths.Find(j.Root)
		}
	}
	return r, err
}

// report adds what start lists have fetched to the planner's report. Their files are outside data sets.
func (pf *prefetcher) report(ctx context.Context) (prefetch.Report, error) {
	r, err := pf.prefetch.Report(ctx)
	lists := pf.starts.Report()
	r.Total.Add(lists)
	if i := slices.IndexFunc(r.Jobs, func(j prefetch.Job) bool { return j.ID == 0 }); i >= 0 && lists.Fetched > 0 {
		r.Jobs[i].Models = append(r.Jobs[i].Models, lists)
		r.Jobs[i].Fetched += lists.Fetched
	}
	return r, err
}

// Explain says how much of a file is cached, and why. It fetches the file's manifest, but none of its data.
func (s *Spoke) Explain(ctx context.Context, ino fabric.Ino) (prefetch.Explanation, error) {
	known := s.parts.Meta.Readable(ino)
	st, err := s.resolverAt(ctx, ino).LoadInode(ctx, ino, true)
	if err != nil {
		return prefetch.Explanation{}, err
	}
	refs, err := s.content.Refs(ctx, storage.Prefetch, &st.Content, 0, st.Content.Size, nil)
	if err != nil {
		return prefetch.Explanation{}, &fabric.Error{Op: "explain", Ino: ino, Code: content.Code(err), Err: err}
	}
	x, err := s.prefetch.Explain(ctx, ino)
	x.Size = st.Content.Size
	for _, ref := range refs {
		state := s.cache.State(ref)
		if state.Presence == cache.Resident {
			x.Cached += int64(ref.Len)
		}
		if state.Pinned {
			x.Pinned += int64(ref.Len)
		}
	}
	x.Cached = min(x.Cached, x.Size)
	x.Pinned = min(x.Pinned, x.Size)
	if len(st.Content.Inline) > 0 {
		x.Reasons = append(x.Reasons, "It is so small that it travels with its attributes and is kept in memory.")
		if known {
			x.Cached = x.Size
		}
	}
	if how := s.content.ExplainDeltas(&st.Content); how != "" {
		x.Reasons = append(x.Reasons, how)
	}
	if s.cfg.PrefetchMode == prefetch.Off {
		x.Reasons = append(x.Reasons, "Prefetch is off on this node.")
	}
	return x, err
}

// Trace calls begin once it is recording, and then yield for each access with the path of its file, until ctx ends
// or yield returns false. It returns the number of accesses that were left out because yield was too slow.
func (pf *prefetcher) Trace(ctx context.Context, begin func(), yield func(a *prefetch.Access, path string) bool) (lost int64, err error) {
	paths := meta.PathFinder{Cache: pf.s.parts.Meta}
	return pf.prefetch.Trace(ctx, begin, func(a *prefetch.Access) bool {
		if a.Op != prefetch.Read {
			return yield(a, "")
		}
		return yield(a, paths.Find(a.Ino))
	})
}

// PrefetchTotal returns the prefetched bytes that were used, late and wasted. The figures never decrease, although the
// planner corrects its own. If the planner does not answer before ctx ends, they are those of the last call.
func (pf *prefetcher) PrefetchTotal(ctx context.Context) prefetch.ModelReport {
	r, _ := pf.report(ctx)
	pf.totalMu.Lock()
	defer pf.totalMu.Unlock()
	pf.waitingJobs = len(slices.DeleteFunc(slices.Clone(r.Jobs), func(j prefetch.Job) bool { return !j.MostlyWaits() }))
	t := &pf.total
	t.Used = max(t.Used, r.Total.Used)
	t.Late = max(t.Late, r.Total.Late)
	t.Wasted = max(t.Wasted, r.Total.Wasted)
	return *t
}

// WaitingJobs returns how many jobs mostly waited for data at the last call of PrefetchTotal.
func (pf *prefetcher) WaitingJobs() int {
	pf.totalMu.Lock()
	defer pf.totalMu.Unlock()
	return pf.waitingJobs
}

// HotFile is a file that clients have read.
type HotFile struct {
	Path   string
	Bytes  int64
	Waited time.Duration
}

// maxHotFiles bounds the files that HotFiles keeps count of. Files beyond them are left out.
const maxHotFiles = 1 << 16

// HotFiles watches reads until ctx ends, and returns the n files of which most was read.
func (pf *prefetcher) HotFiles(ctx context.Context, n int) ([]HotFile, error) {
	seen := map[fabric.Ino]HotFile{}
	_, err := pf.prefetch.Trace(ctx, func() {}, func(a *prefetch.Access) bool {
		f, known := seen[a.Ino]
		switch {
		case !known && len(seen) == maxHotFiles:
		case a.Op == prefetch.Read:
			f.Bytes += max(a.Len, 0)
			seen[a.Ino] = f
		case a.Op == prefetch.Wait:
			f.Waited += a.Waited
			seen[a.Ino] = f
		}
		return true
	})
	inos := slices.SortedFunc(maps.Keys(seen), func(a, b fabric.Ino) int {
		return cmp.Or(cmp.Compare(seen[b].Bytes, seen[a].Bytes), cmp.Compare(a, b))
	})
	var hot []HotFile
	for i, p := range pf.s.parts.Meta.Paths(inos[:min(n, len(inos))], math.MaxInt) {
		f := seen[inos[i]]
		f.Path = p
		hot = append(hot, f)
	}
	return hot, err
}

// maxNameSearch is the largest directory in which PathOf looks for a name. It is called on the path of requests.
const maxNameSearch = 1 << 14

// PathOf returns a path of an inode in the namespace, from cached names alone. A part that is not cached, or is in a
// very large directory, is written as "#" and its inode number.
func (s *Spoke) PathOf(ino fabric.Ino) string {
	return s.parts.Meta.Paths([]fabric.Ino{ino}, maxNameSearch)[0]
}
