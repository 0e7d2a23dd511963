package sim

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/fabric/survey"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// keepalive is how long a connection may be dead before its calls fail.
const keepalive = 8 * time.Second

// wan is the way between one spoke node and the hubs. What is cut off waits, as in a socket's buffer,
// and goes on when the link comes back before the connection is given up.
type wan struct {
	w    *world
	name string
	// refused has the kinds of calls that fail although the link works.
	refused atomic.Pointer[[]string]

	mu        sync.Mutex // guards what follows
	out, back bool       // cut towards the hubs, and from them
	turned    chan struct{}
	mended    time.Time      // when the last cut ended
	hub       int            // that answered last
	calls     map[string]int // by kind
	rate      int            // of uploads, in bytes per second; 0 for no limit
	busyUntil time.Time      // when the link has carried what was handed to it
}

// upload waits while bytes cross the link, in pieces so that uploads share it.
func (l *wan) upload(ctx context.Context, bytes int) {
	const piece = 32 << 10
	for ; bytes > 0 && ctx.Err() == nil; bytes -= piece {
		l.mu.Lock()
		if l.rate == 0 {
			l.mu.Unlock()
			return
		}
		wait := max(0, time.Until(l.busyUntil)) + time.Duration(min(bytes, piece))*time.Second/time.Duration(l.rate)
		l.busyUntil = time.Now().Add(wait)
		l.mu.Unlock()
		pause(ctx, wait)
	}
}

func (l *wan) cut(out, back bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.out || l.back {
		l.mended = time.Now()
	}
	l.out, l.back = out, back
	close(l.turned)
	l.turned = make(chan struct{})
}

// travel is one way of one message; false if the connection broke or ctx ended.
func (l *wan) travel(ctx context.Context, r *rand.Rand, outward bool) bool {
	f := l.w.faults
	d := between(r, f.near+50*time.Microsecond, f.far+time.Millisecond)
	if l.w.faulty() && r.Float64() < f.lost {
		d += between(r, 200*time.Millisecond, 2*time.Second)
	}
	if !pause(ctx, d) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, between(r, keepalive/2, keepalive))
	defer cancel()
	for {
		l.mu.Lock()
		cut, turned := l.out, l.turned
		if !outward {
			cut = l.back
		}
		l.mu.Unlock()
		if !cut {
			return true
		}
		select {
		case <-turned:
		case <-ctx.Done():
			return false
		}
		if !pause(ctx, between(r, time.Microsecond, 100*time.Millisecond)) { // sent again
			return false
		}
	}
}

// broken is closed once the link has been dead for too long for a call that waits for its answer.
func (l *wan) broken(ctx context.Context, r *rand.Rand) <-chan struct{} {
	patience := between(r, keepalive/2, keepalive)
	gone := make(chan struct{})
	l.w.bg.Go(func() {
		for {
			l.mu.Lock()
			cut, turned := l.out || l.back, l.turned
			l.mu.Unlock()
			if !cut {
				select {
				case <-turned:
					continue
				case <-ctx.Done():
					return
				}
			}
			t := time.NewTimer(patience)
			select {
			case <-turned:
				t.Stop()
			case <-t.C:
				close(gone)
				return
			case <-ctx.Done():
				t.Stop()
				return
			}
		}
	})
	return gone
}

