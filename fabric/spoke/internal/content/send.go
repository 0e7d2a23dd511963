package content

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/internal/base/bufpool"
	"github.com/spokefs/spokefs/storage"
)

// Putter makes blobs durable at the hub. Calls may overlap. After a success it must not use the blobs' data.
type Putter func(ctx context.Context, blobs []storage.Blob, about About) error

// About describes the blobs of one call of a Putter.
type About struct {
	Bytes int
	// Last marks the last blobs of a file. All other calls for that file have returned.
	Last bool
	// New means that they are all that is uploaded of the file, and that this node had none of their chunks cached. So
	// the hub probably lacks them.
	New bool
}

// sender uploads the blobs of one file in batches, several at once. It must be closed.
type sender struct {
	s    *Store
	put  Putter
	sent *atomic.Int64 // counts the bytes stored; may be nil

	ctx     context.Context // ends with the first failure
	fail    context.CancelCauseFunc
	running sync.WaitGroup

	room     room
	open     batch
	flying   []batch // oldest first
	seen     map[storage.Ref]bool
	uncached int // chunks that this node did not have
}

// batch is the blobs of one Put.
type batch struct {
	blobs        []storage.Blob
	count, bytes int           // including repeated blobs, so that a repetitive file still reports progress
	buffers      []*[]byte     // used by this batch and earlier ones, and by no later one
	done         chan struct{} // closed when the Put has returned
}

func (s *Store) newSender(ctx context.Context, put Putter, sent *atomic.Int64) *sender {
	u := &sender{s: s, put: put, sent: sent, room: room{s: s}, seen: map[storage.Ref]bool{}}
	u.ctx, u.fail = context.WithCancelCause(ctx)
	return u
}

// add queues a blob, whose data must stay unchanged until it is stored.
func (u *sender) add(b storage.Blob) error {
	if !u.seen[b.Ref] || len(u.open.blobs) == 0 {
		u.seen[b.Ref] = true
		u.open.blobs = append(u.open.blobs, b)
	}
	u.open.count, u.open.bytes = u.open.count+1, u.open.bytes+len(b.Data)
	if u.open.bytes < u.s.cfg.UploadBatch && u.open.count < storage.MaxBatch {
		return nil
	}
	if b.Kind == storage.Node {
		return u.sendInOrder(false)
	}
	return u.launch()
}

// held returns the stored bytes of the batches that are in memory.
func (u *sender) held() int64 {
	n := u.open.bytes
	for i := range u.flying {
		n += u.flying[i].bytes
	}
	return int64(n)
}

// recycle returns a buffer to the pool once all blobs so far are stored.
func (u *sender) recycle(buf *[]byte) { u.open.buffers = append(u.open.buffers, buf) }

// launch starts to upload the open batch. It then waits for this file's batches while too much is in flight.
func (u *sender) launch() error {
	b := u.open
	b.done, u.open = make(chan struct{}), batch{}
	u.flying = append(u.flying, b)
	u.s.uploading.Add(int64(b.bytes))
	u.running.Go(func() {
		defer close(b.done)
		defer u.s.uploading.Add(-int64(b.bytes))
		if err := u.store(b, false); err != nil {
			u.fail(err)
		}
	})
	return u.reap(func() bool {
		held := int64(len(u.flying)) * int64(u.s.cfg.UploadBatch) // stored batches keep their buffers until they are the oldest
		return max(held, u.s.uploading.Load()) >= u.s.cfg.UploadWindow() || u.s.cfg.HasBacklog()
	})
}

// recheckWindow is how often a sender that waits looks whether the window has grown. A batch takes several round trips.
const recheckWindow = 50 * time.Millisecond

// reap forgets the oldest batches that are stored, and waits for more as long as mustWait says.
func (u *sender) reap(mustWait func() bool) error {
	for len(u.flying) > 0 {
		b := u.flying[0]
		select {
		case <-b.done:
		default:
			if !mustWait() {
				return context.Cause(u.ctx)
			}
			select {
			case <-b.done:
			case <-time.After(recheckWindow):
				continue
			}
		}
		if err := context.Cause(u.ctx); err != nil {
			return err
		}
		u.flying[0], u.flying = batch{}, u.flying[1:]
		bufpool.PutAll(b.buffers)
		u.room.shrink(int64(b.bytes))
	}
	return nil
}

// endChunks says that only manifest nodes follow. Those have to wait for all earlier batches, so many remaining chunks
// leave without them.
func (u *sender) endChunks() error {
	if len(u.flying) > 0 && u.open.bytes > u.s.cfg.UploadBatch/16 {
		return u.launch()
	}
	return nil
}

// sendInOrder uploads the open batch after all earlier ones, because the hub refuses a manifest node whose children it
// does not have.
func (u *sender) sendInOrder(last bool) error {
	if err := u.reap(func() bool { return true }); err != nil {
		return err
	}
	b := u.open
	u.open = batch{}
	if len(b.blobs) > 0 {
		if err := u.store(b, last); err != nil {
			return err
		}
	}
	bufpool.PutAll(b.buffers)
	return nil
}

func (u *sender) store(b batch, last bool) error {
	about := About{Bytes: b.bytes, Last: last}
	if last {
		about.New = len(b.blobs) == len(u.seen) && u.uncached > 0 && u.uncached == chunksIn(b.blobs)
	}
	err := u.put(u.ctx, b.blobs, about)
	if err == nil && u.sent != nil {
		u.sent.Add(int64(b.bytes))
	}
	return err
}

func chunksIn(blobs []storage.Blob) (n int) {
	for i := range blobs {
		if blobs[i].Kind == storage.Chunk {
			n++
		}
	}
	return n
}

// finish uploads the manifest nodes, and returns once everything is stored.
func (u *sender) finish(nodes []storage.Blob) error {
	u.room.shrink(u.room.size() - u.held()) // the last batch may wait long for other files
	if err := u.endChunks(); err != nil {
		return err
	}
	for _, n := range nodes {
		if err := u.add(n); err != nil {
			return err
		}
	}
	return u.sendInOrder(true)
}

// close ends the uploads that are still running.
func (u *sender) close() {
	u.fail(context.Canceled)
	u.running.Wait()
	u.room.leave()
}
