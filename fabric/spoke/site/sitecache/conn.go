package sitecache

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// The first byte of a request.
const (
	opFetch   = 'F'
	opRuns    = 'G' // a fetch that names the runs
	opInherit = 'I' // a fetch of what is cached, by the new owner
	opBases   = 'D' // a fetch that names the runs, and the bases for deltas
	opPacket  = 'P' // of memberlist
	opStream  = 'S' // the rest of the connection is memberlist's
	opService = 'R' // the rest of the connection is a Service's
)

// The first byte of a frame in the reply to a fetch.
const (
	frameBlob    = 'B'
	frameMissing = 'M'
	frameWaiting = 'W'
	frameEnd     = 'E'

	frameHeadLen = 8
	// maxTag is how much longer than its ref a blob may be.
	maxTag = 64
)

// frameHead begins a frame, and a blob's data follows it.
type frameHead struct {
	frame  byte
	kind   storage.Kind
	index  int // of the blob in the request
	length int
}

func (h frameHead) append(p []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(append(p, h.frame, byte(h.kind)), uint16(h.index)), uint32(h.length))
}

func decodeFrameHead(p []byte) frameHead {
	return frameHead{p[0], storage.Kind(p[1]), int(binary.BigEndian.Uint16(p[2:])), int(binary.BigEndian.Uint32(p[4:]))}
}

const (
	// protocol is the name in TLS's protocol negotiation.
	protocol = "spokefs-peer/1"
	// waitingEvery is how often a node says that it is still working on a fetch.
	waitingEvery = 200 * time.Millisecond
	// silence is how long a peer may say nothing before it counts as dead. Two of them fit into cache.PeerWait.
	silence = 850 * time.Millisecond
	// idleTime is how long an unused connection is kept by the node that opened it. The other waits twice as long.
	idleTime = 30 * time.Second
	// maxIdle is the number of unused connections that are kept per peer.
	maxIdle = 16
	// maxRefs is the most blobs in one fetch.
	maxRefs = 4096
)

// conn carries one request at a time.
type conn struct {
	*tls.Conn
	addr string
	used time.Time
}

func (c *conn) send(p []byte) error {
	c.SetWriteDeadline(time.Now().Add(silence))
	_, err := c.Write(p)
	return err
}

// receive fills p. It fails if the peer falls silent, but not because p is large.
func (c *conn) receive(p []byte) error {
	for part := range slices.Chunk(p, 256<<10) {
		c.SetReadDeadline(time.Now().Add(silence))
		if _, err := io.ReadFull(c, part); err != nil {
			return err
		}
	}
	return nil
}

// abort closes the connection without waiting to tell the other side.
func (c *conn) abort() { c.NetConn().Close() }

// connPool opens connections to peers, and keeps them for further requests.
type connPool struct {
	dial func(ctx context.Context, addr string) (net.Conn, error)
	tls  *tls.Config

	mu   sync.Mutex         // guards idle
	idle map[string][]*conn // by address, oldest first; nil once the pool has ended
}

func newConnPool(dial func(ctx context.Context, addr string) (net.Conn, error), config *tls.Config) *connPool {
	config = config.Clone()
	config.NextProtos = []string{protocol}
	config.DynamicRecordSizingDisabled = true
	return &connPool{dial: dial, tls: config, idle: map[string][]*conn{}}
}

func (p *connPool) connect(ctx context.Context, addr string) (*conn, error) {
	raw, err := p.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: tls.Client(raw, p.tls), addr: addr}
	if err := c.HandshakeContext(ctx); err != nil {
		c.abort()
		return nil, err
	}
	return c, nil
}

// get returns a connection for one request. If it was used before, the peer may have closed it.
func (p *connPool) get(ctx context.Context, addr string) (c *conn, used bool, err error) {
	p.mu.Lock()
	if all := p.idle[addr]; len(all) > 0 {
		c, p.idle[addr] = all[len(all)-1], all[:len(all)-1]
	}
	p.mu.Unlock()
	if c != nil {
		return c, true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, silence)
	defer cancel()
	c, err = p.connect(ctx, addr)
	return c, false, err
}

// release ends a request. After an error the other connections to that peer are closed too: it has probably restarted.
func (p *connPool) release(c *conn, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil && p.idle != nil && len(p.idle[c.addr]) < maxIdle {
		c.used, p.idle[c.addr] = time.Now(), append(p.idle[c.addr], c)
		return
	}
	if c.abort(); err != nil {
		p.closeIdleLocked(c.addr, time.Now())
	}
}

// closeIdleLocked closes the connections to a peer that have not been used since some time.
func (p *connPool) closeIdleLocked(addr string, since time.Time) {
	all := p.idle[addr]
	for ; len(all) > 0 && !all[0].used.After(since); all = all[1:] {
		all[0].abort()
	}
	if len(all) == 0 {
		delete(p.idle, addr)
	} else {
		p.idle[addr] = all
	}
}

// expire closes unused connections until ctx ends, and then all.
func (p *connPool) expire(ctx context.Context) {
	for ended := false; !ended; {
		var since time.Time
		select {
		case now := <-time.After(idleTime / 3):
			since = now.Add(-idleTime)
		case <-ctx.Done():
			since, ended = time.Now().Add(time.Hour), true
		}
		p.mu.Lock()
		for addr := range p.idle {
			p.closeIdleLocked(addr, since)
		}
		if ended {
			p.idle = nil
		}
		p.mu.Unlock()
	}
}