// call carries a request to the hub that answered last and its answer back. One that finds no leader
// tries the next hub next time.
func call[T any](ctx context.Context, l *wan, what string, args any, f func(ctx context.Context, e wire.Deps) (T, error)) (T, error) {
	type answer struct {
		v   T
		err error
	}
	var none T
	r := l.w.chance.of(l.name, what, args)
	// Each call learns of a failure at its own instant. Otherwise equal calls would be repeated at one instant, in random order.
	failed := func() (T, error) {
		if !pause(ctx, between(r, time.Nanosecond, 50*time.Microsecond)) {
			return none, fabric.Canceled
		}
		return none, fabric.Unavailable
	}
	if !l.travel(ctx, r, true) {
		return failed()
	}
	if refused := l.refused.Load(); refused != nil && slices.Contains(*refused, what) {
		return failed()
	}
	l.mu.Lock()
	to := l.hub
	l.calls[what]++
	l.mu.Unlock()
	process, life := l.w.hubs.nodes[to].process()
	there, cancel := context.WithCancel(context.WithValue(life, lifeKey{}, life))
	done := make(chan answer, 1)
	late := l.w.faulty() && r.Float64() < l.w.faults.late
	delay := between(r, time.Second, 20*time.Second)
	l.w.bg.Go(func() {
		defer cancel()
		if late {
			pause(there, delay)
		}
		v, err := f(there, process.Handler())
		if there.Err() == nil { // else it ends in one of several ways, and nobody hears which
			l.w.chance.happened(l.name, what, args, fabric.CodeOf(err))
		}
		done <- answer{v, err}
	})
	if late { // it is carried out, and nobody waits for it any more
		pause(ctx, between(r, time.Microsecond, keepalive))
		return failed()
	}
	defer cancel()
	wait, stop := context.WithCancel(ctx)
	defer stop()
	select {
	case a := <-done:
		if life.Err() != nil {
			l.next(to)
			return failed()
		}
		if fabric.CodeOf(a.err) == fabric.Unavailable {
			l.next(to)
		}
		if !l.travel(ctx, r, false) {
			return failed()
		}
		if fabric.CodeOf(a.err) == fabric.Canceled && ctx.Err() == nil {
			a.err = fabric.Unavailable // the hub is going down
		}
		return a.v, a.err
	case <-life.Done(): // the hub's process ended: the connection is reset
		l.next(to)
		return failed()
	case <-l.broken(wait, r):
		return failed()
	case <-ctx.Done():
		return failed()
	}
}

// lifeKey finds the life of the hub's process in the context of a call.
type lifeKey struct{}

// next makes the next call go to another hub than to.
func (l *wan) next(to int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hub == to {
		l.hub = (to + 1) % len(l.w.hubs.nodes)
	}
}

// conn is one session over a link; it implements spoke.Hub as wire's client does: each call finds the
// session by its ticket.
type conn struct {
	l      *wan
	node   *node
	life   context.Context // ends when the node's process does
	ticket namespace.Ticket
}

var _ spoke.Hub = (*conn)(nil)

// Connect implements spoke.Connector.
func (c *conn) Connect(ctx context.Context, old namespace.Ticket) (spoke.Link, error) {
	type opened struct {
		t     namespace.Ticket
		info  namespace.Info
		lease rights.Lease
	}
	if c.life.Err() != nil {
		return spoke.Link{}, fabric.Denied
	}
	o, err := call(ctx, c.l, "connect", old.Epoch, func(ctx context.Context, e wire.Deps) (o opened, err error) {
		_, o.t, o.info, o.lease, err = e.Open(ctx, c.node.peer(), fabric.Spoken(), c.l.w.hubs.info.Name, old)
		return o, err
	})
	if err != nil {
		return spoke.Link{}, err
	}
	c.node.ticket.Store(&o.t)
	s := &conn{l: c.l, node: c.node, life: c.life, ticket: o.t}
	return spoke.Link{Hub: s, Blobs: blobs{s}, Info: o.info, Ticket: o.t, Lease: o.lease}, nil
}

// session makes a call of the session. A process that has ended hears that all is lost: what it does
// with that reaches nobody.
func session[T any](ctx context.Context, c *conn, what string, args any, f func(ctx context.Context, s wire.Session) (T, error)) (T, error) {
	var none T
	if c.life.Err() != nil {
		return none, fabric.Fenced
	}
	v, err := call(ctx, c.l, what, args, func(ctx context.Context, e wire.Deps) (T, error) {
		s, err := e.Resume(ctx, c.node.peer(), c.l.w.hubs.info.Name, c.ticket)
		if err != nil {
			return none, err
		}
		return f(ctx, s)
	})
	if c.life.Err() != nil {
		return none, fabric.Fenced
	}
	return v, err
}

