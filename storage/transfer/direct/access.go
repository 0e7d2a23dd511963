package direct

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// Deps are the dependencies of a Reader and a Writer.
type Deps struct {
	Dial    func(ctx context.Context, addr string) (net.Conn, error)
	Limiter *wanlimit.Limiter // is charged for the bytes on the sockets; may be nil
	// Decrypt returns the plain text from off on, given the segments that hold it (crypt.NewReader).
	Decrypt func(stored io.Reader, key []byte, off int64) (io.Reader, error)
	// Build returns the parts of a pack that has the chunks, without copying them (pack.Parts).
	Build func(chunks []storage.Blob) [][]byte
	// Encrypt returns an object's stored bytes in a buffer of bufpool (crypt.Encrypt).
	Encrypt func(key []byte, keyID uint64, parts ...[]byte) (*[]byte, error)
	Log     *slog.Logger
}

// access is one direction of a node's use of the bucket: which namespaces may use it, and whether it works.
type access struct {
	bucket *client
	log    *slog.Logger
	// The lines that are logged when the bucket fails, and when it works again.
	failedLine, worksLine string

	granted       atomic.Pointer[[]string]
	bytes, failed atomic.Int64

	mu      sync.Mutex // guards the fields below
	pause   pause
	problem error // the latest failure, until it is past
}

// Allow sets the namespaces whose grants have the option. Until then there are none.
func (a *access) Allow(namespaces []string) { a.granted.Store(&namespaces) }

func (a *access) namespaces() []string {
	if all := a.granted.Load(); all != nil {
		return *all
	}
	return nil
}

func (a *access) isGranted(namespace string) bool { return slices.Contains(a.namespaces(), namespace) }

// Close closes the connections that are not in use.
func (a *access) Close() { a.bucket.transport.CloseIdleConnections() }

// Stats is what a Reader or a Writer has done.
type Stats struct {
	Sent, Received int64  // on the sockets
	Bytes          int64  // of the blobs that it has moved, as stored
	Failed         int64  // transfers that went through the hub after an error
	Problem        string // why one has failed lately, or ""
	Paused         bool   // all go through the hub
}

// Stats returns the counts.
func (a *access) Stats() Stats {
	s := Stats{Bytes: a.bytes.Load(), Failed: a.failed.Load(), Sent: a.bucket.sent.Load(), Received: a.bucket.received.Load()}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.problem != nil && len(a.namespaces()) > 0 {
		s.Problem = a.problem.Error()
		s.Paused = a.pause.active(time.Now())
	}
	return s
}

func (a *access) allows(now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.pause.allows(now)
}

func (a *access) fail(began time.Time, err error) {
	a.failed.Add(1)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.pause.fail(began, time.Now(), costly(err)) || a.problem == nil {
		a.problem = err
		a.log.Warn(a.failedLine, "err", err, "retry_in", a.pause.length)
	}
}

func (a *access) succeed(began time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.pause.succeed(began) && a.problem != nil {
		a.problem = nil
		a.log.Info(a.worksLine)
	}
}

// costly reports whether a failure has kept clients waiting, or has wasted a whole transfer.
func costly(err error) bool {
	var network net.Error
	return errors.Is(err, errStalled) || errors.Is(err, errMismatch) || errors.As(err, &network) && network.Timeout()
}

// isHubBusy reports whether the hub node that was asked could not answer, which says nothing about the bucket.
func isHubBusy(err error) bool {
	return errors.Is(err, fabric.Unavailable) || errors.Is(err, fabric.Fenced) || errors.Is(err, fabric.NoSpace)
}
