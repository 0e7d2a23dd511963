package wire

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"google.golang.org/grpc"

	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// blobs implements transfer.Blobs over a session. It does not verify what it receives; the code that stores or uses a
// blob does.
type blobs struct{ s *Conn }

// frameStream is the reply to a request for chunks.
type frameStream = grpc.ServerStreamingClient[pb.Frame]

// opener opens or reopens the stream of a fetch.
type opener func(ctx context.Context, chunks pb.ChunksClient, refs []storage.Ref, got map[storage.Ref]bool) (frameStream, error)

func (b blobs) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	if len(refs) > storage.MaxBatch || how.Class >= storage.Classes {
		return failedFetch(storage.ErrInvalid)
	}
	return b.fetch(ctx, how, refs,
		func(ctx context.Context, chunks pb.ChunksClient, refs []storage.Ref, got map[storage.Ref]bool) (frameStream, error) {
			rest := refs
			if len(got) > 0 {
				rest = nil
				for _, r := range refs {
					if !got[r] {
						rest = append(rest, r)
					}
				}
			}
			request := &pb.FetchRequest{
				Class: uint32(how.Class), Refs: putRefs(rest), Slices: putSlices(how.Slices, rest), Bases: how.Bases.Append(nil, rest),
			}
			return chunks.Fetch(ctx, request)
		})
}

func (b blobs) FetchRange(ctx context.Context, how transfer.Request, root storage.Ref, off, n int64) iter.Seq2[storage.Blob, error] {
	if how.Class >= storage.Classes {
		return failedFetch(storage.ErrInvalid)
	}
	return b.fetch(ctx, how, nil,
		func(ctx context.Context, chunks pb.ChunksClient, _ []storage.Ref, _ map[storage.Ref]bool) (frameStream, error) {
			return chunks.FetchRange(ctx, &pb.FetchRangeRequest{Class: uint32(how.Class), Root: root.Append(nil), Off: off, N: n})
		})
}

func failedFetch(err error) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) { yield(storage.Blob{}, err) }
}

// fetch waits for a transfer slot and yields each blob once. It reopens a stream that breaks.
func (b blobs) fetch(ctx context.Context, how transfer.Request, refs []storage.Ref, open opener) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		how.Spent.SetRest(bottleneck.Link)
		var watcher transfer.QueueWatcher
		leave, err := b.s.c.gates.enterWatched(ctx, how.Class, func() {
			if watcher = how.Queue; watcher != nil {
				watcher.Queued()
			}
		})
		if err != nil {
			yield(storage.Blob{}, err)
			return
		}
		defer leave()
		refs := refs
		if watcher != nil {
			if refs = watcher.Dequeued(); len(refs) == 0 {
				return
			}
		}
		got := map[storage.Ref]bool{} // refs only, bounded by the size of one request
		if !b.fetchDirect(ctx, how, refs, got, yield) {
			how.Spent.SetRest(bottleneck.Bucket)
			return
		}
		for tries, spread := 0, true; ; spread = false {
			before := len(got)
			at := b.s.contentNode(spread)
			l, release := b.s.c.takeLane(at.node, bulkOfFetch(how.Class, refs))
			err, stop := b.readStream(ctx, how, at, l, open, refs, got, yield)
			release()
			if stop || err == nil {
				return
			}
			if at.follows {
				followerFailed(ctx, at, err)
				continue
			}
			if len(got) > before {
				tries = 0
			}
			tries++
			again, err := b.shouldRetry(ctx, at, l, tries, err)
			if !again {
				if ctx.Err() != nil {
					err = ctx.Err()
				}
				yield(storage.Blob{}, err)
				return
			}
		}
	}
}

// readStream reads one stream until it ends or fails. stop means that the caller has stopped
// iterating or already has its error.
func (b blobs) readStream(
	ctx context.Context, how transfer.Request, at *destination, l *lane, open opener, refs []storage.Ref, got map[storage.Ref]bool,
	yield func(storage.Blob, error) bool,
) (err error, stop bool) {
	call, cancel := at.bind(b.s.with(ctx))
	defer cancel()
	defer at.watch()()
	if err := at.node.negotiate(call); err != nil {
		return err, false
	}
	stream, err := open(call, l.chunks, refs, got)
	if err != nil {
		return err, false
	}
	var f inFrame
	defer f.free()
	for {
		f.free()
		err := stream.RecvMsg(&f)
		if errors.Is(err, io.EOF) {
			b.s.c.noteSpent(how.Spent, stream.Trailer())
			return nil, false
		}
		if err != nil {
			return err, false
		}
		blob, err := getBlob(&f.Frame)
		if err != nil {
			yield(storage.Blob{}, fmt.Errorf("%w: malformed blob frame", storage.ErrCorrupt))
			return nil, true
		}
		if got[blob.Ref] {
			continue // already yielded before the stream broke
		}
		if f.Error != 0 && at.follows {
			return errAskLeader, false
		}
		got[blob.Ref] = true
		if f.Error != 0 {
			blob, err = storage.Blob{Ref: blob.Ref}, storageError(f.Error)
		} else {
			b.s.c.count.countBlobIn(blob)
		}
		buf := f.buf
		if f.buf = nil; !how.Handover.Offer(buf, func() bool { return yield(blob, err) }) {
			return nil, true
		}
	}
}