// Renew implements spoke.Hub.
func (c *conn) Renew(ctx context.Context, dropped fabric.Term, open []fabric.Ino) (rights.Lease, error) {
	return session(ctx, c, "renew", dropped, func(ctx context.Context, s wire.Session) (rights.Lease, error) {
		term := c.l.w.hubs.term()
		lease, err := s.Renew(ctx, dropped, open)
		if err == nil && lease.Term < term {
			c.l.w.fail("the leader of term %d answered a renewal that came in term %d", lease.Term, term)
		}
		return lease, err
	})
}

// Acquire implements spoke.Hub.
func (c *conn) Acquire(ctx context.Context, w []rights.Want) ([]rights.Grant, []namespace.Inode, error) {
	type answer struct {
		g []rights.Grant
		n []namespace.Inode
	}
	a, err := session(ctx, c, "acquire", w, func(ctx context.Context, s wire.Session) (a answer, err error) {
		a.g, a.n, err = s.Acquire(ctx, w)
		return a, err
	})
	return a.g, a.n, err
}

// Lookup implements spoke.Hub.
func (c *conn) Lookup(ctx context.Context, dir fabric.Ino, path []string, want int) ([]rights.Grant, []namespace.Found, error) {
	type answer struct {
		g []rights.Grant
		f []namespace.Found
	}
	a, err := session(ctx, c, "lookup", fmt.Sprint(dir, path), func(ctx context.Context, s wire.Session) (a answer, err error) {
		a.g, a.f, err = s.Lookup(ctx, dir, path, want)
		return a, err
	})
	return a.g, a.f, err
}

// List implements spoke.Hub.
func (c *conn) List(ctx context.Context, dir fabric.Ino, from fabric.Pos, n int) ([]rights.Grant, []namespace.Dirent, bool, error) {
	type answer struct {
		g   []rights.Grant
		d   []namespace.Dirent
		eof bool
	}
	a, err := session(ctx, c, "list", fmt.Sprint(dir, from), func(ctx context.Context, s wire.Session) (a answer, err error) {
		a.g, a.d, a.eof, err = s.List(ctx, dir, from, n)
		return a, err
	})
	return a.g, a.d, a.eof, err
}

// Peek implements spoke.Hub.
func (c *conn) Peek(ctx context.Context, inos []fabric.Ino) ([]namespace.Inode, error) {
	return session(ctx, c, "peek", inos, func(ctx context.Context, s wire.Session) ([]namespace.Inode, error) {
		return s.Peek(ctx, inos)
	})
}

// unnumbered names grants without their seqs, which those of one instant may get in any order.
func unnumbered(g []rights.Grant) (out []string) {
	for _, g := range g {
		out = append(out, fmt.Sprint(g.Ino, g.Right))
	}
	return out
}

// Release implements spoke.Hub.
func (c *conn) Release(ctx context.Context, g []rights.Grant) error {
	_, err := session(ctx, c, "release", unnumbered(g), func(ctx context.Context, s wire.Session) (struct{}, error) {
		return struct{}{}, s.Release(ctx, g)
	})
	return err
}

// Ack implements spoke.Hub.
func (c *conn) Ack(ctx context.Context, a []rights.Ack) error {
	_, err := session(ctx, c, "ack", fmt.Sprint(a[0].Ino, a[0].Kept, a[0].Open), func(ctx context.Context, s wire.Session) (struct{}, error) {
		return struct{}{}, s.Ack(ctx, a)
	})
	return err
}

// Apply implements spoke.Hub. The command is carried as bytes: the hub writes into it.
func (c *conn) Apply(ctx context.Context, cmd namespace.Command) ([]rights.Grant, namespace.Result, error) {
	type answer struct {
		g   []rights.Grant
		res []byte
	}
	p := namespace.AppendCommand(nil, &cmd)
	c.node.pass(c.life, step{beforeCommand, cmd.Ops})
	defer c.node.pass(c.life, step{afterReply, cmd.Ops})
	a, err := session(ctx, c, "apply", essence(p), func(ctx context.Context, s wire.Session) (a answer, err error) {
		cmd, err := namespace.DecodeCommand(p)
		if err != nil {
			return a, err
		}
		g, res, err := s.Apply(ctx, cmd)
		c.node.pass(c.life, step{commandApplied, cmd.Ops})
		return answer{g, namespace.AppendResult(nil, &res)}, err
	})
	if err != nil {
		return nil, namespace.Result{}, err
	}
	res, err := namespace.DecodeResult(a.res)
	return a.g, res, err
}

