package bulk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/internal/bufpool"
)

// Config holds the limits of one end of a connection.
type Config struct {
	// Window is how many bytes of a stream the other end may send before they are received here.
	Window int64
	// MaxMessage limits a message, in bytes.
	MaxMessage int
	// Keepalive is how often a silent end sends a ping. The connection ends if nothing arrives for two to three times as long.
	Keepalive time.Duration
}

// Socket is the connection below TLS. tlsbatch.Socket implements it.
type Socket interface {
	// NetConn returns the network's connection.
	NetConn() net.Conn
	// Divert sends all that TLS writes from now on to w.
	Divert(w io.Writer)
}

var (
	// ErrRetired means that a connection takes no more streams.
	ErrRetired = errors.New("the connection takes no more streams")
	errSilent  = errors.New("the other end has stopped answering")
)

// Conn is one end of a connection. It is safe for concurrent use.
type Conn struct {
	cfg     Config
	secured io.ReadWriter
	out     *outbox
	handle  func(*Stream, []byte) // nil at the client
	running sync.WaitGroup

	ctx  context.Context // ends with the connection
	fail context.CancelCauseFunc

	slots   chan struct{} // one for each stream of a client
	turn    chan struct{} // held by the sender that is next; senders take turns in the order of their arrival
	writeMu sync.Mutex    // keeps the parts of a frame together, and guards scratch
	scratch []byte

	heard, spoke atomic.Bool // since the last check of keepAlive

	mu         sync.Mutex
	streams    map[uint32]*Stream
	lastStream uint32
	peerWindow int64
	retired    bool
}

// Client starts the end that opens streams, after the TLS handshake. The connection ends with ctx.
func Client(ctx context.Context, cfg Config, secured io.ReadWriter, below Socket) *Conn {
	return start(ctx, cfg, secured, below, nil)
}

// Serve runs the other end until the connection or ctx ends, and until all calls of handle have returned. handle gets each
// stream and its first payload in a goroutine of its own, and must call Finish.
func Serve(ctx context.Context, cfg Config, secured io.ReadWriter, below Socket, handle func(s *Stream, request []byte)) error {
	c := start(ctx, cfg, secured, below, handle)
	c.running.Wait()
	return c.Err()
}

func start(ctx context.Context, cfg Config, secured io.ReadWriter, below Socket, handle func(*Stream, []byte)) *Conn {
	c := &Conn{
		cfg: cfg, secured: secured, out: newOutbox(), handle: handle, streams: map[uint32]*Stream{}, peerWindow: firstWindow,
		slots: make(chan struct{}, MaxStreams), turn: make(chan struct{}, 1),
	}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	below.Divert(c.out)
	c.write(ping, 0, number(cfg.Window), nil)
	socket := below.NetConn()
	c.running.Go(func() { c.fail(c.out.run(c.ctx, socket)) })
	c.running.Go(func() { c.fail(c.receive()) })
	c.running.Go(func() {
		c.fail(c.keepAlive())
		socket.Close()
	})
	return c
}

// Err returns why the connection has ended, or nil.
func (c *Conn) Err() error { return context.Cause(c.ctx) }

// Retire closes the connection once its streams have ended, and refuses new ones.
func (c *Conn) Retire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retired = true
	c.closeIfRetiredLocked()
}

func (c *Conn) closeIfRetiredLocked() {
	if c.retired && len(c.streams) == 0 {
		c.fail(ErrRetired)
	}
}

// keepAlive counts checks instead of measuring time, so that a pause of this process is not blamed on the other end.
func (c *Conn) keepAlive() error {
	checks := time.NewTicker(c.cfg.Keepalive / 2)
	defer checks.Stop()
	for silent, quiet := 0, 0; silent < 4; {
		select {
		case <-checks.C:
		case <-c.ctx.Done():
			return c.Err()
		}
		if silent++; c.heard.Swap(false) {
			silent = 0
		}
		if quiet++; c.spoke.Swap(false) {
			quiet = 0
		}
		if quiet > 0 && c.out.held() == 0 {
			c.write(ping, 0, number(c.cfg.Window), nil)
		}
	}
	return errSilent
}

// write encrypts a frame whose payload has two parts, of which the first is short. It never waits for the network.
func (c *Conn) write(kind Kind, stream uint32, first, rest []byte) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	c.scratch = append(appendHead(c.scratch[:0], kind, stream, len(first)+len(rest)), first...)
	_, err := c.secured.Write(c.scratch)
	if err == nil && len(rest) > 0 {
		_, err = c.secured.Write(rest)
	}
	if err != nil {
		c.fail(err)
	}
	c.spoke.Store(true)
	signal(c.out.filled)
}

// inTurn calls write when the outbox has room and all earlier senders have had their turn.
func (c *Conn) inTurn(ctx context.Context, write func()) error {
	select {
	case c.turn <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-c.turn }()
	if err := c.out.awaitRoom(ctx); err != nil {
		return err
	}
	write()
	return nil
}

// listener notes each piece that arrives, because one frame can take long on a slow link.
type listener struct{ *Conn }

func (l listener) Read(p []byte) (int, error) {
	n, err := l.secured.Read(p)
	l.heard.Store(true)
	return n, err
}

func (c *Conn) receive() error {
	var head [headLen]byte
	for r := io.Reader(listener{c}); ; {
		f, err := readFrame(r, &head, c.cfg.MaxMessage)
		if err != nil {
			return err
		}
		kept, err := c.dispatch(f)
		if !kept {
			bufpool.Put(f.Buf)
		}
		if err != nil {
			return err
		}
	}
}

// dispatch handles a frame, and reports whether it has kept the frame's buffer.
func (c *Conn) dispatch(f frame) (kept bool, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, isServer := c.streams[f.stream], c.handle != nil
	switch {
	case f.Kind == ping && f.number() > 0:
		c.peerWindow = f.number()
	case f.Kind == open && isServer && s == nil && len(c.streams) < MaxStreams:
		s = c.newStreamLocked(f.stream)
		c.running.Go(func() {
			defer bufpool.Put(f.Buf)
			c.handle(s, *f.Buf)
		})
		return true, nil
	case f.Kind == ping || f.Kind == open || f.Kind == cancel && !isServer || f.Kind == Headers && isServer:
		return false, fmt.Errorf("%w: kind %c is not allowed here", ErrMalformed, f.Kind)
	case s == nil: // the server has ended it while the frame was on its way
	case f.Kind == cancel:
		s.stop(context.Canceled)
	case f.Kind == credit:
		s.unconfirmed -= f.number()
		signal(s.credited)
	default:
		if f.Kind == End && !isServer {
			c.removeLocked(s)
		}
		return s.deliverLocked(f.Message)
	}
	return false, nil
}

func (c *Conn) removeLocked(s *Stream) {
	delete(c.streams, s.id)
	if c.handle == nil {
		s.finished = true
		signal(s.credited)
		<-c.slots
		c.closeIfRetiredLocked()
	}
}
