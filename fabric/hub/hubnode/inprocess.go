package hubnode

import (
	"context"
	"iter"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/fabric/survey"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// inProcessConnector connects a spoke to a namespace in the same process. It implements spoke.Connector and
// sessionSource.
type inProcessConnector struct {
	engine   *hub.Namespace
	node     string
	readOnly bool
}

// DirectConnector connects a spoke in this process to a namespace of a hub with one node, without a grant.
func (h *Hub) DirectConnector(ns, node string) (spoke.Connector, error) {
	s, err := h.namespaces.Get(ns)
	if err != nil {
		return nil, err
	}
	return &inProcessConnector{engine: s.Engine, node: node}, nil
}

// Connect implements spoke.Connector.
func (b *inProcessConnector) Connect(ctx context.Context, old namespace.Ticket) (spoke.Link, error) {
	return b.open(ctx, old, b)
}

// open opens a session. from resumes it after a change of leader.
func (b *inProcessConnector) open(ctx context.Context, old namespace.Ticket, from sessionSource) (spoke.Link, error) {
	s, t, info, lease, err := b.engine.Open(ctx, b.node, b.readOnly, old)
	if err != nil {
		return spoke.Link{}, err
	}
	return link(from, s, info, t, lease), nil
}

// resume implements sessionSource.
func (b *inProcessConnector) resume(ctx context.Context, t namespace.Ticket) (wire.Session, error) {
	s, err := b.engine.Resume(ctx, b.node, t)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// hasBetter implements sessionSource.
func (b *inProcessConnector) hasBetter(wire.Session) bool { return false }

// sessionSource resumes a session after a change of leader.
type sessionSource interface {
	resume(ctx context.Context, t namespace.Ticket) (wire.Session, error)
	// hasBetter reports whether resume would now return a more direct session than s.
	hasBetter(s wire.Session) bool
}

func link(from sessionSource, s wire.Session, info namespace.Info, t namespace.Ticket, lease rights.Lease) spoke.Link {
	j := &resumingSession{sessionSource: from, ticket: t, s: s}
	return spoke.Link{Hub: j, Blobs: resumingBlobs{j}, Info: info, Ticket: t, Lease: lease}
}

// resumingSession is a session that survives changes of leader: after a call fails with Unavailable, it is resumed in
// the new term.
type resumingSession struct {
	sessionSource
	ticket namespace.Ticket
	mu     sync.Mutex // guards s
	s      wire.Session
}

// session returns the session of the current term. last, if not nil, is one that has just failed.
func (j *resumingSession) session(ctx context.Context, last wire.Session) (wire.Session, error) {
	j.mu.Lock()
	s := j.s
	j.mu.Unlock()
	if s != last && !j.hasBetter(s) {
		return s, nil
	}
	again, err := j.resume(ctx, j.ticket)
	if err != nil {
		if s != last {
			return s, nil
		}
		return nil, err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.s = again
	return again, nil
}

// try makes a call, and repeats it once on a resumed session if it fails with Unavailable.
func try[T any](ctx context.Context, j *resumingSession, f func(s wire.Session) (T, error)) (T, error) {
	s, err := j.session(ctx, nil)
	var v T
	if err != nil {
		return v, err
	}
	if v, err = f(s); fabric.CodeOf(err) != fabric.Unavailable {
		return v, err
	}
	again, e := j.session(ctx, s)
	if e != nil {
		return v, e
	}
	if again == s {
		return v, err
	}
	return f(again)
}

type pair[A, B any] struct {
	a A
	b B
}

// Renew implements spoke.Hub.
func (j *resumingSession) Renew(ctx context.Context, dropped fabric.Term, open []fabric.Ino) (rights.Lease, error) {
	return try(ctx, j, func(s wire.Session) (rights.Lease, error) { return s.Renew(ctx, dropped, open) })
}

// Acquire implements spoke.Hub.
func (j *resumingSession) Acquire(ctx context.Context, w []rights.Want) ([]rights.Grant, []namespace.Inode, error) {
	p, err := try(ctx, j, func(s wire.Session) (p pair[[]rights.Grant, []namespace.Inode], err error) {
		p.a, p.b, err = s.Acquire(ctx, w)
		return p, err
	})
	return p.a, p.b, err
}

// Lookup implements spoke.Hub.
func (j *resumingSession) Lookup(ctx context.Context, dir fabric.Ino, path []string, want int) ([]rights.Grant, []namespace.Found, error) {
	p, err := try(ctx, j, func(s wire.Session) (p pair[[]rights.Grant, []namespace.Found], err error) {
		p.a, p.b, err = s.Lookup(ctx, dir, path, want)
		return p, err
	})
	return p.a, p.b, err
}

// List implements spoke.Hub.
func (j *resumingSession) List(
	ctx context.Context, dir fabric.Ino, from fabric.Pos, n int,
) ([]rights.Grant, []namespace.Dirent, bool, error) {
	type page struct {
		pair[[]rights.Grant, []namespace.Dirent]
		eof bool
	}
	p, err := try(ctx, j, func(s wire.Session) (p page, err error) {
		p.a, p.b, p.eof, err = s.List(ctx, dir, from, n)
		return p, err
	})
	return p.a, p.b, p.eof, err
}

// Peek implements spoke.Hub.
func (j *resumingSession) Peek(ctx context.Context, inos []fabric.Ino) ([]namespace.Inode, error) {
	return try(ctx, j, func(s wire.Session) ([]namespace.Inode, error) { return s.Peek(ctx, inos) })
}

// Release implements spoke.Hub.
func (j *resumingSession) Release(ctx context.Context, g []rights.Grant) error {
	_, err := try(ctx, j, func(s wire.Session) (any, error) { return nil, s.Release(ctx, g) })
	return err
}

// Events implements spoke.Hub.
func (j *resumingSession) Events(ctx context.Context) iter.Seq2[rights.Message, error] {
	return func(yield func(rights.Message, error) bool) {
		s, err := j.session(ctx, nil)
		if err != nil {
			yield(nil, err)
			return
		}
		for m, err := range s.Events(ctx) {
			if !yield(m, err) || err != nil {
				break
			}
		}
		j.session(ctx, s) // resume now, so that the next call finds the session of the new term
	}
}

// Ack implements spoke.Hub.
func (j *resumingSession) Ack(ctx context.Context, a []rights.Ack) error {
	_, err := try(ctx, j, func(s wire.Session) (any, error) { return nil, s.Ack(ctx, a) })
	return err
}

// Apply implements spoke.Hub.
func (j *resumingSession) Apply(ctx context.Context, c namespace.Command) ([]rights.Grant, namespace.Result, error) {
	p, err := try(ctx, j, func(s wire.Session) (p pair[[]rights.Grant, namespace.Result], err error) {
		p.a, p.b, err = s.Apply(ctx, c)
		return p, err
	})
	return p.a, p.b, err
}

// Await implements spoke.Hub.
func (j *resumingSession) Await(ctx context.Context, ino fabric.Ino, locks []fabric.Lock) error {
	_, err := try(ctx, j, func(s wire.Session) (any, error) { return nil, s.Await(ctx, ino, locks) })
	return err
}

// Access implements spoke.Hub.
func (j *resumingSession) Access(ctx context.Context, q namespace.AccessQuery) (namespace.AccessPage, error) {
	return try(ctx, j, func(s wire.Session) (namespace.AccessPage, error) { return s.Access(ctx, q) })
}

// Survey implements spoke.Hub.
func (j *resumingSession) Survey(ctx context.Context, q survey.Query) (survey.Page, error) {
	return try(ctx, j, func(s wire.Session) (survey.Page, error) { return s.Survey(ctx, q) })
}

// FindStart implements spoke.Hub.
func (j *resumingSession) FindStart(ctx context.Context, q startlist.Query) (startlist.Answer, error) {
	return try(ctx, j, func(s wire.Session) (startlist.Answer, error) { return s.FindStart(ctx, q) })
}

// AddStart implements spoke.Hub.
func (j *resumingSession) AddStart(ctx context.Context, l startlist.List) error {
	_, err := try(ctx, j, func(s wire.Session) (any, error) { return nil, s.AddStart(ctx, l) })
	return err
}

// StatFS implements spoke.Hub.
func (j *resumingSession) StatFS(ctx context.Context, dir fabric.Ino) (fabric.Usage, error) {
	return try(ctx, j, func(s wire.Session) (fabric.Usage, error) { return s.StatFS(ctx, dir) })
}

// Close implements spoke.Hub.
func (j *resumingSession) Close(ctx context.Context) error {
	_, err := try(ctx, j, func(s wire.Session) (any, error) { return nil, s.Close(ctx) })
	return err
}

// resumingBlobs is the transfer.Blobs of the current term's session.
type resumingBlobs struct{ j *resumingSession }

func (b resumingBlobs) blobs() transfer.Blobs {
	b.j.mu.Lock()
	defer b.j.mu.Unlock()
	return b.j.s.Blobs()
}

// Fetch implements transfer.Blobs.
func (b resumingBlobs) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return b.blobs().Fetch(ctx, how, refs)
}

// FetchRange implements transfer.Blobs.
func (b resumingBlobs) FetchRange(
	ctx context.Context, how transfer.Request, root storage.Ref, off, n int64,
) iter.Seq2[storage.Blob, error] {
	return b.blobs().FetchRange(ctx, how, root, off, n)
}

// Put implements transfer.Blobs.
func (b resumingBlobs) Put(ctx context.Context, c storage.Class, blobs []storage.Blob, owned ...*[]byte) error {
	return b.blobs().Put(ctx, c, blobs, owned...)
}

// Missing implements transfer.Blobs.
func (b resumingBlobs) Missing(ctx context.Context, refs, dst []storage.Ref) ([]storage.Ref, error) {
	return b.blobs().Missing(ctx, refs, dst)
}
