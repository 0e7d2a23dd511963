// Package lent lends bytes to an HTTP client, which may go on reading them after a request has been answered or has failed.
package lent

import (
	"io"
	"io/fs"
	"sync"
)

// Body is the body of a request. Once End has returned, the client cannot reach its bytes, and their owner may change them.
type Body struct {
	mu   sync.Mutex
	rest *io.SectionReader // nil after End
}

// NewBody returns a Body that has the parts one after another, without copying them.
func NewBody(parts ...[]byte) *Body {
	var size int64
	for _, p := range parts {
		size += int64(len(p))
	}
	return &Body{rest: io.NewSectionReader(joined(parts), 0, size)}
}

// Read implements io.Reader.
func (b *Body) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rest == nil {
		return 0, fs.ErrClosed
	}
	return b.rest.Read(p)
}

// Seek implements io.Seeker, which a client needs to sign and repeat a request.
func (b *Body) Seek(off int64, whence int) (int64, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rest == nil {
		return 0, fs.ErrClosed
	}
	return b.rest.Seek(off, whence)
}

// End takes the bytes back.
func (b *Body) End() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rest = nil
}

// joined is an io.ReaderAt for a SectionReader, which never reads beyond the end.
type joined [][]byte

func (parts joined) ReadAt(p []byte, off int64) (n int, _ error) {
	for _, part := range parts {
		skipped := min(off, int64(len(part)))
		off -= skipped
		n += copy(p[n:], part[skipped:])
	}
	return n, nil
}