// Await implements spoke.Hub.
func (c *conn) Await(ctx context.Context, ino fabric.Ino, locks []fabric.Lock) error {
	_, err := session(ctx, c, "await", ino, func(ctx context.Context, s wire.Session) (struct{}, error) {
		return struct{}{}, s.Await(ctx, ino, locks)
	})
	return err
}

// Access implements spoke.Hub.
func (c *conn) Access(ctx context.Context, q namespace.AccessQuery) (namespace.AccessPage, error) {
	return session(ctx, c, "access", q, func(ctx context.Context, s wire.Session) (namespace.AccessPage, error) { return s.Access(ctx, q) })
}

// Survey implements spoke.Hub.
func (c *conn) Survey(ctx context.Context, q survey.Query) (survey.Page, error) {
	return session(ctx, c, "survey", q.Root, func(ctx context.Context, s wire.Session) (survey.Page, error) { return s.Survey(ctx, q) })
}

// FindStart implements spoke.Hub.
func (c *conn) FindStart(ctx context.Context, q startlist.Query) (startlist.Answer, error) {
	return session(ctx, c, "find start", q.Root, func(ctx context.Context, s wire.Session) (startlist.Answer, error) {
		return s.FindStart(ctx, q)
	})
}

// AddStart implements spoke.Hub.
func (c *conn) AddStart(ctx context.Context, l startlist.List) error {
	_, err := session(ctx, c, "add start", len(l.Steps), func(ctx context.Context, s wire.Session) (struct{}, error) {
		return struct{}{}, s.AddStart(ctx, l)
	})
	return err
}

// StatFS implements spoke.Hub.
func (c *conn) StatFS(ctx context.Context, dir fabric.Ino) (fabric.Usage, error) {
	return session(ctx, c, "statfs", dir, func(ctx context.Context, s wire.Session) (fabric.Usage, error) { return s.StatFS(ctx, dir) })
}

// Close implements spoke.Hub.
func (c *conn) Close(ctx context.Context) error {
	_, err := session(ctx, c, "close", 0, func(ctx context.Context, s wire.Session) (struct{}, error) {
		return struct{}{}, s.Close(ctx)
	})
	return err
}

// Events implements spoke.Hub.
func (c *conn) Events(ctx context.Context) iter.Seq2[rights.Message, error] {
	return func(yield func(rights.Message, error) bool) {
		if c.life.Err() != nil {
			yield(nil, fabric.Fenced)
			return
		}
		r := c.l.w.chance.of(c.l.name, "events")
		type source struct {
			wire.Session
			life context.Context
		}
		s, err := session(ctx, c, "events", 0, func(ctx context.Context, s wire.Session) (source, error) {
			return source{s, ctx.Value(lifeKey{}).(context.Context)}, nil
		})
		if err != nil {
			yield(nil, err)
			return
		}
		there, cancel := context.WithCancel(s.life)
		defer cancel()
		stream, ended := make(chan rights.Message, 1<<10), make(chan struct{})
		c.l.w.bg.Go(func() {
			defer close(ended)
			for m, err := range s.Events(there) {
				if err != nil {
					return
				}
				select {
				case stream <- m:
				case <-there.Done():
					return
				}
			}
		})
		broken := c.l.broken(there, r)
		for {
			select {
			case m := <-stream:
				// A message of the instant at which the session ended may be the last of it or not: it is lost.
				time.Sleep(between(r, 1, time.Microsecond))
				select {
				case <-ended:
					yield(nil, fabric.Unavailable)
					return
				default:
				}
				if r, ok := m.(*rights.Recall); ok {
					c.l.w.chance.happened(c.l.name, "recall", r.Ino, r.Kind, r.Term)
				}
				if !c.l.travel(ctx, r, false) || c.life.Err() != nil {
					yield(nil, fabric.Unavailable)
					return
				}
				if !yield(m, nil) {
					return
				}
			case <-ended:
				time.Sleep(between(r, 1, time.Microsecond))
				yield(nil, fabric.Unavailable)
				return
			case <-broken:
				yield(nil, fabric.Unavailable)
				return
			case <-ctx.Done():
				yield(nil, fabric.Canceled)
				return
			}
		}
	}
}

