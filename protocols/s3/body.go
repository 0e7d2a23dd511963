package s3

import (
	"context"
	"io"
	"sync"

	"github.com/valyala/fasthttp"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/crash"
	"github.com/spokefs/spokefs/protocols/internal/splice"
)

// body reads a range of a file. It has a context of its own, since the request's ends when the
// handler returns, before the body is read; Close ends it.
type body struct {
	f      fabric.File
	off    int64
	end    int64
	ctx    context.Context
	cancel context.CancelFunc
	call   *measuredCall // may be nil
	conn   *clientConn   // to which it is sent past the HTTP server's buffer; nil if it is not spliced
	next   *splice.Data  // the piece at off, if it has been read for splicing

	recheck func() error // may be nil
}

func newBody(f fabric.File, off, size int64) *body {
	b := &body{f: f, off: off, end: off + size}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

// sentTo lets a body be spliced to the connection of a request, if that has no TLS and the body's start is cached.
//
// The HTTP server must then send the header at once, since the body bypasses the server's buffer. Other bodies keep the
// header back until their first read has succeeded, because clients repeat only a request that got no header.
func (b *body) sentTo(ctx context.Context) *body {
	request, ok := ctx.(*fasthttp.RequestCtx)
	if !ok {
		return b
	}
	if c, ok := request.Conn().(*clientConn); ok && c.raw != nil && b.readSpliced() {
		b.conn = c
		request.Response.ImmediateHeaderFlush = true
	}
	return b
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	defer crash.OnPanic() // fasthttp recovers while it sends a body
	if b.off == b.end {
		return 0, io.EOF
	}
	if err := b.checkAllowed(); err != nil {
		b.call.sent(0, err)
		return 0, err
	}
	if left := b.end - b.off; int64(len(p)) > left {
		p = p[:left]
	}
	n, err := b.f.ReadAt(b.ctx, p, b.off)
	b.off += int64(n)
	if err == nil && n == 0 && len(p) > 0 {
		err = io.ErrUnexpectedEOF
	}
	b.call.sent(n, err)
	return n, err
}

// bodyPiece is how much of a body is read at once, in bytes. Left to itself, the HTTP library reads 4 KiB
// and then 32 KiB at a time, and each read of a file has a fixed cost.
const bodyPiece = 256 << 10

var bodyPieces = sync.Pool{New: func() any { return new([bodyPiece]byte) }}

// WriteTo implements io.WriterTo.
func (b *body) WriteTo(w io.Writer) (sent int64, err error) {
	defer crash.OnPanic()
	buf := bodyPieces.Get().(*[bodyPiece]byte)
	defer bodyPieces.Put(buf)
	if b.conn != nil {
		w = b.conn
	}
	for {
		n, err := b.splice()
		if sent += int64(n); err != nil {
			return sent, err
		}
		if n > 0 {
			continue
		}
		n, err = b.Read(buf[:])
		if err == io.EOF {
			return sent, nil
		}
		if err == nil {
			n, err = w.Write(buf[:n])
			sent += int64(n)
		}
		if err != nil {
			return sent, err
		}
	}
}

// splicedPiece is how much of a body is spliced at once. It fits into one pipe, although its pages are not all full.
const splicedPiece = 512 << 10

// readSpliced reads the next piece into b.next unless it is there, and reports whether the piece can be spliced.
func (b *body) readSpliced() bool {
	if b.next == nil {
		b.next = splice.Read(b.f, b.off, int(min(b.end-b.off, splicedPiece)))
	}
	return b.next != nil
}

// splice sends the next piece. It returns 0 if the piece must be copied instead.
func (b *body) splice() (int, error) {
	if b.conn == nil || !b.readSpliced() {
		return 0, nil
	}
	if err := b.checkAllowed(); err != nil {
		b.call.sent(0, err)
		return 0, err
	}
	data := b.next
	b.next = nil
	defer data.Close()
	b.off += int64(data.Len())
	b.call.sent(data.Len(), nil)
	return data.Len(), b.conn.send(data)
}

// Close implements io.Closer.
func (b *body) Close() error {
	defer crash.OnPanic()
	b.cancel()
	if b.next != nil {
		b.next.Close()
		b.next = nil
	}
	return b.f.Close(context.WithoutCancel(b.ctx))
}
