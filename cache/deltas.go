package cache

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// A chunk may come from the hub as a delta against older chunks that the site has. The node that owns the chunk fetches the delta,
// and borrows the older chunks that other nodes own.

// SetBases tells the store where to find the base of a chunk that it fetches. baseOf returns nil if it knows none.
func (s *Store) SetBases(baseOf func(storage.Ref) delta.Base) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	s.baseOf = baseOf
}

// basesOf returns the bases of a request's flights. A flight keeps its base in case it goes to another source.
func (s *Store) basesOf(req *request) delta.Bases {
	var bases delta.Bases
	for _, f := range req.flights {
		base := s.baseOfFlight(f)
		if base == nil {
			continue
		}
		if bases == nil {
			bases = delta.Bases{}
		}
		bases[f.ref] = base
	}
	return bases
}

func (s *Store) baseOfFlight(f *flight) delta.Base {
	s.pool.mu.Lock()
	base, baseOf := f.base, s.baseOf
	s.pool.mu.Unlock()
	if base != nil || baseOf == nil {
		return base
	}
	base = baseOf(f.ref) // it reads manifest nodes from this store
	if base != nil {
		s.pool.mu.Lock()
		defer s.pool.mu.Unlock()
		f.base = base
	}
	return base
}

// loans are older chunks that other nodes have lent to this one. They are not cached.
type loans map[storage.Ref][]byte

// borrow asks the owners for the pieces that this node lacks, as far as they answer soon.
func (s *Store) borrow(ctx context.Context, class storage.Class, pieces []delta.Piece) loans {
	if !s.HasPeers() {
		return nil
	}
	byOwner := map[Peer][]storage.Ref{}
	asked := map[storage.Ref]bool{}
	for _, piece := range pieces {
		if piece.Ref.IsZero() || piece.Run == 0 || asked[piece.Ref] || s.Has(piece.Ref) {
			continue
		}
		asked[piece.Ref] = true
		if owner := s.deps.Site.Lender(Run(piece.Run)); owner != nil {
			byOwner[owner] = append(byOwner[owner], piece.Ref)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, PeerWait/2)
	defer cancel()
	lent := loans{}
	var mu sync.Mutex // guards lent
	var all sync.WaitGroup
	for owner, refs := range byOwner {
		all.Go(func() {
			for b, err := range owner.Fetch(ctx, transfer.Request{Class: class}, refs[:min(len(refs), storage.MaxBatch)], nil) {
				if err == nil && len(b.Data) == int(b.Ref.Len) {
					mu.Lock()
					lent[b.Ref] = bytes.Clone(b.Data)
					mu.Unlock()
				}
			}
		})
	}
	all.Wait()
	return lent
}

// secureBases borrows what the bases need, and removes those that are still not complete.
func (s *Store) secureBases(ctx context.Context, class storage.Class, bases delta.Bases) loans {
	if len(bases) == 0 {
		return nil
	}
	var pieces []delta.Piece
	for _, base := range bases { // order does not matter: each piece has one owner
		pieces = append(pieces, base...)
	}
	lent := s.borrow(ctx, class, pieces)
	isMissing := func(piece delta.Piece) bool {
		return !piece.Ref.IsZero() && lent[piece.Ref] == nil && !s.Has(piece.Ref)
	}
	maps.DeleteFunc(bases, func(_ storage.Ref, base delta.Base) bool { return slices.ContainsFunc(base, isMissing) })
	return lent
}

// ReadBase fills dst with the bytes of a base, and reports whether the site has them all. It asks other nodes for the pieces that
// have a run, and never the hub. The reads do not count as a use.
func (s *Store) ReadBase(ctx context.Context, base delta.Base, dst []byte) bool {
	return s.readBase(base, s.borrow(ctx, storage.ReadAhead, base), dst)
}

func (s *Store) readBase(base delta.Base, lent loans, dst []byte) bool {
	for _, piece := range base {
		part := dst[:piece.Len]
		dst = dst[piece.Len:]
		if piece.Ref.IsZero() {
			clear(part)
		} else if raw := lent[piece.Ref]; raw != nil {
			copy(part, raw[piece.At:])
		} else if _, ok := s.read(piece.Ref, part, int64(piece.At), false); !ok {
			return false
		}
	}
	return true
}

var errBaseGone = fmt.Errorf("cache: the base of a delta is no longer cached: %w", storage.ErrUnavailable)

// rebuild turns a delta into its chunk in dst, which has the chunk's length, and verifies that.
func (s *Store) rebuild(b storage.Blob, lent loans, dst []byte) ([]byte, error) {
	base, changes, err := delta.Parse(b)
	if err != nil {
		return nil, err
	}
	if !s.readBase(base, lent, dst) {
		return nil, errBaseGone
	}
	if err := changes.Apply(dst); err != nil {
		return nil, err
	}
	return s.deps.Verify(rawBlob(b.Ref, b.Kind, dst), nil)
}
