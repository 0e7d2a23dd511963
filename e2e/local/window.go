package local

import (
	"context"
	"net"
	"time"

	"github.com/spokefs/spokefs/fabric/wire"
)

// windowStep is the most that one step of a windowed connection moves, in bytes.
const windowStep = 32 << 10

// dialWithWindow is shape.Dialer for connections that move at most limit bytes in each round trip, as a socket does.
func dialWithWindow(shape wire.Shape, limit int, dial wire.DialFunc) wire.DialFunc {
	if limit == 0 {
		return shape.Dialer(dial)
	}
	// Each direction is limited before it enters the link.
	shaped := shape.Dialer(func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		return &limitedReader{conn, window{limit: limit, rtt: shape.RTT}}, err
	})
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := shaped(ctx, addr)
		return &limitedWriter{conn, window{limit: limit, rtt: shape.RTT}}, err
	}
}

// window counts the bytes of the last round trip.
type window struct {
	limit    int
	rtt      time.Duration
	inFlight int
	steps    []step // oldest first
}

type step struct {
	bytes        int
	acknowledged time.Time
}

// move calls transfer with the start of p, once the window has room.
func (w *window) move(p []byte, transfer func([]byte) (int, error)) (int, error) {
	for ; w.inFlight >= w.limit; w.steps = w.steps[1:] {
		time.Sleep(time.Until(w.steps[0].acknowledged))
		w.inFlight -= w.steps[0].bytes
	}
	n, err := transfer(p[:min(len(p), windowStep)])
	w.inFlight += n
	w.steps = append(w.steps, step{n, time.Now().Add(w.rtt)})
	return n, err
}

type limitedReader struct {
	net.Conn
	window
}

func (c *limitedReader) Read(p []byte) (int, error) { return c.move(p, c.Conn.Read) }

type limitedWriter struct {
	net.Conn
	window
}

func (c *limitedWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = c.move(p[written:], c.Conn.Write)
		written += n
	}
	return written, err
}
