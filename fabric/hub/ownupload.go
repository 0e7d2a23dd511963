package hub

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// This file stores the content that the hub itself has cut: migrated objects and catalogues.

const (
	// ownPutBytes is the size of one Put, so that small files share a pack.
	ownPutBytes = 16 << 20
	// ownPuts is how many are under way at once. Each takes S3 0.4 s.
	ownPuts = 8
)

// upload stores and pins the incoming blobs, in which children precede their manifest nodes.
func (s *Session) upload(ctx context.Context, in <-chan []storage.Blob) error {
	u := uploader{to: s.Blobs()}
	for blobs := range in {
		for _, b := range blobs {
			if err := u.add(ctx, b); err != nil {
				return err
			}
		}
	}
	return u.flush(ctx)
}

// uploader stores chunks with several Puts at once. It holds back manifest nodes until all earlier chunks are stored. After an
// error, no Put is under way.
type uploader struct {
	to            transfer.Blobs
	chunks, nodes blobBatch

	puts    *errgroup.Group // nil while none is under way
	putting context.Context // ends when one of them fails
}

// blobBatch is the blobs of one Put.
type blobBatch struct {
	blobs []storage.Blob
	bytes int
}

func (b *blobBatch) hasRoomFor(blob storage.Blob) bool {
	return b.bytes+int(blob.Ref.Len) <= ownPutBytes && len(b.blobs) < storage.MaxBatch
}

func (b *blobBatch) take() []storage.Blob {
	blobs := b.blobs
	*b = blobBatch{}
	return blobs
}

func (u *uploader) add(ctx context.Context, b storage.Blob) (err error) {
	batch := &u.chunks
	makeRoom := u.startChunks
	if b.Kind == storage.Node {
		batch = &u.nodes
		makeRoom = u.flush
	}
	if !batch.hasRoomFor(b) {
		err = makeRoom(ctx)
	}
	batch.blobs = append(batch.blobs, b)
	batch.bytes += int(b.Ref.Len)
	return err
}

// startChunks begins to store the batch of chunks, once fewer than ownPuts are under way.
func (u *uploader) startChunks(ctx context.Context) error {
	if u.puts == nil {
		u.puts, u.putting = errgroup.WithContext(ctx)
		u.puts.SetLimit(ownPuts)
	}
	chunks := u.chunks.take()
	putting := u.putting
	u.puts.Go(func() error { return transfer.PutMissing(putting, u.to, chunks) })
	if putting.Err() == nil {
		return nil
	}
	if err := u.puts.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// flush stores all that has been added. A small upload takes one Put.
func (u *uploader) flush(ctx context.Context) error {
	if u.puts != nil {
		if err := u.startChunks(ctx); err != nil {
			return err
		}
		if err := u.puts.Wait(); err != nil {
			return err
		}
		u.puts = nil
	}
	for part := range slices.Chunk(append(u.chunks.take(), u.nodes.take()...), storage.MaxBatch) {
		if err := transfer.PutMissing(ctx, u.to, part); err != nil {
			return err
		}
	}
	return nil
}
