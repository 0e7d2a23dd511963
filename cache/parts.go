package cache

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/storage"
)

// Part asks for len(Dst) bytes of a blob, from offset Off.
type Part struct {
	Ref storage.Ref
	Off int64
	Dst []byte
	// Place identifies the file and the offset at which the blob lies in it, for Stats.Shared. It may be 0.
	Place uint64
	// Run decides which node of the site fetches the blob. It may be 0.
	Run Run
	// Requested is set by ReadParts, before it calls missed, if the blob was neither cached nor on its way.
	Requested bool
}

// ReadParts fills all parts, and fetches the missing blobs together. If it has to wait for any, it calls missed
// first. Fetched bytes go straight to the caller: a full cache may evict one blob before the next has arrived.
func (s *Store) ReadParts(ctx context.Context, class storage.Class, parts []Part, missed func()) error {
	for _, p := range parts {
		if p.Off < 0 || p.Off+int64(len(p.Dst)) > int64(p.Ref.Len) {
			return fmt.Errorf("cache: %d bytes at %d are outside blob %v: %w", len(p.Dst), p.Off, p.Ref, storage.ErrCorrupt)
		}
	}
	if s.readHits(ctx, parts) {
		return nil
	}
	flights, waits := s.joinAll(ctx, class, parts)
	if waits {
		missed()
		defer s.limitWait(ctx, nil, flights...)()
	}
	lost := func() { // a cached blob is damaged, or has just been evicted
		if !waits {
			waits = true
			missed()
		}
	}
	for i, p := range parts {
		if flights == nil || flights[i] == nil {
			if _, err := s.readAt(ctx, p.Ref, p.Run, p.Dst, p.Off, lost); err != nil {
				return err
			}
		}
	}
	for i, f := range flights {
		if f != nil {
			if err := s.readFlight(ctx, f, parts[i].Dst, parts[i].Off); err != nil {
				return err
			}
		}
	}
	for i := range parts {
		s.sharing.read(new(parts[i].span()))
	}
	return nil
}

// joinAll returns the flight of each part, or nil in its place if its blob is cached. It returns nil if all are.
// waits reports that a blob has yet to arrive.
func (s *Store) joinAll(ctx context.Context, class storage.Class, parts []Part) (flights []*flight, waits bool) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	b := batch{class: class}
	for i, p := range parts {
		f, created := s.claimLocked(&b, p.Ref, p.Run, false)
		if f == nil {
			continue
		}
		if flights == nil {
			flights = make([]*flight, len(parts))
		}
		flights[i] = f
		parts[i].Requested = created
		waits = waits || !f.delivered
		s.addReaderLocked(f, created)
		s.flushLocked(ctx, &b, s.cfg.Batch)
	}
	s.flushLocked(ctx, &b, 1)
	return flights, waits
}

// readFlight waits for a blob and fills dst from offset off. It may be called once for each of the flight's readers.
func (s *Store) readFlight(ctx context.Context, f *flight, dst []byte, off int64) error {
	if err := f.wait(ctx, f.arrived); err != nil {
		return err
	}
	copy(dst, f.raw[off:])
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	f.leaveLocked()
	f.used += len(dst)
	s.countUseLocked(f)
	return nil
}

// countUseLocked tells the policy what was read from a flight, if its blob has been stored.
func (s *Store) countUseLocked(f *flight) {
	if f.used == 0 {
		return
	}
	if m := s.inMemory[f.ref]; m != nil {
		s.useMemoryLocked(m, f.used)
		f.used = 0
		return
	}
	id, ok := s.findLocked(f.ref)
	if !ok {
		return
	}
	s.useLocked(id, f.used)
	f.used = 0
	if b := s.pool.index.Blob(id); f.borrowed && b.State.Queue() == evict.Probation { // it must not displace our own share
		s.pool.index.Set(id, s.space.share.policy.Release(b))
	}
}
