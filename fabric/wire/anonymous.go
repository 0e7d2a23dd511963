package wire

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"
)

// A peer without a certificate may call Hello, Join and Certify, and gets no more of a connection than those need. With
// a node's window and message sizes, anyone could exhaust our memory.
const (
	// maxAnonBytes limits what an unauthenticated connection may send, not counting TLS. A join takes 2 KiB.
	maxAnonBytes = 64 << 10
	// maxAnonTime limits the lifetime of an unauthenticated connection.
	maxAnonTime = 30 * time.Second
)

// errTooManyAnonymous refuses a handshake.
var errTooManyAnonymous = errors.New("too many unauthenticated connections")

// anonLimiter wraps the server's TLS credentials and limits the number, size and lifetime of connections that present
// no client certificate.
type anonLimiter struct {
	credentials.TransportCredentials
	sem chan struct{} // one slot per unauthenticated connection
}

func newAnonLimiter(tls credentials.TransportCredentials, strangers int) *anonLimiter {
	return &anonLimiter{TransportCredentials: tls, sem: make(chan struct{}, strangers)}
}

// Clone implements credentials.TransportCredentials. The clone shares the limit.
func (d *anonLimiter) Clone() credentials.TransportCredentials {
	return &anonLimiter{TransportCredentials: d.TransportCredentials.Clone(), sem: d.sem}
}

// ServerHandshake implements credentials.TransportCredentials.
func (d *anonLimiter) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := d.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return nil, nil, err
	}
	if t, ok := info.(credentials.TLSInfo); ok && len(t.State.PeerCertificates) > 0 {
		return conn, certified{t, raw}, nil
	}
	select {
	case d.sem <- struct{}{}:
	default:
		conn.Close()
		return nil, nil, errTooManyAnonymous
	}
	s := &anonConn{Conn: conn, left: maxAnonBytes, leave: sync.OnceFunc(func() { <-d.sem })}
	s.timer = time.AfterFunc(maxAnonTime, func() { s.end() })
	return s, info, nil
}

// certified is the authentication info of a connection with a certificate.
type certified struct {
	credentials.TLSInfo
	conn net.Conn
}

// anonConn is a connection without a client certificate.
type anonConn struct {
	net.Conn
	left  int // bytes that it may still send; used only by Read
	timer *time.Timer
	leave func() // releases its slot, once
}

// Read closes the connection once it has sent too much.
func (s *anonConn) Read(p []byte) (int, error) {
	if s.left <= 0 {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := s.Conn.Read(p[:min(len(p), s.left)])
	s.left -= n
	return n, err
}

func (s *anonConn) Close() error {
	s.timer.Stop()
	return s.end()
}

func (s *anonConn) end() error {
	s.leave()
	return s.Conn.Close()
}

// ClientHandshake implements credentials.TransportCredentials. A server never calls it.
func (d *anonLimiter) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.ErrUnsupported
}
