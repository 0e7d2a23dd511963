package hub

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// The hub's end of deltas. The spoke always names the base, and the hub reads it as it reads any blob of the namespace.

// assemble reads the older chunks of an assembly, and leaves out those that it cannot read. Nobody needs to verify them, because
// the digest of each rebuilt chunk is checked.
func (n *Namespace) assemble(ctx context.Context, c storage.Class, a *delta.Assembly) {
	how := transfer.Request{Class: c, AsBase: true}
	var scratch []byte
	for refs := range slices.Chunk(a.Needed(), storage.MaxBatch) {
		for b, err := range n.deps.Packs.Fetch(ctx, how, refs) {
			if err != nil {
				continue
			}
			scratch = slices.Grow(scratch, int(b.Ref.Len))
			raw, err := n.deps.Hasher.Decompress(b, scratch)
			if err == nil {
				a.Take(b.Ref, raw)
			}
		}
	}
}

func isDelta(b storage.Blob) bool { return b.Form == delta.Form }

// rebuild returns the blobs of a Put in forms that can be stored. They are valid until a is freed. It returns ErrInvalid if a base
// is missing or wrong, and the spoke then sends whole chunks.
func (n *Namespace) rebuild(ctx context.Context, list []storage.Blob, a *delta.Assembly) ([]storage.Blob, error) {
	changes := make([]delta.Changes, len(list))
	for i, b := range list {
		if !isDelta(b) {
			continue
		}
		var base delta.Base
		var err error
		base, changes[i], err = delta.Parse(b)
		if err != nil {
			return nil, fmt.Errorf("%v: %w", err, storage.ErrInvalid)
		}
		a.Add(b.Ref, base)
	}
	n.assemble(ctx, storage.Upload, a)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}

	scratch := bufpool.Get(2 * storage.MaxRaw)
	defer bufpool.Put(scratch)
	var whole []storage.Blob
	rebuilt := map[storage.Ref]bool{}
	for i, b := range list {
		switch {
		case !isDelta(b):
			whole = append(whole, b)
		case !rebuilt[b.Ref]:
			rebuilt[b.Ref] = true
			raw := a.Bytes(b.Ref)
			if raw == nil {
				return nil, fmt.Errorf("the base of %v is missing: %w", b.Ref, storage.ErrInvalid)
			}
			if err := changes[i].Apply(raw); err != nil {
				return nil, fmt.Errorf("%v: %w", err, storage.ErrInvalid)
			}
			sealed := n.deps.Hasher.SealDense(raw, *scratch, storage.Planes)
			if sealed.Ref != b.Ref {
				return nil, fmt.Errorf("the base of %v is wrong: %w", b.Ref, storage.ErrInvalid)
			}
			sealed.Data = append(raw[:0], sealed.Data...) // no form is longer than the raw bytes
			whole = append(whole, sealed)
			n.deltas.keep(n.deps.Cache, b)
		}
	}
	return whole, nil
}

// fetcher fetches whole blobs.
type fetcher func(refs []storage.Ref) iter.Seq2[storage.Blob, error]

// inDeltas fetches blobs, and yields each chunk as a delta against its base if that is clearly shorter.
func (n *Namespace) inDeltas(
	ctx context.Context, c storage.Class, refs []storage.Ref, bases delta.Bases, fetch fetcher,
) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		var rest []storage.Ref
		for _, ref := range refs {
			kept, found := n.deltas.find(n.deps.Cache, ref, bases[ref])
			if !found {
				rest = append(rest, ref)
			} else if !yield(kept, nil) {
				return
			}
		}
		for len(rest) > 0 {
			group := firstGroup(rest)
			rest = rest[len(group):]
			goesOn := n.yieldDeltas(ctx, c, group, bases, fetch, yield)
			if !goesOn {
				return
			}
		}
	}
}

// firstGroup returns the refs at the start whose bases may be in memory together.
func firstGroup(refs []storage.Ref) []storage.Ref {
	bytes := 0
	for i, ref := range refs {
		bytes += int(ref.Len)
		if i > 0 && bytes > delta.MaxAssembly {
			return refs[:i]
		}
	}
	return refs
}

// yieldDeltas is inDeltas for one group. It reads the bases and the chunks side by side, and reports whether the fetch goes on.
func (n *Namespace) yieldDeltas(
	ctx context.Context, c storage.Class, refs []storage.Ref, bases delta.Bases, fetch fetcher, yield func(storage.Blob, error) bool,
) bool {
	var a delta.Assembly
	defer a.Free()
	for _, ref := range refs {
		if base := bases[ref]; base != nil {
			a.Add(ref, base)
		}
	}
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reading.Go(func() { n.assemble(ctx, c, &a) })

	var scratch, data []byte
	for b, err := range fetch(refs) {
		if err == nil && b.Kind == storage.Chunk && bases[b.Ref] != nil {
			reading.Wait()
			scratch = slices.Grow(scratch, int(b.Ref.Len))
			data = slices.Grow(data, int(b.Ref.Len))
			b = n.asDelta(b, bases[b.Ref], a.Bytes(b.Ref), scratch, data)
		}
		if !yield(b, err) || b.Ref.IsZero() {
			return false
		}
	}
	return true
}

// asDelta returns a chunk as a delta in dst, or unchanged if that does not pay. old is the bytes of its base, or nil.
func (n *Namespace) asDelta(b storage.Blob, base delta.Base, old, scratch, dst []byte) storage.Blob {
	if old == nil {
		return b
	}
	raw, err := n.deps.Hasher.Decompress(b, scratch)
	if err != nil { // the reader finds that too, and its next fetch has the chunk repaired
		return b
	}
	data, pays := delta.Encode(dst, base, old, raw, len(b.Data)*7/8)
	if pays {
		b.Form = delta.Form
		b.Data = data
		n.deltas.keep(n.deps.Cache, b)
	}
	return b
}
