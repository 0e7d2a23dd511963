package cache

import (
	"time"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// maxHeld is how many bytes are gathered for one write. It covers a megabyte of a file, with the chunks at its ends.
const maxHeld = 3 << 19

// landing verifies and stores the blobs of one request, and ends their flights. It holds back chunks, and nodes that are
// fetched ahead, to store them in large pieces. Readers get those from memory meanwhile.
type landing struct {
	req      *request
	spent    *bottleneck.Fetch // may be nil
	handover *bufpool.Handover // may be nil
	held     []arrival
	bytes    int

	inherited bool // the blobs come from their former owner, although the request is for the hub
}

func (l *landing) fromPeer() bool { return l.req.peer != nil || l.inherited }

// arrival is what has come for a flight.
type arrival struct {
	flight *flight
	kind   storage.Kind
	raw    []byte
	buf    *[]byte // the pooled buffer that raw is in; until own is called, raw may end with the next blob
	err    error
	lent   bool // the flight has the buffer, and counts the landing as a reader

	unstored bool // the landing has yet to write it
}

// own makes raw outlast the next blob.
func (a *arrival) own(handover *bufpool.Handover) {
	if a.buf == nil {
		a.buf = handover.Take(a.raw)
	}
	if a.buf == nil {
		a.buf = bufpool.Get(len(a.raw))
		a.raw = append((*a.buf)[:0], a.raw...)
	}
}

// add takes a blob or its error. If more are expected, flush must follow. If the hub has sent other bytes, add leaves the
// flight open and returns the error.
func (l *landing) add(f *flight, b storage.Blob, err error, more bool) (mismatch error) {
	s := l.req.store
	a := arrival{flight: f, kind: b.Kind, err: err}
	switch {
	case err != nil:
	case b.Form == storage.Raw:
		a.raw, a.err = s.deps.Verify(b, nil)
	case b.Form == delta.Form:
		a.buf = bufpool.Get(int(min(f.ref.Len, storage.MaxRaw)))
		a.raw, a.err = s.rebuild(b, l.req.lent, *a.buf)
	default:
		a.buf = bufpool.Get(int(min(f.ref.Len, storage.MaxRaw)))
		a.raw, a.err = s.deps.Verify(b, (*a.buf)[:0])
	}
	if a.err != nil {
		l.flush()
		return l.refuse(&a, err == nil)
	}
	a.own(l.handover)
	inMemory := l.admitToMemory(&a, b)
	if inMemory {
		if !more {
			l.flush()
		}
		return nil
	}
	l.bytes += len(a.raw)
	// A manifest node that a reader waits for is stored at once.
	mayWait := b.Kind == storage.Chunk || isAhead(l.req.class)
	if more && mayWait && l.bytes < maxHeld {
		l.lend(&a)
	}
	if s.isSpare(f) {
		s.putSpare(f.ref, b.Kind, a.raw)
	} else {
		a.unstored = true
		s.countFetched(b, l.req.class, l.fromPeer())
	}
	l.held = append(l.held, a)
	if !a.lent { // its readers wait until it is stored
		l.flush()
	}
	return nil
}

// refuse is add for a blob that is missing or does not match.
func (l *landing) refuse(a *arrival, arrived bool) (mismatch error) {
	defer bufpool.Put(a.buf)
	switch {
	case l.req.peer != nil:
		l.req.store.refusePeerBlob(l.req, a.flight, a.err)
	case arrived:
		return a.err
	default:
		l.finish(a)
	}
	return nil
}

// lend hands a blob to its readers before it is stored, if it may, and then sets a.lent.
func (l *landing) lend(a *arrival) {
	p := l.req.store.pool
	f := a.flight
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.req != l.req || f.delivered || f.direct { // peers are served only what is stored
		return
	}
	a.lent = true
	f.readers++
	l.deliverLocked(a)
}

// deliverLocked gives an arrival and its buffer to the flight, unless another source was faster.
func (l *landing) deliverLocked(a *arrival) {
	f := a.flight
	if f.delivered {
		return
	}
	if f.late != nil && l.req.peer == nil && a.err == nil {
		f.late.Avoid(ErrSlowPeer)
	}
	f.borrowed = l.req.peer != nil
	if a.raw != nil {
		f.buf, a.buf = a.buf, nil
	}
	f.deliverLocked(a.raw, a.err)
}

// flush stores what is held, and ends its flights.
func (l *landing) flush() {
	if len(l.held) == 0 {
		return
	}
	l.writeInBackground()
	l.write()
	for i := range l.held {
		l.finish(&l.held[i])
		bufpool.Put(l.held[i].buf)
	}
	l.held, l.bytes = l.held[:0], 0
}

// write stores the held blobs that are still unstored.
func (l *landing) write() {
	var blobs []storage.Blob
	bytes := 0
	for _, a := range l.held {
		if a.unstored {
			blobs = append(blobs, rawBlob(a.flight.ref, a.kind, a.raw))
			bytes += len(a.raw)
		}
	}
	if len(blobs) == 0 {
		return
	}
	began := time.Now()
	released := l.req.store.put(putOptions{ahead: isAhead(l.req.class), stable: true}, blobs...)
	if !released {
		l.abandonBuffers()
	}
	l.req.store.noteWriteTime(time.Since(began), bytes)
	took := bottleneck.OfDisk(time.Since(began), int64(bytes))
	l.spent.Add(bottleneck.CPU, took[bottleneck.CPU])
	l.spent.Add(bottleneck.Disk, took[bottleneck.Disk])
}

// abandonBuffers leaves what is held to the garbage collector, because a stalled write may still read it.
func (l *landing) abandonBuffers() {
	p := l.req.store.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range l.held {
		a := &l.held[i]
		a.buf = nil
		if a.lent {
			a.flight.buf = nil
		}
	}
}

// finish ends an arrival's flight. An error ends it only if no other request has taken it over.
func (l *landing) finish(a *arrival) {
	s := l.req.store
	f := a.flight
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	switch {
	case a.lent:
		f.leaveLocked()
		s.countUseLocked(f)
	case f.readers == 0 || a.err != nil:
		a.raw = nil
	}
	overtook := f.req != nil && a.err == nil // the request that has taken it over
	if f.req == l.req || overtook {
		l.deliverLocked(a)
		s.finishLocked(f, a.raw, a.err)
	}
}
