// Package objectstore makes a storage.Bucket and a storage.Source out of a cloud's client. It has what the clouds have in
// common: keys, retries, paging and the advice in errors. The subpackages are the clients.
package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/internal/percore"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/internal/stall"
	"github.com/spokefs/spokefs/internal/throttle"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// Client makes single requests of one bucket, without retries. It returns a *Refusal where the store has answered.
type Client interface {
	// Name returns the bucket's URL, for errors.
	Name() string
	// Create stores an object unless it exists. The store must verify a checksum of body.
	Create(ctx context.Context, key string, body []byte) error
	// Read returns n bytes of an object from off. If version is not empty, the object must have it.
	Read(ctx context.Context, key, version string, off, n int64) (Part, error)
	Size(ctx context.Context, key string) (int64, error)
	Delete(ctx context.Context, key string) error
	// List returns one page of the objects below prefix, whose Ending is never Unstated. An object's ETag is its version.
	// The client may leave out keys up to after.
	List(ctx context.Context, prefix, after, token string) (storage.Page, error)
	direct.Signer
}

// Part is the answer to a ranged read.
type Part struct {
	Body         io.ReadCloser
	ContentRange string // the header; empty if the store sends the whole object
	Length       int64  // of Body, or -1 if it is not known
	Version      string
}

// Refusal is an error response of a store.
type Refusal struct {
	Status int
	Text   string
	// Kind, if not nil, is the error of package storage where the status alone would mislead.
	Kind error
}

// Error implements error.
func (r *Refusal) Error() string { return fmt.Sprintf("status %d: %.300q", r.Status, r.Text) }

// ErrNoBucket is the Kind of a refusal that says that the bucket itself is missing. That says nothing about an object.
var ErrNoBucket = errors.New("the bucket does not exist")

// ErrNoCredentials means that a client could not find or renew its credentials.
var ErrNoCredentials = storage.ErrNoCredentials

// ErrNoneFound takes the place of a library's account of where it has looked for credentials.
var ErrNoneFound = errors.New("no credentials found")

// classify returns what an operator can do about an error, and its kind.
func classify(err error) (advice string, kind error) {
	const (
		credentials = "renew the credentials, or check their role on the bucket and this machine's clock"
		object      = "if it is needed, bring it back from a version or a copy of the bucket"
		settings    = "check the bucket's name and endpoint"
	)
	r, ok := errors.AsType[*Refusal](err)
	if !ok {
		r = &Refusal{}
	}
	switch {
	case r.Kind == ErrNoBucket:
		return "the bucket does not exist: create it, or " + settings, storage.ErrUnavailable
	case errors.Is(err, ErrNoneFound):
		return "name a file with credentials, or give this machine or pod an identity with a role on the bucket", storage.ErrUnavailable
	case r.Kind == storage.ErrArchived:
		return "restore it from its archive tier", r.Kind
	case r.Kind == storage.ErrUnavailable:
	case errors.Is(err, ErrNoCredentials), r.Kind == ErrNoCredentials, r.Status == http.StatusUnauthorized: // callers wait for new ones
		return credentials, storage.ErrUnavailable
	case r.Status == http.StatusForbidden:
		return credentials, storage.ErrDenied
	case r.Status == http.StatusNotFound:
		return object, storage.ErrNotExist
	case r.Status == http.StatusRequestedRangeNotSatisfiable, errors.Is(err, errWrongRange):
		return object, storage.ErrCorrupt
	case r.Status == http.StatusPreconditionFailed, r.Kind == storage.ErrExist:
		return "make sure that nothing else writes under this prefix", storage.ErrExist
	case r.Status == http.StatusBadRequest, r.Status == http.StatusNotImplemented, errors.Is(err, errUnordered):
		return settings, storage.ErrInvalid
	}
	return "if this lasts, check the store and the network to it", storage.ErrUnavailable
}

const (
	attempts = 4
	// firstAttempt is how long a request's first attempt may stall, to which its bytes add at slowRate. A stalled request is
	// usually answered at once on another connection.
	firstAttempt = 5 * time.Second
	slowRate     = 2 << 20 // bytes per second
	retryPause   = 250 * time.Millisecond
)

// isThrottled reports whether the store has answered "slow down".
func isThrottled(err error) bool {
	r, ok := errors.AsType[*Refusal](err)
	return ok && (r.Status == http.StatusTooManyRequests || r.Status == http.StatusServiceUnavailable)
}

