package pack

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/storage"
)

// This file takes in the packs that spokes write to the bucket themselves.

// Register returns the key of a new pack that a spoke will write.
func (s *Store) Register(ctx context.Context, spoke string) (string, error) {
	key, err := s.key(storage.SpokeAsWriter(spoke))
	if err != nil {
		return "", err
	}
	if err := s.unfinished.add(spoke, key, s.deps.Wall()); err != nil {
		return "", err
	}
	if err := s.deps.Index.Begin(ctx, key); err != nil {
		s.unfinished.remove(spoke, key) // the spoke does not learn the key
		return "", err
	}
	return key, nil
}

// Commit indexes a registered pack that is in the bucket, and pins its chunks for owner. It reads only the pack's own index, so that the
// hub's agrees with it, and a scrub of the pack verifies all that readers are sent to. It returns ErrInvalid for anything but chunks.
func (s *Store) Commit(ctx context.Context, owner Owner, key string, size int64) error {
	var entries []Entry
	err := s.getGate.Do(ctx, int(storage.Upload), func(ctx context.Context) (err error) {
		entries, err = ReadIndex(ctx, s.deps.Bucket, key, size)
		return err
	})
	if err != nil {
		return err
	}
	for i := range entries {
		e := &entries[i]
		if e.Kind != storage.Chunk || !e.Form.IsStored() || e.Ref.External() || e.Len > storage.MaxFrame {
			return fmt.Errorf("entry %d of the pack is no chunk: %w", i, storage.ErrInvalid)
		}
		e.Owner = owner
	}
	if err := s.deps.Index.End(ctx, key, size, entries); err != nil {
		return err
	}
	s.unfinished.remove(storage.SpokeOfPack(key), key)
	return nil
}
