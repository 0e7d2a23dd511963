package wire

import (
	"context"
	"net"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/direct"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// DialFunc makes a TCP connection.
type DialFunc func(ctx context.Context, addr string) (net.Conn, error)

// Config holds the settings of clients and servers. Zero fields get defaults.
type Config struct {
	// Speaks is the range of cluster versions that this end announces. Default fabric.Spoken().
	Speaks fabric.Versions
	// Window is the flow control window of a stream and of a gRPC connection, in bytes, and so the most that a peer can make
	// us buffer. It limits each of those to Window per round trip, which is 1.3 Gbit/s at
	// 100 ms. Default 16 MiB, the most that gRPC would choose itself.
	Window int32
	// SocketWindow is how many bytes a connection is expected to keep in flight, which decides how many a link needs.
	// Default 4 MiB, the most that Linux lets a socket's send buffer grow to unless it is tuned, or Window if smaller.
	SocketWindow int32
	// ContentConns is the least number of a client's connections for content. The first carries no prefetch and no large
	// uploads, and a lost packet stalls only its own connection. Default 3.
	ContentConns int
	// MaxContentConns is how many a client uses if the link's measured rate and delay call for them. Default 64.
	MaxContentConns int
	// Buffer is the size of a connection's read and write buffers, in bytes. Default 256 KiB; larger ones gain nothing.
	Buffer int
	// Keepalive is the idle time after which a connection is probed. After twice as long it is closed. Default 10 s,
	// the least that gRPC allows.
	Keepalive time.Duration

	// Handshake is the server's timeout for a TLS handshake. Default 10 s.
	Handshake time.Duration
	// MaxAge is the age at which a server asks for a connection to be replaced, so that none outlives a certificate
	// that is renewed in time. Default 4 h.
	MaxAge time.Duration
	// MaxConns limits a server's connections. A node uses 2 beside those for content. Default 32768.
	MaxConns int
	// MaxStrangers limits the connections without a client certificate, each of which lasts at most 30 s. Default 64.
	MaxStrangers int
	// MaxSessions limits the sessions that a server caches. Default 32768.
	MaxSessions int
	// MaxItems limits the wants, grants, acks, inodes or path components in one call. Default 65,536.
	MaxItems int
	// MaxBatch is how many bytes of a Put a server collects before it stores them. One blob may exceed it. Default 16
	// MiB.
	MaxBatch int

	// UploadMemory limits the bytes of all Puts that a server holds. Default 1 GiB.
	UploadMemory int64
	// SessionMemory limits one session's part of that, but always allows it one Put. Small Puts do not count. Default: no limit.
	SessionMemory int64

	// Patience is how long a client waits for a connection to come back before an interrupted transfer fails. Default
	// 10 s.
	Patience time.Duration
	// Retries is how often in a row a transfer is resumed without any progress. Default 3.
	Retries int
	// MaxBackoff limits the pause between a client's attempts to connect. Default 2 s.
	MaxBackoff time.Duration
	// Dialer opens a client's connections. Default net.Dialer. See Shape.
	Dialer DialFunc

	// Limiter, if set, limits a client's traffic.
	Limiter *wanlimit.Limiter
	// DirectReader, if set, reads large fetches from the bucket where a grant allows that.
	DirectReader *direct.Reader
	// DirectWriter, if set, writes large uploads to the bucket where a grant allows that.
	DirectWriter *direct.Writer
	// Meter, if set, counts, times and traces the calls that a server answers.
	Meter *observe.Meter
	// CPUFull, if set, is as in host.Host. A server tells its clients, and a client then compresses less.
	CPUFull func() bool
}

// WithDefaults fills the fields that are zero.
func (c Config) WithDefaults() Config {
	set(&c.Speaks, fabric.Spoken())
	set(&c.Window, 16<<20)
	set(&c.MaxContentConns, max(c.ContentConns, 64))
	set(&c.ContentConns, 3)
	c.ContentConns = min(c.ContentConns, c.MaxContentConns)
	set(&c.SocketWindow, min(c.Window, 4<<20))
	set(&c.Buffer, 256<<10)
	set(&c.Keepalive, 10*time.Second)
	set(&c.Handshake, 10*time.Second)
	set(&c.MaxAge, identity.CertLife/6)
	set(&c.MaxConns, 32768)
	set(&c.MaxStrangers, 64)
	set(&c.MaxSessions, 32768)
	set(&c.MaxItems, 65536)
	set(&c.MaxBatch, 16<<20)
	set(&c.UploadMemory, 1<<30)
	set(&c.Patience, 10*time.Second)
	set(&c.Retries, 3)
	set(&c.MaxBackoff, 2*time.Second)
	if c.Dialer == nil {
		c.Dialer = func(ctx context.Context, addr string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", addr)
		}
	}
	return c
}

func set[T comparable](p *T, v T) {
	var zero T
	if *p == zero {
		*p = v
	}
}

const (
	// maxMessage bounds one message, in bytes.
	maxMessage = storage.MaxFrame
	// maxPage is the size at which a server cuts a page of a listing, in bytes. It leaves room for the rest of the
	// reply.
	maxPage = 3 << 20
	// maxHeader bounds the headers of a call, in bytes.
	maxHeader = 16 << 10
	// maxHubs limits the hub nodes that a client knows, and so how often it tries a call.
	maxHubs = 16
	// maxStreams bounds the calls in progress on one connection.
	maxStreams = 256
	// ageGrace is how long calls may go on over a connection that is being replaced.
	ageGrace = time.Hour

	// Keys of the metadata of a session's calls.
	ticketKey    = "spokefs-ticket-bin"
	namespaceKey = "spokefs-namespace-bin"
)