// pauseAfter returns the pause after a request's nth attempt. Throttled requests come back at random times, and ever later.
func pauseAfter(n int, throttled bool) time.Duration {
	if throttled {
		return rand.N(time.Second << n)
	}
	return time.Duration(n-1) * retryPause
}

// try repeats a request that moves size bytes while the store is unavailable. Each attempt may stall twice as long as
// the one before. The error names the operation and the object, and has a kind from package storage.
func try(ctx context.Context, c Client, op, key string, size int, request func(context.Context) error) error {
	limit := firstAttempt + time.Duration(size)*time.Second/slowRate
	for n := 1; ; n, limit = n+1, 2*limit {
		attempt, watchdog := stall.Watch(ctx, limit)
		err := stall.Explain(attempt, request(attempt))
		watchdog.Close()
		if err == nil {
			return nil
		}
		advice, kind := classify(err)
		throttled := isThrottled(err)
		if throttled {
			throttle.Refused(ctx)
		}
		if kind == storage.ErrUnavailable && n < attempts && retry.Sleep(ctx, pauseAfter(n, throttled)) {
			continue
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return ctx.Err()
		}
		return fmt.Errorf("%s %s/%s: %w (%s): %w", op, c.Name(), key, kind, advice, err)
	}
}

var errWrongRange = errors.New("the object does not have the requested range")

// read fills p. It does not rely on the store to honour the range or the version.
func read(ctx context.Context, c Client, key, version string, off int64, p []byte) error {
	if len(p) == 0 {
		return nil
	}
	return try(ctx, c, "get", key, len(p), func(ctx context.Context) error {
		part, err := c.Read(ctx, key, version, off, int64(len(p)))
		if err != nil {
			return err
		}
		defer part.Body.Close()
		var first, last int64
		if part.ContentRange == "" {
			last = part.Length - 1
		} else if _, err := fmt.Sscanf(part.ContentRange, "bytes %d-%d/", &first, &last); err != nil {
			return fmt.Errorf("invalid Content-Range %.100q", part.ContentRange)
		}
		switch {
		case version != "" && part.Version != version:
			return &Refusal{Status: http.StatusPreconditionFailed, Text: "the object has version " + part.Version}
		case first != off, last < off+int64(len(p))-1 && (part.ContentRange != "" || part.Length >= 0):
			return fmt.Errorf("%w: %d bytes at %d", errWrongRange, len(p), off)
		}
		return partial.ReadFull(ctx, part.Body, p)
	})
}

var errUnordered = errors.New("the store does not list keys in byte order, as an Azure account with a hierarchical namespace does not")

// cursor is a position in a listing.
type cursor struct {
	storage.Listing
	last string // the last key that the store has listed
}

// list returns the objects of the next page that come after the cursor's After, and moves the cursor.
func list(ctx context.Context, c Client, prefix string, at *cursor) (out []storage.SourceObject, err error) {
	err = try(ctx, c, "list", prefix, 0, func(ctx context.Context) error {
		page, err := c.List(ctx, prefix, at.After, at.Token)
		if err != nil {
			return err
		}
		last := at.last
		for _, o := range page.Objects {
			if o.Key <= last {
				return errUnordered
			}
			last = o.Key
		}
		if err := at.Advance(page); err != nil {
			return err
		}
		at.last = last
		out = slices.DeleteFunc(page.Objects, func(o storage.SourceObject) bool { return o.Key <= at.After })
		return nil
	})
	return out, err
}

// Transport returns the HTTP transport for a client. It uses HTTP/1.1, since several connections move more than one.
func Transport() http.RoundTripper {
	t := http.DefaultTransport.(*http.Transport).Clone()
	conns := percore.BucketConnections()
	t.MaxIdleConns, t.MaxIdleConnsPerHost, t.MaxConnsPerHost = conns, conns, conns
	t.ReadBufferSize, t.WriteBufferSize = 256<<10, 256<<10
	t.DisableCompression = true
	t.Protocols = new(http.Protocols)
	t.Protocols.SetHTTP1(true)
	if t.TLSClientConfig != nil {
		t.TLSClientConfig.NextProtos = nil // the clone may offer HTTP/2
	}
	return watchedTransport{t}
}

// watchedTransport tells try that the bytes of a request or its answer move.
type watchedTransport struct{ next http.RoundTripper }

func (t watchedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	r = r.WithContext(ctx) // a copy
	r.Body = stall.Body(ctx, r.Body)
	answer, err := t.next.RoundTrip(r)
	if err == nil {
		answer.Body = stall.Body(ctx, answer.Body)
	}
	return answer, err
}
