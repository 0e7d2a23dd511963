package upload

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
)

// stream is the content.Sink of one file. It uploads the blobs in batches, several at once. It must be closed.
//
// A batch with a manifest node is stored only after all earlier batches. Only the goroutine that cuts the file uses the fields from
// room on, so they need no lock.
type stream struct {
	up   *Uploader
	opt  Options
	sent *atomic.Int64 // counts the bytes stored; may be nil

	ctx     context.Context // ends with the first failure
	fail    context.CancelCauseFunc
	running sync.WaitGroup // the Puts of flying

	room     room
	open     batch                // is being filled
	flying   []batch              // launched and not yet reaped, oldest first
	seen     map[storage.Ref]bool // the blobs of all its batches so far
	uncached int                  // chunks that this node did not have
}

// batch is the blobs of one Put.
type batch struct {
	blobs        []storage.Blob
	count, bytes int           // including repeated blobs, so that a repetitive file still reports progress
	buffers      []*[]byte     // used by this batch and earlier ones, and by no later one
	done         chan struct{} // closed when the Put has returned
}

func (u *Uploader) newStream(ctx context.Context, opt Options, sent *atomic.Int64) *stream {
	s := &stream{up: u, opt: opt, sent: sent, room: room{of: &u.budget}, seen: map[storage.Ref]bool{}}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	return s
}

// Window implements content.Sink.
func (s *stream) Window() int64 { return s.up.budget.window() }

// IsBusy implements content.Sink.
func (s *stream) IsBusy() bool { return s.up.budget.inFlight.Load() > 0 }

// Reserve implements content.Sink.
func (s *stream) Reserve(need content.Need, drain func() error) error {
	turn := max(need.Next, min(int64(s.up.cfg.Batch), need.Left))
	for {
		fits := s.held()+need.Held+need.Next <= s.room.size()
		if fits {
			return nil
		}
		grown := s.room.tryGrow(turn)
		if grown {
			return nil
		}
		flying := len(s.flying)
		if flying == 0 {
			break
		}
		if err := s.reap(func() bool { return len(s.flying) == flying }); err != nil {
			return err
		}
	}
	if err := drain(); err != nil {
		return err
	}
	if err := s.sendInOrder(false); err != nil {
		return err
	}
	return s.room.await(s.ctx, turn, reserveBlocks*need.Block)
}

// Add implements content.Sink.
func (s *stream) Add(sealed content.Sealed) error {
	s.uncached += sealed.Uncached
	for _, b := range sealed.Blobs {
		if err := s.add(b); err != nil {
			return err
		}
	}
	if sealed.Buffer != nil {
		s.open.buffers = append(s.open.buffers, sealed.Buffer)
	}
	return nil
}

// add queues a blob, whose data must stay unchanged until it is stored.
func (s *stream) add(b storage.Blob) error {
	if !s.seen[b.Ref] || len(s.open.blobs) == 0 {
		s.seen[b.Ref] = true
		s.open.blobs = append(s.open.blobs, b)
	}
	s.open.count, s.open.bytes = s.open.count+1, s.open.bytes+len(b.Data)
	if s.open.bytes < s.up.cfg.Batch && s.open.count < storage.MaxBatch {
		return nil
	}
	if b.Kind == storage.Node {
		return s.sendInOrder(false)
	}
	return s.launch()
}

// held returns the stored bytes of the batches that are in memory.
func (s *stream) held() int64 {
	n := s.open.bytes
	for i := range s.flying {
		n += s.flying[i].bytes
	}
	return int64(n)
}

// launch starts to upload the open batch. It then waits for this file's batches while too much is in flight.
func (s *stream) launch() error {
	b := s.open
	b.done, s.open = make(chan struct{}), batch{}
	s.flying = append(s.flying, b)
	s.up.budget.inFlight.Add(int64(b.bytes))
	s.running.Go(func() {
		defer close(b.done)
		defer s.up.budget.inFlight.Add(-int64(b.bytes))
		if err := s.store(b, false); err != nil {
			s.fail(err)
		}
	})
	return s.reap(func() bool { return s.up.budget.isFull(len(s.flying)) })
}

