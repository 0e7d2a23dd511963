package s3

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// A PUT is answered when the hub has its body, and some clients give up after a few seconds in which they can neither send nor
// receive. So over a slow link a body is read only a little ahead of its upload, and bodies that are near their ends take the link
// one after the other. A body that has to wait still trickles in, which keeps its client's timer from running out.
// See "S3 bodies follow the link" in docs/internals/link.md.

const (
	// unseenTail is how much of a body the kernels' buffers can hold. Its client is silent by then, so it is read at once.
	unseenTail = 4 << 20
	// lastStretch is how far before its end a body gets in line. That limits how long it can keep others waiting.
	lastStretch = 32 << 20
	// A body that waits is read at 128 KiB/s. A sender is woken only when a third of its buffer is free.
	tricklePiece = 64 << 10
	trickleEvery = 500 * time.Millisecond
	// recheckTurn is how often a body that waits looks whether it may go on.
	recheckTurn = 20 * time.Millisecond
	// pacedReadBuffer keeps the server's kernel from taking a whole part.
	pacedReadBuffer = 256 << 10
)

// pacer has the bodies that are in their last stretch. The zero value is ready.
type pacer struct {
	mu   sync.Mutex // guards line and the state of all bodies
	line []*pacedBody
}

// pacedBody is a request's body on its way to the hub. A nil pacedBody is never held back.
type pacedBody struct {
	pacer     *pacer
	file      fabric.Uploader
	namespace uint64 // bodies of different namespaces do not wait for each other
	ctx       context.Context
	cancel    context.CancelFunc
	uploads   sync.WaitGroup
	limitConn func() // may be called more than once

	left              int64 // bytes that have not been read
	written, uploaded int64
	inLine, uploading bool
	failed            bool      // an upload has, so the request should reach its Sync soon
	heldAt            time.Time // when it last had to wait
}

// begin returns nil if p is nil, or if a body of that size needs no pacing. end must follow.
func (p *pacer) begin(ctx context.Context, namespace uint64, f fabric.File, size int64) *pacedBody {
	file, ok := f.(fabric.Uploader)
	if p == nil || !ok || size <= unseenTail {
		return nil
	}
	b := &pacedBody{pacer: p, file: file, namespace: namespace, left: size}
	b.limitConn = sync.OnceFunc(func() { limitReadBuffer(ctx, pacedReadBuffer) })
	b.ctx, b.cancel = context.WithCancel(ctx)
	return b
}

// end takes a body out of the line, once it is synced or has failed.
func (b *pacedBody) end() {
	if b == nil {
		return
	}
	b.pacer.mu.Lock()
	b.pacer.line = slices.DeleteFunc(b.pacer.line, func(other *pacedBody) bool { return other == b })
	b.pacer.mu.Unlock()
	b.cancel()
	b.uploads.Wait()
}

// noteWritten counts bytes that are in the file.
func (b *pacedBody) noteWritten(n int) {
	if b == nil {
		return
	}
	b.pacer.mu.Lock()
	defer b.pacer.mu.Unlock()
	b.written += int64(n)
}

// reader returns r at the body's pace.
func (b *pacedBody) reader(r io.Reader) io.Reader {
	if b == nil {
		return r
	}
	return pacedReader{r, b}
}

type pacedReader struct {
	r io.Reader
	b *pacedBody
}

// Read implements io.Reader.
func (r pacedReader) Read(p []byte) (n int, err error) {
	if r.b.awaitTurn() {
		n, err = r.r.Read(p)
	} else {
		n, err = fillBuffer(r.r, p[:min(len(p), tricklePiece)])
	}
	r.b.pacer.mu.Lock()
	defer r.b.pacer.mu.Unlock()
	r.b.left -= int64(n)
	return n, err
}

// awaitTurn reports whether the body may be read freely. It waits up to trickleEvery for that.
func (b *pacedBody) awaitTurn() bool {
	for began := time.Now(); ; time.Sleep(recheckTurn) {
		window := b.file.UploadWindow()
		if window == 0 {
			return true
		}
		b.limitConn()
		if b.tryTurn(window, time.Now()) {
			return true
		}
		if time.Since(began) >= trickleEvery {
			return false
		}
	}
}

// tryTurn reports whether few enough bytes have to cross the link before the body's next ones. If not, it starts their uploads.
func (b *pacedBody) tryTurn(window int64, now time.Time) bool {
	b.pacer.mu.Lock()
	defer b.pacer.mu.Unlock()
	if !b.inLine && b.left <= lastStretch {
		b.inLine = true
		b.pacer.line = append(b.pacer.line, b)
	}
	if b.left <= unseenTail || b.failed {
		return true
	}
	earlier := b.earlierLocked()
	ahead := b.written - b.uploaded
	for _, other := range earlier {
		ahead += other.written - other.uploaded
		if now.Sub(other.heldAt) < 2*trickleEvery { // otherwise its client is slower than the link, and leaves room
			ahead += other.left
		}
	}
	// The tail will come on top of what is ahead. Far from its end, though, a body can trickle for long, and a large lead lets the
	// link carry it in few, large uploads.
	if ahead < max(window-unseenTail, copyBuf)+(b.left-unseenTail)/2 {
		return true
	}
	b.heldAt = now
	for _, other := range append(earlier, b) {
		other.startUploadLocked()
	}
	return false
}

// earlierLocked returns the bodies that are before b in its line.
func (b *pacedBody) earlierLocked() (earlier []*pacedBody) {
	for _, other := range b.pacer.line {
		if other == b {
			break
		}
		if other.namespace == b.namespace && !other.failed {
			earlier = append(earlier, other)
		}
	}
	return earlier
}

// startUploadLocked uploads what has been written, unless an upload is running.
func (b *pacedBody) startUploadLocked() {
	if b.uploading || b.uploaded == b.written {
		return
	}
	b.uploading = true
	written := b.written
	b.uploads.Go(func() {
		err := b.file.Upload(b.ctx)
		b.pacer.mu.Lock()
		defer b.pacer.mu.Unlock()
		b.uploading, b.uploaded, b.failed = false, written, err != nil
	})
}
