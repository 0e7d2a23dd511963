package hub

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
	"github.com/spokefs/spokefs/storage/transfer"
)

// maxBlobRequests is the queue length beyond which a node gets no BlobRequest, because recalls must not wait behind
// them for long.
const maxBlobRequests = 64

// Recover asks all spokes for those of refs (at most storage.MaxBatch) that are in bad packs. It returns when all are
// in new packs, or when none has arrived for RecoverWait.
func (n *Namespace) Recover(ctx context.Context, refs []storage.Ref) {
	refs = group.Unhealed(n.deps.State, refs)
	if len(refs) == 0 {
		return
	}
	wanted := &rights.BlobRequest{}
	for _, r := range refs {
		wanted.Refs = r.Append(wanted.Refs)
	}
	n.mu.Lock()
	for _, s := range n.sessions {
		s.sendLocked(wanted)
	}
	asked := len(n.sessions)
	n.mu.Unlock()
	for quiet := time.Duration(0); asked > 0 && len(refs) > 0 && quiet < n.cfg.RecoverWait; quiet += n.cfg.Tick {
		if !retry.Sleep(ctx, n.cfg.Tick) {
			return
		}
		if left := group.Unhealed(n.deps.State, refs); len(left) < len(refs) {
			refs = left
			quiet = 0
		}
	}
}

// putRecovered stores a node's answer to a BlobRequest. Even a read-only node may send one: only blobs of bad packs are
// accepted, they are verified like any upload, and nothing is pinned.
func (b blobs) putRecovered(ctx context.Context, list []storage.Blob) error {
	b.n.view(func(v kv.View) {
		list = slices.DeleteFunc(slices.Clone(list), func(x storage.Blob) bool { return !group.InBadPack(v, x.Ref) })
	})
	return b.n.deps.Packs.PutFor(ctx, storage.Scrub, pack.Owner{}, list)
}

// recovering wraps fetch. It asks the spokes for blobs that the bucket has lost, and fetches again for as long as that
// recovers some.
func (b blobs) recovering(ctx context.Context, fetch iter.Seq2[storage.Blob, error]) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		yielded := map[storage.Ref]bool{}
		for round := 1; ; round++ {
			var lost []storage.Ref
			var cause error
			for blob, err := range fetch {
				if yielded[blob.Ref] {
					continue
				}
				endsFetch := blob.Ref.IsZero()
				isLost := !endsFetch && !blob.Ref.External() && errors.Is(err, storage.ErrCorrupt)
				if isLost && len(lost) < storage.MaxBatch {
					lost = append(lost, blob.Ref)
					cause = err
					continue
				}
				wantsMore := yield(blob, err)
				if !wantsMore || endsFetch {
					return
				}
				yielded[blob.Ref] = true
			}
			if len(lost) > 0 && round < b.n.cfg.Races {
				recovered := b.recover(ctx, lost, cause)
				if recovered {
					continue
				}
			}
			for _, r := range lost {
				if !yield(storage.Blob{Ref: r}, cause) {
					break
				}
			}
			return
		}
	}
}

// recover logs the packs of lost blobs as bad, asks the spokes, and reports whether any of the blobs has become
// readable.
func (b blobs) recover(ctx context.Context, lost []storage.Ref, cause error) bool {
	before := map[storage.Ref]namespace.Pack{}
	b.n.view(func(v kv.View) {
		for _, r := range lost {
			l, _ := namespace.Locate(v, r)
			before[r], _ = namespace.FindPack(v, l.Key)
		}
	})
	// Another reader may have healed them meanwhile, and their new packs must not be marked bad.
	op := &namespace.SetPacks{State: namespace.PackBad}
	for blob, err := range b.n.deps.Packs.Fetch(ctx, transfer.Request{Class: storage.Scrub}, lost) {
		if err == nil {
			return true
		}
		p := before[blob.Ref]
		countsAsGood := p.Key != "" && p.State < namespace.PackBad
		if errors.Is(err, storage.ErrCorrupt) && countsAsGood && !slices.Contains(op.Packs, p.Number) {
			op.Packs = append(op.Packs, p.Number)
		}
	}
	if len(op.Packs) > 0 {
		b.n.deps.Slog.Warn("read found a missing or damaged pack; asking spokes for its content", "err", cause)
		if _, err := group.Propose(ctx, b.log, b.n.deps.Wall(), op); err != nil {
			return false
		}
	}
	b.n.Recover(ctx, lost)
	moved := false
	b.n.view(func(v kv.View) {
		moved = slices.ContainsFunc(lost, func(r storage.Ref) bool {
			l, _ := namespace.Locate(v, r)
			return l.Key != before[r].Key
		})
	})
	return moved
}
