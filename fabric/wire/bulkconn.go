package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/spokefs/spokefs/fabric/wire/internal/bulk"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/internal/tlsbatch"
)

// bulkConn keeps a bulk connection to a hub node. It connects on demand, and again after a break.
type bulkConn struct {
	c            *Client
	addr         string
	idle         time.Duration // after which an unused connection is retired; 0: never
	answersCalls func() bool   // reports whether the node can be reached otherwise

	ctx  context.Context // ends with Close
	stop context.CancelFunc

	mu       sync.Mutex // guards the fields below
	conn     *bulk.Conn // nil if there is none that takes streams
	born     time.Time
	used     time.Time
	dialing  chan struct{} // closed when the attempt in progress ends; nil if there is none
	failure  error         // of the last attempt
	pause    time.Duration // after the last attempt
	retryAt  time.Time
	refusals int // attempts in a row that have failed although the node answered calls
}

func (c *Client) newBulkConn(n *hubNode, idle time.Duration) *bulkConn {
	b := &bulkConn{c: c, addr: n.addr, idle: idle, answersCalls: n.answersCalls}
	b.ctx, b.stop = context.WithCancel(context.Background())
	return b
}

func (b *bulkConn) stateLocked() connectivity.State {
	if b.conn != nil && (b.conn.Err() != nil || time.Since(b.born) >= b.c.cfg.MaxAge) {
		b.retireLocked()
	}
	switch {
	case b.ctx.Err() != nil:
		return connectivity.Shutdown
	case b.conn != nil:
		return connectivity.Ready
	case b.dialing != nil:
		return connectivity.Connecting
	case time.Now().Before(b.retryAt):
		return connectivity.TransientFailure
	}
	return connectivity.Idle
}

func (b *bulkConn) retireLocked() {
	b.conn.Retire()
	b.conn = nil
}

// GetState returns the state as gRPC would name it.
func (b *bulkConn) GetState() connectivity.State {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.stateLocked()
}

// Connect begins to connect, unless it is connected.
func (b *bulkConn) Connect() { b.current() }

// ResetConnectBackoff lets the next attempt begin at once.
func (b *bulkConn) ResetConnectBackoff() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pause, b.retryAt = 0, time.Time{}
}

// Close ends the connection for good.
func (b *bulkConn) Close() error {
	b.stop()
	return nil
}

// current returns the connection, or else the attempt to wait for, or else why there is neither. It starts an attempt if one
// is due.
func (b *bulkConn) current() (_ *bulk.Conn, dialing <-chan struct{}, _ error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used = time.Now()
	switch b.stateLocked() {
	case connectivity.Shutdown:
		return nil, nil, net.ErrClosed
	case connectivity.TransientFailure:
		return nil, nil, b.failure
	case connectivity.Idle:
		b.dialing = make(chan struct{})
		go b.dial()
	}
	return b.conn, b.dialing, nil
}

// connected waits for at most one attempt to connect.
func (b *bulkConn) connected(ctx context.Context) (*bulk.Conn, error) {
	for {
		conn, dialing, err := b.current()
		if dialing == nil {
			return conn, err
		}
		select {
		case <-dialing:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// await connects, and reports whether that has succeeded before ctx ends.
func (b *bulkConn) await(ctx context.Context) bool {
	for {
		if _, err := b.connected(ctx); err == nil || b.ctx.Err() != nil {
			return err == nil
		}
		if !retry.Sleep(ctx, firstBackoff) {
			return false
		}
	}
}

func (b *bulkConn) open(ctx context.Context, request []byte) (*bulk.Stream, error) {
	for {
		conn, err := b.connected(ctx)
		if err != nil {
			return nil, err
		}
		if stream, err := conn.Open(ctx, request); !errors.Is(err, bulk.ErrRetired) {
			return stream, err
		}
	}
}

func (b *bulkConn) dial() {
	conn, err := b.handshake()
	refused := err != nil && b.answersCalls()
	b.mu.Lock()
	defer b.mu.Unlock()
	if refused {
		b.refusals++
	} else {
		b.refusals = 0
	}
	close(b.dialing)
	b.conn, b.born, b.dialing, b.failure = conn, time.Now(), nil, err
	if err != nil {
		b.pause = retry.Backoff{First: firstBackoff, Max: b.c.cfg.MaxBackoff}.After(b.pause)
		b.retryAt = time.Now().Add(b.pause)
		return
	}
	if b.pause = 0; b.idle > 0 {
		go b.retireWhenIdle(conn)
	}
}

func (b *bulkConn) handshake() (*bulk.Conn, error) {
	ctx, cancel := context.WithTimeout(b.ctx, connectTime)
	defer cancel()
	raw, err := b.c.connect(ctx, b.addr)
	if err != nil {
		return nil, err
	}
	below := &tlsbatch.Socket{Conn: raw}
	secured, err := secureBulk(ctx, below, b.c.tls, b.addr)
	if err != nil {
		return nil, err
	}
	below.Start(secured, b.c.cfg.Buffer)
	return bulk.Client(b.ctx, b.c.cfg.bulk(), secured, below), nil
}

// secureBulk makes the TLS handshake that chooses the bulk protocol. It closes the connection if that fails.
func secureBulk(ctx context.Context, conn net.Conn, config *tls.Config, addr string) (*tls.Conn, error) {
	config = config.Clone()
	config.NextProtos = []string{bulk.Protocol}
	secured := tls.Client(conn, config)
	err := secured.HandshakeContext(ctx)
	if err == nil && secured.ConnectionState().NegotiatedProtocol != bulk.Protocol {
		err = fmt.Errorf("%s does not speak %s", addr, bulk.Protocol)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return secured, nil
}

func (b *bulkConn) retireWhenIdle(conn *bulk.Conn) {
	for current := true; current && retry.Sleep(b.ctx, b.idle/4); {
		b.mu.Lock()
		if current = b.conn == conn; current && time.Since(b.used) >= b.idle {
			b.retireLocked()
		}
		b.mu.Unlock()
	}
}