// shouldRetry decides whether a failed transfer should be retried, at the same node or the new leader, and waits until
// it can be. Otherwise it returns the error for the caller.
func (b blobs) shouldRetry(ctx context.Context, at *destination, l *lane, tries int, err error) (bool, error) {
	moved := ctx.Err() == nil && b.s.c.redirect(b.s.ns, at, err)
	err, broken := fromBlobs(ctx, err)
	if tries > b.s.c.cfg.Retries || !moved && !broken {
		return false, err
	}
	return moved || awaitReady(ctx, l.conn, b.s.c.cfg.Patience), err
}

// Put implements transfer.Blobs. It leaves owned buffers to the garbage collector.
func (b blobs) Put(ctx context.Context, c storage.Class, list []storage.Blob, _ ...*[]byte) error {
	if len(list) > storage.MaxBatch || c >= storage.Classes {
		return storage.ErrInvalid
	}
	if len(list) == 0 {
		return ctx.Err()
	}
	gates := b.s.c.putGatesOf(b.s.ns)
	if c != storage.Upload || heldSize(list) <= smallPut {
		leave, err := gates.small.enter(ctx, c)
		if err != nil {
			return err
		}
		defer leave()
		return b.putAdmitted(ctx, c, list, func() {})
	}
	if b.putDirect(ctx, gates.large, list) {
		return nil
	}
	sent, leave, err := gates.large.enter(ctx, heldSize(list), storage.SizeOf(list))
	if err != nil {
		return err
	}
	err = b.putAdmitted(ctx, c, list, sent)
	leave(err == nil)
	return err
}

// putAdmitted makes the attempts of a Put that has its turn.
func (b blobs) putAdmitted(ctx context.Context, c storage.Class, list []storage.Blob, sent func()) error {
	// The leader must hear of any wait at another node, and it alone knows which lost blobs it has asked for.
	spread := c != storage.Scrub
	for tries := 1; ; tries++ {
		at := b.s.contentNode(spread)
		l, release := b.s.c.takeLane(at.node, bulkOfPut(c, list))
		err := b.put(ctx, at, l, c, list, func() { release(); sent() })
		release()
		if err == nil {
			return nil
		}
		if wasBusy(err) && tries <= b.s.c.cfg.Retries {
			at.node.crowding.note(time.Now())
			continue
		}
		if at.follows {
			followerFailed(ctx, at, err)
			spread, tries = false, 0
			continue
		}
		again, err := b.shouldRetry(ctx, at, l, tries, err)
		if !again {
			return err
		}
	}
}

// heldSize returns the memory that a Put takes at the hub.
func heldSize(list []storage.Blob) (bytes int) {
	for i := range list {
		bytes += delta.Size(list[i])
	}
	return bytes
}

// put makes one attempt. It calls sent when only the reply is still to come.
func (b blobs) put(ctx context.Context, at *destination, l *lane, c storage.Class, list []storage.Blob, sent func()) error {
	call, cancel := at.bind(b.s.with(ctx))
	defer cancel()
	defer at.watch()()
	if err := at.node.negotiate(call); err != nil {
		return err
	}
	call, asks := b.s.c.announcePut(call, at.node, heldSize(list))
	stream, err := l.chunks.Put(call)
	if err != nil {
		return err
	}
	if asks {
		b.s.awaitTurn(at.node, stream)
	}
	for i := range list {
		f := &pb.PutFrame{Blob: putBlob(&list[i])}
		if i == 0 {
			f.Class, f.Count = uint32(c), uint32(len(list))
		}
		if err := stream.Send(f); err != nil {
			break // the error is read below
		}
		b.s.c.count.countBlobOut(list[i])
	}
	sent()
	if at.follows {
		defer b.s.waits.begin(time.Now())()
	}
	_, err = stream.CloseAndRecv()
	return err
}

func (b blobs) Missing(ctx context.Context, refs, dst []storage.Ref) ([]storage.Ref, error) {
	if len(refs) > storage.MaxBatch {
		return dst, storage.ErrInvalid
	}
	if len(refs) == 0 {
		return dst, ctx.Err()
	}
	chunks := pb.NewChunksClient(route{b.s.c, b.s.ns, calls})
	r, err := chunks.Missing(b.s.with(ctx), &pb.MissingRequest{Refs: putRefs(refs)})
	if err != nil {
		err, _ = fromBlobs(ctx, err)
		return dst, err
	}
	missing, err := getRefs(r.Refs)
	if err != nil {
		return dst, err
	}
	b.s.c.count.notSent.Add(max(0, rawSize(refs)-rawSize(missing)))
	return append(dst, missing...), nil
}
