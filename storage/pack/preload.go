package pack

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
)

// A job that shuffles small files reads all of a pack in the end, but with a GET for each file. So after a few scattered
// reads the Store preloads the pack: it copies all its blobs into the BlobCache, with one GET if that is within reach.

const (
	scatteredToPreload = 4
	maxScatteredRead   = 1 << 20 // bytes; a larger read is worth its own GET
	// preloadPatience is after how long without a use a pack is forgotten, and no longer counts against the room.
	preloadPatience = 10 * time.Minute
)

// preloads decides which packs to preload. It bounds the bytes that were preloaded and have not been read, so a data set
// that is larger than the cache does not evict its own packs.
type preloads struct {
	maxLoading int // packs at once, each of which is in memory

	mu      sync.Mutex // guards all, and the packs
	packs   map[string]*scatteredPack
	unread  int64
	loading int
	swept   time.Time
}

type scatteredPack struct {
	reads  int
	bytes  int64 // of those reads
	unread int64
	used   time.Time
	loaded chan struct{} // nil until preloading begins, and closed when it ends
}

// noteScattered counts a read of n bytes. loaded is not nil if the pack is or was being preloaded. If mustLoad is set,
// that is up to the caller, who then calls finish.
func (t *preloads) noteScattered(l Location, n, room int64, now time.Time) (loaded chan struct{}, mustLoad bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweepLocked(now)
	p := t.packs[l.Key]
	if p == nil {
		if len(t.packs) >= maxMissedPacks {
			return nil, false
		}
		p = &scatteredPack{used: now}
		t.packs[l.Key] = p
	}
	if p.loaded != nil {
		return p.loaded, false
	}
	rest := l.Size - p.bytes
	p.reads++
	p.bytes += n
	if p.reads < scatteredToPreload || rest < l.Size/2 || t.unread+rest > room || t.loading >= t.maxLoading {
		return nil, false
	}
	p.loaded, p.unread, p.used = make(chan struct{}), rest, now
	t.unread += rest
	t.loading++
	return p.loaded, true
}

// finish ends the preloading of a pack. After a failure the pack starts over.
func (t *preloads) finish(key string, loaded chan struct{}, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.loading--
	close(loaded)
	if p := t.packs[key]; !ok && p != nil {
		t.unread -= p.unread
		delete(t.packs, key)
	}
}

// noteHit counts n bytes of a pack that the cache has served.
func (t *preloads) noteHit(key string, n int64, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.packs[key]; p != nil {
		n = min(n, p.unread)
		p.unread -= n
		t.unread -= n
		p.used = now
	}
}

func (t *preloads) sweepLocked(now time.Time) {
	if now.Sub(t.swept) < preloadPatience/10 {
		return
	}
	t.swept = now
	for key, p := range t.packs {
		if now.Sub(p.used) >= preloadPatience {
			t.unread -= p.unread
			delete(t.packs, key)
		}
	}
}

// preloadFor is called before a run gets a GET of its own. It reports whether the BlobCache may have the run by now.
func (s *Store) preloadFor(ctx context.Context, c storage.Class, r run) bool {
	l := r.places[0].Location
	if s.deps.Cache == nil || s.cfg.Preload == 0 || c == storage.Scrub || r.end-r.off > maxScatteredRead {
		return false
	}
	loaded, mustLoad := s.preloads.noteScattered(l, r.wanted, s.cfg.Preload, s.deps.Wall())
	if loaded == nil {
		return false
	}
	if mustLoad {
		s.preloads.finish(l.Key, loaded, s.preload(ctx, l))
	}
	select {
	case <-loaded:
		return true
	case <-ctx.Done():
		return false
	}
}

// preload caches the intact blobs of a pack. Whoever reads a damaged one meets the damage with a GET of their own.
func (s *Store) preload(ctx context.Context, l Location) bool {
	share := s.reading[storage.ReadAhead]
	held := share.Fit(l.Size)
	if !share.TryTake(held) {
		return false
	}
	defer share.Give(held)
	buf := bufpool.Get(int(l.Size))
	if s.getWhole(ctx, l.Key, *buf) != nil {
		bufpool.Put(buf)
		return false
	}
	entries, _ := Read(*buf)
	var intact []storage.Blob
	for _, e := range entries {
		p := place{e.Ref, Location{Key: l.Key, Kind: e.Kind, Form: e.Form, Off: e.Off, Len: e.Len}}
		if s.deps.Cache.Has(p.cacheRef()) {
			continue
		}
		if b, err := s.unpack(p, result{data: *buf}, true); err == nil {
			intact = append(intact, storage.Blob{Ref: p.cacheRef(), Kind: e.Kind, Form: storage.Raw, Data: b.Data})
		}
	}
	if addAll(s.deps.Cache, intact) {
		bufpool.Put(buf)
	}
	return true
}

// getWhole fills dst with a pack. Readers wait for it, so on slow connections several GETs run side by side.
func (s *Store) getWhole(ctx context.Context, key string, dst []byte) error {
	var gets errgroup.Group
	size, reach := int64(len(dst)), s.reach.bytes()
	for off := int64(0); off < size; off += reach {
		gets.Go(func() error { return s.ranged(ctx, storage.Prefetch, key, off, dst[off:min(off+reach, size)]) })
	}
	return gets.Wait()
}

// addAll lets a cache write blobs together and without a copy if it can. It reports whether their memory may be reused.
func addAll(c BlobCache, blobs []storage.Blob) (released bool) {
	switch c := c.(type) {
	case interface{ AddAllUncopied([]storage.Blob) bool }:
		return c.AddAllUncopied(blobs)
	case interface{ AddAll([]storage.Blob) }:
		c.AddAll(blobs)
	default:
		for _, b := range blobs {
			c.Add(b.Ref, b.Kind, b.Data)
		}
	}
	return true
}

// readCached fills dst with the blobs of a run, and reports whether the BlobCache had them all.
func (s *Store) readCached(r run, dst []byte) bool {
	for _, p := range r.places {
		if !s.deps.Cache.ReadCached(p.cacheRef(), dst[int64(p.Off)-r.off:][:p.Len]) {
			return false
		}
	}
	if s.cfg.Preload > 0 {
		s.preloads.noteHit(r.places[0].Key, r.wanted, s.deps.Wall())
	}
	return true
}