// recheckWindow is how often a stream that waits looks whether the window has grown. A batch takes several round trips.
const recheckWindow = 50 * time.Millisecond

// reap forgets the oldest batches that are stored, and waits for more as long as mustWait says.
func (s *stream) reap(mustWait func() bool) error {
	for len(s.flying) > 0 {
		b := s.flying[0]
		select {
		case <-b.done:
		default:
			if !mustWait() {
				return context.Cause(s.ctx)
			}
			select {
			case <-b.done:
			case <-time.After(recheckWindow):
				continue
			}
		}
		if err := context.Cause(s.ctx); err != nil {
			return err
		}
		s.flying[0], s.flying = batch{}, s.flying[1:]
		bufpool.PutAll(b.buffers)
		s.room.shrink(int64(b.bytes))
	}
	return nil
}

// endChunks says that only manifest nodes follow. Those have to wait for all earlier batches, so many remaining chunks
// leave without them.
func (s *stream) endChunks() error {
	manyRemain := s.open.bytes > s.up.cfg.Batch/16
	if len(s.flying) > 0 && manyRemain {
		return s.launch()
	}
	return nil
}

// sendInOrder uploads the open batch after all earlier ones, because the hub refuses a manifest node whose children it
// does not have.
func (s *stream) sendInOrder(last bool) error {
	if err := s.reap(func() bool { return true }); err != nil {
		return err
	}
	b := s.open
	s.open = batch{}
	if len(b.blobs) > 0 {
		if err := s.store(b, last); err != nil {
			return err
		}
	}
	bufpool.PutAll(b.buffers)
	return nil
}

// store makes a batch durable at the hub. All other batches are stored before the last.
func (s *stream) store(b batch, last bool) error {
	var err error
	switch {
	case last && s.opt.Pace == Awaited:
		err = s.storeAwaited(b)
	case last && s.opt.Pace == Bundled:
		err = s.storeInBundle(b)
	default:
		err = s.up.putMissing(s.ctx, b.blobs)
	}
	if err != nil {
		return err
	}
	if s.sent != nil {
		s.sent.Add(int64(b.bytes))
	}
	if s.opt.Stored != nil {
		s.opt.Stored(b.bytes)
	}
	return nil
}

// maxUnasked is up to how many bytes a far hub is not asked first whether it lacks them, if it probably does.
const maxUnasked = 256 << 10

func (s *stream) storeAwaited(b batch) error {
	alone := func() error {
		isWholeUpload := len(b.blobs) == len(s.seen)
		isNewHere := s.uncached > 0 && s.uncached == chunksIn(b.blobs)
		hubProbablyLacksAll := isWholeUpload && isNewHere
		if hubProbablyLacksAll && b.bytes <= maxUnasked && s.up.Link.isFar() {
			return s.up.putAll(s.ctx, b.blobs)
		}
		return s.up.putMissing(s.ctx, b.blobs)
	}
	if b.bytes > maxSmallPut {
		return alone()
	}
	return s.up.small.put(s.ctx, b.blobs, alone)
}

func (s *stream) storeInBundle(b batch) error {
	shared, err := s.up.bundles.join(s.ctx, b.blobs, s.opt.IsAwaited)
	if err != nil {
		return err
	}
	s.opt.Joined()
	return shared.wait(s.ctx)
}

func chunksIn(blobs []storage.Blob) (n int) {
	for i := range blobs {
		if blobs[i].Kind == storage.Chunk {
			n++
		}
	}
	return n
}

// Finish implements content.Sink.
func (s *stream) Finish(nodes []storage.Blob) error {
	s.room.shrink(s.room.size() - s.held()) // the last batch may wait long for other files
	if err := s.endChunks(); err != nil {
		return err
	}
	for _, n := range nodes {
		if err := s.add(n); err != nil {
			return err
		}
	}
	return s.sendInOrder(true)
}

// close ends the uploads that are still running.
func (s *stream) close() {
	s.fail(context.Canceled)
	s.running.Wait()
	s.room.leave()
}
