package s3

import (
	"bytes"
	"io/fs"
	"sync"
)

// requestBody lends bytes to the HTTP client, which may go on reading after a request has been answered or has failed.
// Once end has returned, it cannot reach them.
type requestBody struct {
	mu   sync.Mutex
	rest *bytes.Reader // nil after end
}

func newRequestBody(p []byte) *requestBody { return &requestBody{rest: bytes.NewReader(p)} }

// Read implements io.Reader.
func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rest == nil {
		return 0, fs.ErrClosed
	}
	return b.rest.Read(p)
}

// Seek implements io.Seeker, which the SDK needs to sign and repeat a request.
func (b *requestBody) Seek(off int64, whence int) (int64, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rest == nil {
		return 0, fs.ErrClosed
	}
	return b.rest.Seek(off, whence)
}

func (b *requestBody) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rest = nil
}
