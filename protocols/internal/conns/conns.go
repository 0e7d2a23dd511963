// Package conns limits the number and the idle time of a front end's connections, and tells whether their clients are
// still there.
package conns

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
)

// Defaults and fixed limits.
const (
	DefaultMax  = 1024
	DefaultIdle = 5 * time.Minute
	// SignInTime is how long a client has to sign in.
	SignInTime = time.Minute
)

// Listener closes connections beyond its limit at once, and all others when its context ends.
type Listener struct {
	net.Listener
	ctx    context.Context
	log    *slog.Logger
	slots  chan struct{}
	warned time.Time
}

// Limit returns a listener with at most limit connections, or DefaultMax if that is 0.
func Limit(ctx context.Context, l net.Listener, limit int, log *slog.Logger) *Listener {
	context.AfterFunc(ctx, func() { l.Close() })
	return &Listener{Listener: l, ctx: ctx, log: log, slots: make(chan struct{}, cmp.Or(limit, DefaultMax))}
}

// Accept returns a *Conn. It fails only once the listener is closed.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil, err
		} else if err != nil { // such as too many open files
			l.warn("cannot accept a connection", "err", err)
			time.Sleep(100 * time.Millisecond)
			continue
		}
		select {
		case l.slots <- struct{}{}:
			c := &Conn{Conn: conn}
			c.ctx, c.cancel = context.WithCancel(l.ctx)
			c.release = sync.OnceFunc(func() { <-l.slots })
			context.AfterFunc(c.ctx, func() { c.Close() })
			return c, nil
		default:
			conn.Close()
			l.warn("refusing connections: max_connections is reached", "limit", cap(l.slots))
		}
	}
}

func (l *Listener) warn(message string, args ...any) {
	if time.Since(l.warned) > time.Minute {
		l.warned = time.Now()
		l.log.Warn(message, append(args, "listen", l.Addr().String())...)
	}
}

// Conn is an accepted connection.
type Conn struct {
	net.Conn
	ctx     context.Context
	cancel  context.CancelFunc
	release func()

	active atomic.Int64 // when Touch was last called, as time since epoch
	heard  atomic.Int64 // when the client last sent something, likewise
	holds  atomic.Int32
}

var epoch = time.Now()

// Context ends when the connection is closed.
func (c *Conn) Context() context.Context { return c.ctx }

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.heard.Store(int64(time.Since(epoch)))
	}
	return n, err
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.cancel()
	c.release()
	return c.Conn.Close()
}

// Touch records that the client has made progress.
func (c *Conn) Touch() { c.active.Store(int64(time.Since(epoch))) }

// Hold keeps the connection from counting as idle while the server works for the client, until release is called.
func (c *Conn) Hold() (release func()) {
	c.holds.Add(1)
	return func() {
		c.Touch()
		c.holds.Add(-1)
	}
}

// CloseWhenIdle closes the connection once it has not been touched or held for that long.
func (c *Conn) CloseWhenIdle(idle time.Duration) {
	c.Touch()
	go func() {
		for wait := idle; wait > 0; {
			if !retry.Sleep(c.ctx, wait) {
				return
			}
			if wait = idle; c.holds.Load() == 0 {
				wait -= time.Since(epoch) - time.Duration(c.active.Load())
			}
		}
		c.Close()
	}()
}
