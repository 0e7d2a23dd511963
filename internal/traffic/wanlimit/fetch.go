package wanlimit

import (
	"context"
	"iter"
	"math"
	"slices"

	"github.com/spokefs/spokefs/storage"
)

// Fetch is from.Fetch within the limits. The hub sends what it is asked for at full speed, so under a rate limit the
// blobs are asked for in pieces.
func (l *Limiter) Fetch(ctx context.Context, from storage.Blobs, class storage.Class, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		size := l.pieceSize(ctx, class)
		if size == 0 {
			_, all := firstPiece(refs, 1<<62)
			l.transfer(ctx, class, all, yield, func() iter.Seq2[storage.Blob, error] { return from.Fetch(ctx, class, refs) })
			return
		}
		watcher, unwatched := storage.QueueWatcherOf(ctx), storage.WithQueueWatcher(ctx, nil)
		for rest, more := slices.Clone(refs), true; more && len(rest) > 0; {
			_, reserved := firstPiece(rest, size)
			turn, wanted, err := l.awaitTurn(ctx, class, reserved, watcher, rest)
			if err != nil {
				yield(storage.Blob{}, err)
				return
			}
			var received int64
			piece, bytes := firstPiece(wanted, size)
			if rest = wanted[len(piece):]; len(piece) > 0 {
				more = l.transfer(ctx, class, bytes, counting(&received, yield), func() iter.Seq2[storage.Blob, error] {
					return from.Fetch(unwatched, class, piece)
				})
			}
			l.down.settle(turn, received)
		}
	}
}

// FetchRange is from.FetchRange within the limits. Ranges are small, and are not split.
func (l *Limiter) FetchRange(
	ctx context.Context, from storage.Blobs, class storage.Class, root storage.Ref, off, n int64,
) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		if l.down.rate.Load() > 0 {
			turn, wanted, err := l.awaitTurn(ctx, class, n, storage.QueueWatcherOf(ctx), []storage.Ref{root})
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
		l.transfer(ctx, class, n, yield, func() iter.Seq2[storage.Blob, error] { return from.FetchRange(ctx, class, root, off, n) })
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
func (l *Limiter) pieceSize(ctx context.Context, class storage.Class) int64 {
	size := int64(math.Ceil(l.down.bytesIn(quantum) * l.down.portion(l.shares(ctx).down)))
	if limit, _ := l.budget.snapshot(); limit > 0 && class != storage.Demand && (size == 0 || limit/50 < size) {
		size = limit/50 + 1
	}
	return size
}

// awaitTurn waits for the link and reserves bytes of it. It returns those of refs that are still wanted: meanwhile a
// reader may have taken some over from a prefetch.
func (l *Limiter) awaitTurn(
	ctx context.Context, class storage.Class, reserve int64, watcher storage.QueueWatcher, refs []storage.Ref,
) (*ticket, []storage.Ref, error) {
	prio := background
	if class == storage.Demand {
		prio = demand
	}
	if watcher == nil {
		turn, err := l.down.admit(ctx, l.shares(ctx).down, prio, reserve)
		return turn, refs, err
	}
	watcher.Queued()
	turn, err := l.down.admit(ctx, l.shares(ctx).down, prio, reserve)
	wanted := map[storage.Ref]bool{}
	for _, ref := range watcher.Dequeued() {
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
	ctx context.Context, class storage.Class, bytes int64, yield func(storage.Blob, error) bool,
	fetch func() iter.Seq2[storage.Blob, error],
) bool {
	if err := l.budget.reserve(ctx, class, bytes); err != nil {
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
