package spoke

import (
	"context"
	"fmt"
	"path"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/traffic/bottleneck"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage"
)

// PrefetchReport returns what the prefetch cache has done for each job.
func (pf *prefetcher) PrefetchReport(ctx context.Context) (prefetch.Report, error) {
	r, err := pf.prefetch.Report(ctx)
	r.Spent, r.SpentLately = pf.cache.Spent()
	if limit, ok := bottleneck.TimesOf(r.SpentLately).Limit(); ok {
		r.Limit = limit.String()
	}
	paths := pathFinder{s: pf.coherentState}
	for i := range r.Jobs {
		if j := &r.Jobs[i]; j.Root != 0 {
			j.Path = paths.find(j.Root)
		}
	}
	return r, err
}

// Explain says how much of a file is cached, and why. It fetches the file's manifest, but none of its data.
func (s *Spoke) Explain(ctx context.Context, ino fabric.Ino) (prefetch.Explanation, error) {
	s.mu.Lock()
	known := s.meta.readable(s.meta.inodes[ino])
	s.mu.Unlock()
	st, err := s.resolverAt(ctx, ino).loadInode(ctx, ino, true)
	if err != nil {
		return prefetch.Explanation{}, err
	}
	refs, err := s.content.Refs(ctx, storage.Prefetch, &st.Content, 0, st.Content.Size, nil)
	if err != nil {
		return prefetch.Explanation{}, &fabric.Error{Op: "explain", Ino: ino, Code: storageCode(err), Err: err}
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
	if s.cfg.PrefetchMode == prefetch.Off {
		x.Reasons = append(x.Reasons, "Prefetch is off on this node.")
	}
	return x, err
}

// Trace calls begin once it is recording, and then yield for each access with the path of its file, until ctx ends
// or yield returns false. It returns the number of accesses that were left out because yield was too slow.
func (pf *prefetcher) Trace(ctx context.Context, begin func(), yield func(a *prefetch.Access, path string) bool) (lost int64, err error) {
	paths := pathFinder{s: pf.coherentState}
	return pf.prefetch.Trace(ctx, begin, func(a *prefetch.Access) bool {
		if a.Op != prefetch.Read {
			return yield(a, "")
		}
		return yield(a, paths.find(a.Ino))
	})
}

// pathFinder finds paths in the namespace from the directory entries that the node has cached. It never asks the hub.
type pathFinder struct {
	s     *coherentState
	names map[fabric.Ino]string
}

// find returns a path of an inode. A part that is not cached is written as "#" and its inode number.
func (f *pathFinder) find(ino fabric.Ino) string {
	const maxDepth = 256
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	if f.names == nil || len(f.names) > f.s.cfg.Entries {
		f.names = map[fabric.Ino]string{}
	}
	found := ""
	for depth := 0; ino != fabric.RootIno && ino != 0 && depth < maxDepth; depth++ {
		parent := f.s.meta.parentOf(ino)
		if f.names[ino] == "" {
			f.names[ino] = fmt.Sprintf("#%d", ino)
			if n := f.s.meta.inodes[ino]; n != nil && n.name != "" { // in case the directory's entries have been dropped
				f.names[ino] = n.name
			}
			if d := f.s.meta.dirs[parent]; d != nil {
				for name, e := range d.entries {
					f.names[e.ino] = name
				}
			}
		}
		found = path.Join(f.names[ino], found)
		ino = parent
	}
	return "/" + found
}

// WalkQuietly follows a path without fetching any content, and without checking permissions.
func (s *Spoke) WalkQuietly(ctx context.Context, dir fabric.Ino, names []string) (fabric.Attr, error) {
	r := s.resolverAt(ctx, dir)
	a, err := r.stat(ctx, dir)
	for ; err == nil && len(names) > 0; names = names[1:] {
		if code := fabric.CheckName(names[0]); code != fabric.OK {
			return a, code
		}
		a, err = r.lookup(ctx, a.Ino, names[0], 0)
	}
	return a, err
}
