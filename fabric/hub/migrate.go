package hub

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/manifest"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Sizes of a migration's transfers, in bytes.
const (
	migrateRead   = 8 << 20  // one GET of the source
	migrateUpload = 16 << 20 // one Put, so that small files share a pack
)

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
		for i := range roots {
			readers.Go(func() error {
				o, err := objectAt(i)
				if err == nil {
					roots[i], err = s.n.chunkObject(ctx, o, cut)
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
	return errors.Is(err, storage.ErrChanged) || errors.Is(err, storage.ErrArchived) ||
		errors.Is(err, storage.ErrDenied) || errors.Is(err, storage.ErrInvalid)
}

// chunkObject chunks an imported object as a spoke would chunk the same bytes, sends its blobs to out, children first,
// and returns the root.
func (n *Namespace) chunkObject(ctx context.Context, o *object, out chan<- []storage.Blob) (root storage.Ref, err error) {
	info, _ := n.info()
	hasher := n.deps.Hasher
	cutter, tree := hasher.Cutter(chunk.Params(info.Chunking)), manifest.NewBuilder(hasher)
	var rest []byte // read but not yet chunked
	for off := int64(0); off < o.Size; {
		more := min(migrateRead, o.Size-off)
		rest = append(slices.Clip(rest), make([]byte, more)...) // new memory, because blobs refer to the old
		if err := o.read(ctx, storage.Upload, rest[int64(len(rest))-more:], off); err != nil {
			return storage.Ref{}, err
		}
		off += more
		var blobs []storage.Blob
		for len(rest) > 0 && (off == o.Size || len(rest) >= int(info.Chunking.Max)) {
			size, _ := cutter.Next(rest)
			b := hasher.Seal(storage.Chunk, rest[:size], nil)
			if err := tree.Add(b.Ref, 0, int64(size)); err != nil {
				return storage.Ref{}, err
			}
			blobs, rest = append(blobs, b), rest[size:]
		}
		if blobs = append(blobs, tree.Take()...); off == o.Size {
			t := tree.Done()
			blobs, root = append(blobs, t.Nodes...), t.Root
		}
		select {
		case out <- blobs:
		case <-ctx.Done():
			return storage.Ref{}, ctx.Err()
		}
	}
	return root, nil
}

// upload stores and pins the incoming blobs in order.
func (s *Session) upload(ctx context.Context, in <-chan []storage.Blob) error {
	var batch []storage.Blob
	bytes := 0
	for blobs := range in {
		for _, b := range blobs {
			if bytes += int(b.Ref.Len); bytes > migrateUpload || len(batch) == storage.MaxBatch {
				if err := storage.PutMissing(ctx, s.Blobs(), batch); err != nil {
					return err
				}
				batch, bytes = nil, int(b.Ref.Len)
			}
			batch = append(batch, b)
		}
	}
	return storage.PutMissing(ctx, s.Blobs(), batch)
}
