package wanlimit

import (
	"context"
	"iter"
	"math"
	"slices"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// Fetch is from.Fetch within the limits. The hub sends what it is asked for at full speed, so under a rate limit the
// blobs are asked for in pieces.
func (l *Limiter) Fetch(
	ctx context.Context, namespace string, from transfer.Blobs, how transfer.Request, refs []storage.Ref,
) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		size := l.pieceSize(namespace, how.Class)
		if size == 0 {
			_, all := firstPiece(refs, 1<<62)
			l.transfer(how, all, yield, func() iter.Seq2[storage.Blob, error] { return from.Fetch(ctx, how, refs) })
			return
		}
		unwatched := how
		unwatched.Queue = nil
		for rest, more := slices.Clone(refs), true; more && len(rest) > 0; {
			_, reserved := firstPiece(rest, size)
			turn, wanted, err := l.awaitTurn(ctx, namespace, how, reserved, rest)
			if err != nil {
				yield(storage.Blob{}, err)
				return
			}
			var received int64
			piece, bytes := firstPiece(wanted, size)
			if rest = wanted[len(piece):]; len(piece) > 0 {
				more = l.transfer(how, bytes, counting(&received, yield), func() iter.Seq2[storage.Blob, error] {
					return from.Fetch(ctx, unwatched, piece)
				})
			}
			l.down.settle(turn, received)
		}
	}
}

// FetchRange is from.FetchRange within the limits. Ranges are small, and are not split.
func (l *Limiter) FetchRange(
	ctx context.Context, namespace string, from transfer.Blobs, how transfer.Request, root storage.Ref, off, n int64,
) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		if l.down.rate.Load() > 0 {
			turn, wanted, err := l.awaitTurn(ctx, namespace, how, n, []storage.Ref{root})
			if err != nil {
				yield(storage.Blob{}, err)
				return
			}
			var received int64
			yield = counting(&received, yield)
			defer func() { l.down.settle(turn, received) }()
			if len(wanted) == 0 {
				return
			}
		}
		l.transfer(how, n, yield, func() iter.Seq2[storage.Blob, error] { return from.FetchRange(ctx, how, root, off, n) })
	}
}

// counting returns a yield function that also adds up the bytes of the blobs as they were shipped.
func counting(bytes *int64, yield func(storage.Blob, error) bool) func(storage.Blob, error) bool {
	return func(b storage.Blob, err error) bool {
		*bytes += int64(len(b.Data))
		return yield(b, err)
	}
}

// pieceSize returns how many bytes a fetch may ask for at once, or 0 for any number. Under a budget, a prefetch must
// not reach far into the readers' share.
func (l *Limiter) pieceSize(namespace string, class storage.Class) int64 {
	size := int64(math.Ceil(l.down.bytesIn(quantum) * l.down.portion(l.sharesOf(namespace).down)))
	if limit, _ := l.budget.snapshot(); limit > 0 && class != storage.Demand && (size == 0 || limit/50 < size) {
		size = limit/50 + 1
	}
	return size
}

// awaitTurn waits for the link and reserves bytes of it. It returns those of refs that are still wanted: meanwhile a
// reader may have taken some over from a prefetch.
func (l *Limiter) awaitTurn(
	ctx context.Context, namespace string, how transfer.Request, reserve int64, refs []storage.Ref,
) (*ticket, []storage.Ref, error) {
	prio := background
	if how.Class == storage.Demand {
		prio = demand
	}
	if how.Queue == nil {
		turn, err := l.down.admit(ctx, l.sharesOf(namespace).down, prio, reserve)
		return turn, refs, err
	}
	how.Queue.Queued()
	turn, err := l.down.admit(ctx, l.sharesOf(namespace).down, prio, reserve)
	wanted := map[storage.Ref]bool{}
	for _, ref := range how.Queue.Dequeued() {
		wanted[ref] = true
	}
	return turn, slices.DeleteFunc(refs, func(ref storage.Ref) bool { return !wanted[ref] }), err
}

// firstPiece returns the refs at the start that fit into size bytes, but at least one, and their uncompressed size.
func firstPiece(refs []storage.Ref, size int64) (piece []storage.Ref, bytes int64) {
	for i, ref := range refs {
		if i > 0 && bytes+int64(ref.Len) > size {
			return refs[:i], bytes
		}
		bytes += int64(ref.Len)
	}
	return refs, bytes
}

// transfer runs one fetch if the budget allows it, and reports whether the caller wants another.
func (l *Limiter) transfer(
	how transfer.Request, bytes int64, yield func(storage.Blob, error) bool,
	fetch func() iter.Seq2[storage.Blob, error],
) bool {
	if err := l.budget.reserve(how, bytes); err != nil {
		yield(storage.Blob{}, err)
		return false
	}
	defer l.budget.release(bytes)
	for blob, err := range fetch() {
		if !yield(blob, err) || err != nil && blob.Ref.IsZero() { // an error without a ref ends the whole fetch
			return false
		}
	}
	return true
}
