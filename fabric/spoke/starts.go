package spoke

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/starts"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage"
)

// This file tells package starts what jobs do, and fetches what it asks for.

// usesStartLists reports whether the portal's prefetch may look beyond the file that is being read.
func (v *view) usesStartLists() bool { return v.p.mode != prefetch.Off && v.s.cfg.Ahead >= 0 }

func (v *view) startCaller(client netip.Addr) starts.Caller {
	return starts.Caller{Root: v.p.root, RootPath: v.p.path, Mode: v.p.mode, Client: client, Who: &v.who}
}

// noteVisit reports a lookup in a directory, or a listing, that the caller is allowed.
func (v *view) noteVisit(ctx context.Context, op startlist.Op, dir fabric.Ino) {
	if v.usesStartLists() && !caller.NamesOnly(ctx) {
		v.s.starts.Visit(v.startCaller(caller.Client(ctx)), op, dir)
	}
}

func (h *handle) startCaller() starts.Caller {
	c := h.v.startCaller(h.access.Client)
	if h.mode&fabric.OpenLazy != 0 {
		c.Who = nil
	}
	return c
}

// noteOpen reports an open for reading.
func (h *handle) noteOpen() {
	if h.v.usesStartLists() && h.mode&fabric.OpenRead != 0 {
		h.role, h.access.Foretold = h.s.starts.Open(h.startCaller(), h.ino, h.access.Size)
	}
}

// noteRead reports a read before it is made, and marks it if a list has foretold it.
func (h *handle) noteRead(a *prefetch.Access) {
	if h.role == starts.Library && a.Len > 0 {
		a.Foretold = h.s.starts.Read(h.startCaller(), h.ino, a.Off, a.Len, a.Size)
	}
}

// catalogueWait is the time from which an open is taken to have waited for a tiny file's content. A catalogue does not tell.
const catalogueWait = 2 * time.Millisecond

// noteMiss reports that an access needs so many bytes from the hub.
func (h *handle) noteMiss(a *prefetch.Access, bytes int64) {
	if h.role != starts.Data && !a.Foretold {
		h.s.starts.Missed(h.startCaller(), bytes)
	}
}

// startSource implements starts.Source.
type startSource struct{ s *Spoke }

func (src startSource) Locate(ino fabric.Ino) (dir fabric.Ino, name string) {
	hint := src.s.parts.Meta.Hint(ino)
	return hint.Dir, hint.Name
}

// Limit allows an eighth of the cache, and a hundredth of what is left of the daily budget.
func (src startSource) Limit() int64 {
	if src.s.mayPrefetch() != nil {
		return 0
	}
	_, leftToday := metadata(src).DownloadLimits()
	return min(src.s.cache.Stats().Limit/8, leftToday/100)
}

func (src startSource) FindStart(ctx context.Context, q startlist.Query) (startlist.Answer, error) {
	return src.s.parts.Hub.FindStart(ctx, q)
}

func (src startSource) AddStart(ctx context.Context, l startlist.List) error {
	return src.s.parts.Hub.AddStart(ctx, l)
}

// Fetch brings names and content at the same time, since the list has the inodes' numbers.
func (src startSource) Fetch(ctx context.Context, b *starts.Batch) ([]int64, error) {
	memory := src.s.deps.Fetching
	size := memory.Fit(b.Bytes)
	if !memory.TakeSoon(ctx, size) {
		return nil, errors.New("the memory for fetching ahead is used up")
	}
	defer memory.Give(size)
	var names errgroup.Group
	forNames := make([]int64, len(b.Needs))
	names.Go(func() error { return src.fetchNames(ctx, b.Needs, forNames) })
	costs, err := src.fetchContent(ctx, b.Needs)
	if err := cmp.Or(names.Wait(), err); err != nil {
		return nil, err
	}
	for i := range costs {
		costs[i] += forNames[i]
	}
	return costs, nil
}

// fetchNames takes the rights on all directories in one call, and then lists them side by side. A directory that changes or has
// gone meanwhile is left to the job.
func (src startSource) fetchNames(ctx context.Context, needs []starts.Need, costs []int64) error {
	hub, known := src.s.parts.Hub, src.s.parts.Meta
	catalogued := func(dir fabric.Ino) bool { return src.s.snapshots.Containing(ctx, dir) != nil }
	var dirs []rights.Want
	var calls errgroup.Group
	defer calls.Wait()
	for i, need := range needs {
		for _, l := range need.Listings {
			if !known.IsComplete(l.Dir) && !catalogued(l.Dir) {
				dirs, costs[i] = append(dirs, rights.Want{Ino: l.Dir, Right: rights.R | rights.D}), costs[i]+l.Bytes
			}
		}
		for _, l := range need.Lookups {
			if !known.NameCached(l.Dir, l.Name) && !catalogued(l.Dir) {
				costs[i] += starts.LookupBytes
				calls.Go(func() error {
					_, err := hub.Resolver().LookupAtHub(context.WithValue(ctx, caller.NamesOnlyKey{}, true), l.Dir, []string{l.Name}, 0)
					return err
				})
			}
		}
	}
	if _, err := hub.Resolver().AcquireAll(ctx, dirs); err != nil {
		return err
	}
	const pages = 4 // enough for the largest directory that the hub names
	for _, dir := range dirs {
		calls.Go(func() error { return hub.ListAll(ctx, dir.Ino, pages) })
	}
	return nil
}

// fetchContent takes up to three steps of one round trip each: inodes, manifests and chunks. The chunks are not held, because the
// job is about to read them.
func (src startSource) fetchContent(ctx context.Context, needs []starts.Need) (costs []int64, err error) {
	s := src.s
	var inos []fabric.Ino
	var reads []int
	for i, need := range needs {
		if need.Len > 0 {
			inos, reads = append(inos, need.Ino), append(reads, i)
		}
	}
	contents, asked, err := s.publishedContents(ctx, inos)
	if err != nil {
		return nil, err
	}
	ranges := make([]content.Range, len(reads))
	for k, i := range reads {
		off := min(needs[i].Off, contents[k].Size)
		ranges[k] = content.Range{Content: &contents[k], Off: off, Len: min(needs[i].Len, contents[k].Size-off)}
	}
	if err := s.content.Prepare(ctx, storage.ReadAhead, ranges); err != nil {
		return nil, err
	}
	costs = make([]int64, len(needs))
	var missing []storage.Ref
	counted := map[storage.Ref]bool{}
	for k, r := range ranges {
		if asked[k] || inos[k].Snapshot() != 0 { // a catalogue does not tell whether it had the content
			costs[reads[k]] = int64(len(r.Content.Inline))
		}
		refs, _ := s.content.LocalRefs(r.Content, r.Off, r.Len, nil)
		for _, ref := range refs {
			if !counted[ref] && s.cache.State(ref).Presence == cache.Absent {
				missing, counted[ref] = append(missing, ref), true
				costs[reads[k]] += int64(ref.Len)
			}
		}
	}
	_, err = s.cache.FillRuns(ctx, cache.FillOptions{Class: storage.ReadAhead}, missing, s.content.Runs(missing, ranges...))
	return costs, err
}
