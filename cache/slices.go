package cache

import (
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
)

// FetchSlices asks the hub for parts of chunks, and counts their bytes. It neither verifies nor caches them.
func (s *Store) FetchSlices(ctx context.Context, class storage.Class, wanted slicing.Wanted) iter.Seq2[storage.Blob, error] {
	s.pool.mu.Lock()
	hub := s.blobs
	s.pool.mu.Unlock()
	how := transfer.Request{Class: class, Slices: wanted}
	return func(yield func(storage.Blob, error) bool) {
		for refs := range slices.Chunk(slices.Collect(maps.Keys(wanted)), storage.MaxBatch) {
			for b, err := range hub.Fetch(ctx, how, refs) {
				if err == nil {
					s.fetchedRaw.Add(slicing.RawSize(b))
					s.fetched.Add(int64(len(b.Data)))
				}
				if !yield(b, err) {
					return
				}
			}
		}
	}
}

// CountSliceRead counts a read that a slice has answered.
func (s *Store) CountSliceRead(bytes int, waited bool) {
	if waited {
		s.late.Add(1)
		return
	}
	s.hits.Add(1)
	s.hitBytes.Add(int64(bytes))
}

// SiteLimit returns the bytes that this cache and those of its peers can hold together.
func (s *Store) SiteLimit() int64 {
	limit := s.Stats().Limit
	if s.deps.Site != nil {
		limit += s.deps.Site.PeerBytes()
	}
	return limit
}