// blobs is the content of the namespace over a link. It implements transfer.Blobs.
type blobs struct{ c *conn }

// storageError is what wire makes of an error of a transfer.
func storageError(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case fabric.CodeOf(err) == fabric.Fenced:
		return fmt.Errorf("%w: %w", storage.ErrDenied, err)
	case fabric.CodeOf(err) == fabric.Unavailable || fabric.CodeOf(err) == fabric.Canceled:
		return fmt.Errorf("%w: %w", storage.ErrUnavailable, err)
	}
	return err
}

// copied takes blobs out of the memory of who yields them.
func copied(seq iter.Seq2[storage.Blob, error]) (out []storage.Blob, errs []error) {
	for b, err := range seq {
		b.Data = append([]byte(nil), b.Data...)
		out, errs = append(out, b), append(errs, err)
	}
	return out, errs
}

func (b blobs) carry(ctx context.Context, what string, args any, f func(ctx context.Context, s transfer.Blobs) iter.Seq2[storage.Blob, error]) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		type answer struct {
			list []storage.Blob
			errs []error
		}
		a, err := session(ctx, b.c, what, args, func(ctx context.Context, s wire.Session) (a answer, err error) {
			a.list, a.errs = copied(f(ctx, s.Blobs()))
			return a, nil
		})
		if err != nil {
			yield(storage.Blob{}, storageError(ctx, err))
			return
		}
		for i := range a.list {
			if !yield(a.list[i], a.errs[i]) {
				return
			}
		}
	}
}

// Fetch implements transfer.Blobs.
func (b blobs) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	faults, bases := b.c.l.w.deltas, how.Bases
	return b.carry(ctx, "fetch", refs, func(ctx context.Context, s transfer.Blobs) iter.Seq2[storage.Blob, error] {
		if len(bases) > 0 {
			return faults.fetch(ctx, s, how.Class, refs, bases)
		}
		return s.Fetch(ctx, transfer.Request{Class: how.Class}, refs)
	})
}

// FetchRange implements transfer.Blobs.
func (b blobs) FetchRange(ctx context.Context, how transfer.Request, root storage.Ref, off, n int64) iter.Seq2[storage.Blob, error] {
	return b.carry(ctx, "fetch range", fmt.Sprint(root, off), func(ctx context.Context, s transfer.Blobs) iter.Seq2[storage.Blob, error] {
		return s.FetchRange(ctx, transfer.Request{Class: how.Class}, root, off, n)
	})
}

// Put implements transfer.Blobs.
func (b blobs) Put(ctx context.Context, class storage.Class, list []storage.Blob, _ ...*[]byte) error {
	refs := make([]storage.Ref, len(list))
	for i := range list {
		refs[i] = list[i].Ref
		list[i].Data = append([]byte(nil), list[i].Data...) // it may arrive after we have gone
		b.c.l.upload(ctx, len(list[i].Data))
	}
	list = append([]storage.Blob(nil), list...)
	b.c.l.w.deltas.strikePut(list)
	b.c.node.pass(b.c.life, step{kind: beforePut})
	defer b.c.node.pass(b.c.life, step{kind: afterPut})
	_, err := session(ctx, b.c, "put", refs, func(ctx context.Context, s wire.Session) (struct{}, error) {
		return struct{}{}, s.Blobs().Put(ctx, class, list)
	})
	return storageError(ctx, err)
}

// Missing implements transfer.Blobs.
func (b blobs) Missing(ctx context.Context, refs, dst []storage.Ref) ([]storage.Ref, error) {
	refs = append([]storage.Ref(nil), refs...)
	missing, err := session(ctx, b.c, "missing", refs, func(ctx context.Context, s wire.Session) ([]storage.Ref, error) {
		return s.Blobs().Missing(ctx, refs, nil)
	})
	return append(dst, missing...), storageError(ctx, err)
}
