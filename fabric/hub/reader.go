package hub

import (
	"context"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/feature"
	"github.com/spokefs/spokefs/internal/traffic/slicing"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// versionOf returns the highest cluster version that a session's node supports, or 0 if that is not known.
func (n *Namespace) versionOf(id fabric.SessionID) (version uint32) {
	n.view(func(v kv.View) {
		s, _ := namespace.GetSession(v, id)
		version = s.Version
	})
	return version
}

// takesReports reports whether writers may answer the session's node with a rights.Report.
func (s *Session) takesReports() bool {
	return s.n.deps.Version != nil && feature.Has(min(s.n.deps.Version(), s.n.versionOf(s.id)), feature.WriteOrder)
}

// readingFor returns the context of a session's Fetch. Every node verifies what it gets, but an older one would fail
// its client's read instead of asking again, and so the hub would not learn of the damage.
func (n *Namespace) readingFor(ctx context.Context, id fabric.SessionID) context.Context {
	if !feature.Has(n.versionOf(id), feature.Refetch) {
		return ctx
	}
	return pack.ReaderVerifies(ctx)
}

// inFormsFor returns the fetched blobs in forms that a session's node knows. Packs have later forms only after the
// cluster version was raised, but an older node may have opened its session at that very moment.
func (n *Namespace) inFormsFor(id fabric.SessionID, fetch iter.Seq2[storage.Blob, error]) iter.Seq2[storage.Blob, error] {
	if feature.Has(n.versionOf(id), feature.Planes) {
		return fetch
	}
	return func(yield func(storage.Blob, error) bool) {
		for b, err := range fetch {
			if err == nil && b.Form == storage.Planes {
				var raw []byte
				raw, err = n.deps.Hasher.Verify(b, nil)
				if err == nil {
					b = n.deps.Hasher.Seal(b.Kind, raw, nil)
				}
			}
			if !yield(b, err) {
				return
			}
		}
	}
}

// inSlices cuts the wanted blocks out of fetched chunks. Those of an imported object are cut where it is read.
func (n *Namespace) inSlices(wanted slicing.Wanted, fetch iter.Seq2[storage.Blob, error]) iter.Seq2[storage.Blob, error] {
	if wanted == nil || n.deps.Hasher == nil {
		return fetch
	}
	return func(yield func(storage.Blob, error) bool) {
		var scratch []byte
		for b, err := range fetch {
			isPackedChunk := b.Kind == storage.Chunk && !b.Ref.External()
			if err == nil && isPackedChunk && wanted[b.Ref] != 0 {
				scratch = slices.Grow(scratch, int(b.Ref.Len))
				b, err = n.deps.Hasher.Slice(b, wanted[b.Ref], scratch)
			}
			if !yield(b, err) {
				return
			}
		}
	}
}
