package hub

import (
	"context"
	"errors"
	"iter"
	"slices"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/manifest"
)

// migrateRead is the size of one GET of the source, in bytes.
const migrateRead = 8 << 20

// migrate moves the next files of an import into packs.
func (s *Session) migrate(ctx context.Context, job *namespace.Import) error {
	v, done := s.n.deps.State.View()
	op := namespace.PlanMigration(v, job)
	done()
	op.Session = s.id

	roots, err := s.copyObjects(ctx, len(op.Files), func(i int) (*object, error) { return s.n.object(ctx, op.Files[i].From) })
	if err != nil {
		return err
	}
	for i, root := range roots {
		op.Files[i].To = root
	}
	s.n.view(func(v kv.View) { // what a source has lost of scheduled snapshots needs no operator, so it is not counted
		onlyScheduled := namespace.OnlyScheduled(v)
		op.Files = slices.DeleteFunc(op.Files, func(f namespace.Migration) bool { return f.To.IsZero() && onlyScheduled(f) })
	})
	// Nodes must learn the new roots, and a node that is writing one of the files must publish first.
	var intents []rights.Intent
	for _, f := range op.Files {
		if f.Kept == 0 && !f.To.IsZero() {
			intents = append(intents, rights.Intent{Ino: f.Ino})
		}
	}
	return s.commitExclusive(ctx, intents, op)
}

// copyObjects stores and pins count objects, and returns their roots. That of an unreadable one is zero.
func (s *Session) copyObjects(ctx context.Context, count int, objectAt func(int) (*object, error)) ([]storage.Ref, error) {
	roots := make([]storage.Ref, count)
	cut := make(chan []storage.Blob)
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() error { return s.upload(ctx, cut) })
	both.Go(func() error {
		defer close(cut)
		readers, ctx := errgroup.WithContext(ctx)
		readers.SetLimit(s.n.cfg.SourceReads)
		ahead := semaphore.NewWeighted(int64(s.n.cfg.SourceReads / 2))
		for i := range roots {
			readers.Go(func() error {
				o, err := objectAt(i)
				if err == nil {
					roots[i], err = s.n.chunkObject(ctx, o, ahead, cut)
				}
				if unreadable(err) {
					return nil // it is counted, and the others continue
				}
				return err
			})
		}
		return readers.Wait()
	})
	return roots, both.Wait()
}

// unreadable reports whether an error concerns one object and will not pass by itself.
func unreadable(err error) bool {
	isGone := errors.Is(err, storage.ErrChanged) || errors.Is(err, storage.ErrArchived)
	isRefused := errors.Is(err, storage.ErrDenied) || errors.Is(err, storage.ErrInvalid)
	return isGone || isRefused
}

// chunkObject chunks an imported object as a spoke would chunk the same bytes, sends its blobs to out, children first,
// and returns the root.
func (n *Namespace) chunkObject(
	ctx context.Context, o *object, ahead *semaphore.Weighted, out chan<- []storage.Blob,
) (root storage.Ref, err error) {
	info, _ := n.info()
	hasher := n.deps.Hasher
	cutter := hasher.Cutter(chunk.Params(info.Chunking))
	tree := manifest.NewBuilder(hasher)
	var rest []byte // read but not yet chunked
	var off int64
	for part, err := range o.parts(ctx, ahead) {
		if err != nil {
			return storage.Ref{}, err
		}
		off += int64(len(part))
		if len(rest) > 0 {
			part = slices.Concat(rest, part) // new memory, because blobs refer to the old
		}
		rest = part
		atEnd := off == o.Size
		var blobs []storage.Blob
		for len(rest) > 0 {
			needsNextPart := !atEnd && len(rest) < int(info.Chunking.Max) // or a cut could depend on where a part ends
			if needsNextPart {
				break
			}
			size, _ := cutter.Next(rest)
			b := hasher.Seal(storage.Chunk, rest[:size], nil)
			if err := tree.Add(b.Ref, 0, int64(size)); err != nil {
				return storage.Ref{}, err
			}
			blobs = append(blobs, b)
			rest = rest[size:]
		}
		blobs = append(blobs, tree.Take()...)
		if atEnd {
			t := tree.Done()
			blobs = append(blobs, t.Nodes...)
			root = t.Root
		}
		select {
		case out <- blobs:
		case <-ctx.Done():
			return storage.Ref{}, ctx.Err()
		}
	}
	return root, nil
}

// partRead is one GET of an object that is being copied.
type partRead struct {
	data    []byte
	err     error
	done    chan struct{} // closed when data and err are set
	isAhead bool          // it holds one place of the semaphore
}

// parts yields an object's bytes in order. Beside the next part, it reads one more for each place of ahead that is free. A file
// in a directory is read in order, which suits its disk and its digests.
func (o *object) parts(ctx context.Context, ahead *semaphore.Weighted) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		var queue []*partRead
		takeFirst := func() *partRead {
			r := queue[0]
			queue[0] = nil // or the queue's array would keep the buffer alive
			queue = queue[1:]
			<-r.done
			if r.isAhead {
				ahead.Release(1)
			}
			return r
		}
		defer func() {
			cancel()
			for len(queue) > 0 {
				takeFirst()
			}
		}()
		for off := int64(0); off < o.Size || len(queue) > 0; {
			for ; off < o.Size; off += migrateRead {
				isAhead := len(queue) > 0
				if isAhead {
					if o.from.OfDirectory() {
						break
					}
					hasPlace := ahead.TryAcquire(1)
					if !hasPlace {
						break
					}
				}
				queue = append(queue, o.startRead(ctx, off, isAhead))
			}
			r := takeFirst()
			if !yield(r.data, r.err) {
				return
			}
		}
	}
}

func (o *object) startRead(ctx context.Context, off int64, isAhead bool) *partRead {
	r := &partRead{data: make([]byte, min(migrateRead, o.Size-off)), done: make(chan struct{}), isAhead: isAhead}
	go func() {
		defer close(r.done)
		r.err = o.read(ctx, storage.Upload, r.data, off)
	}()
	return r
}
