package chunk

import (
	"sync"

	"github.com/klauspost/compress/zstd"
)

// window is how far back zstd looks for repeats. It covers the largest chunk of the default size twice. An encoder keeps a
// buffer of two windows once it has been used.
const window = 512 << 10

// encoders compresses with the encoder that was used last. zstd's own pool takes turns, so that even one slow writer would
// in time fill the buffers of all.
type encoders struct {
	sem chan struct{} // one slot for each encoder in use

	mu   sync.Mutex
	idle []*zstd.Encoder
}

func newEncoders(workers int, entropy bool) *encoders {
	e := &encoders{sem: make(chan struct{}, workers)}
	for range workers {
		// The digest is the checksum. A single segment states its length, and no window.
		enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false),
			zstd.WithEncoderConcurrency(1), zstd.WithSingleSegment(true), zstd.WithWindowSize(window),
			zstd.WithAllLitEntropyCompression(entropy))
		if err != nil { // only invalid options fail
			panic(err)
		}
		enc.EncodeAll(nil, nil) // creates its channel now, and not in the first caller's synctest bubble
		e.idle = append(e.idle, enc)
	}
	return e
}

// encode appends the frame of raw to dst.
func (e *encoders) encode(dst, raw []byte) []byte {
	enc := e.take()
	defer e.put(enc)
	return enc.EncodeAll(raw, dst)
}

func (e *encoders) take() *zstd.Encoder {
	e.sem <- struct{}{}
	e.mu.Lock()
	defer e.mu.Unlock()
	last := len(e.idle) - 1
	enc := e.idle[last]
	e.idle = e.idle[:last]
	return enc
}

func (e *encoders) put(enc *zstd.Encoder) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.idle = append(e.idle, enc)
	<-e.sem
}
