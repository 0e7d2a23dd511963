package remote

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/fabric/survey"
)

// Resolver answers questions about names and attributes, from the cache where rights allow it and from the hub otherwise. Its
// fields are the policy of one request.
type Resolver struct {
	// StaleOK, if not nil, says whether cached answers are allowed although the lease has lapsed.
	StaleOK interface {
		Stale() (age time.Duration, ok bool)
	}
	// ForRead is set for a read of content, which must not wait for observers because the kernel waits for it.
	ForRead bool
	// LeavesWriter lets LoadForRead leave W with another node. The answer then comes without a right, so no kernel may keep the bytes.
	LeavesWriter bool

	client    *Client
	unawaited bool // no client waits for the answer
	forStat   bool // acquired inodes are to have the attributes that their writer reports, rather than those of their content
}

// Resolver returns a resolver that never gives stale answers.
func (cl *Client) Resolver() Resolver { return Resolver{client: cl} }

// Strict returns r without permission to give stale answers.
func (r Resolver) Strict() Resolver {
	r.StaleOK = nil
	return r
}

// MayBeStale reports whether the request is to be answered from the lapsed cache now.
func (r Resolver) MayBeStale() bool {
	if r.StaleOK == nil {
		return false
	}
	_, ok := r.StaleOK.Stale()
	return ok
}

// Stat returns an inode's attributes.
func (r Resolver) Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	return r.Attr(ctx, ino, true)
}

// Attr is Stat. If exact is false, a directory's times, link count and size may predate a change of its names that is in flight.
func (r Resolver) Attr(ctx context.Context, ino fabric.Ino, exact bool) (fabric.Attr, error) {
	a, missing := r.client.Meta.Attr(ino, exact)
	if missing == 0 {
		return a, nil
	}
	r.forStat = true
	state, err := r.Acquire(ctx, rights.Want{Ino: ino, Right: missing})
	if err != nil {
		return fabric.Attr{}, err
	}
	return unlessHeld(state.Attr)
}

// unlessHeld returns attributes that came from the hub, or Held if they have only the inode's number.
func unlessHeld(a fabric.Attr) (fabric.Attr, error) {
	if a.Type == fabric.TypeNone {
		return fabric.Attr{}, &fabric.Error{Op: "stat", Ino: a.Ino, Code: fabric.Held}
	}
	return a, nil
}

// LoadInode returns the complete inode, including its content root or inline data and its xattrs.
func (r Resolver) LoadInode(ctx context.Context, ino fabric.Ino, wait bool) (namespace.Inode, error) {
	if state, ok := r.client.Meta.Inode(ino); ok {
		return state, nil
	}
	return r.acquireFull(ctx, rights.Want{Ino: ino, Right: rights.R, Wait: wait})
}

// LoadForRead fetches the inode for a read that has no valid read right.
//
// It must not block at the hub during a recall, or it deadlocks: the hub waits for our ack, the ack waits for the
// kernel to invalidate its pages, and the kernel waits for this read. If an invalidation is already running, we ask
// for a reply without a grant. If one starts while we wait, we return ok == false and the caller retries.
//
// It does wait for an ack that is on its way. A request that overtook the ack would get the old content without a grant,
// and nothing would make the kernel drop those pages.
func (r Resolver) LoadForRead(ctx context.Context, ino fabric.Ino) (st namespace.Inode, ok bool, err error) {
	r.ForRead = true
	urgent, err := r.client.Meta.AwaitAck(ctx, ino)
	if err != nil {
		return st, false, err
	}
	if urgent {
		st, err = r.acquireFull(ctx, rights.Want{Ino: ino, Right: rights.R, Wait: true, Urgent: true})
		return st, err == nil, err
	}
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		if r.client.Meta.AwaitInvalidation(asking, ino) == nil {
			cancel()
		}
	}()
	if r.LeavesWriter {
		if st, ok := r.loadBesideWriter(asking, ino); ok {
			return st, true, nil
		}
	}
	if st, err = r.LoadInode(asking, ino, true); err != nil && asking.Err() != nil && ctx.Err() == nil {
		return st, false, nil
	}
	return st, err == nil, err
}

// writerPatience is how long a read waits for a writer that keeps W to publish. Only a recall has a deadline at the hub.
const writerPatience = 30 * time.Second

// loadBesideWriter returns an inode with all writes that were made before the call. If it cannot, the caller must take R.
func (r Resolver) loadBesideWriter(ctx context.Context, ino fabric.Ino) (namespace.Inode, bool) {
	ctx, cancel := context.WithTimeout(ctx, writerPatience)
	defer cancel()
	state, err := r.Acquire(ctx, rights.Want{Ino: ino, Right: rights.R, Content: true})
	return state, err == nil && !state.Partial
}

// AcquireWrite asks for rights that include W, on behalf of a writer that is then given the minimum hold time.
func (cl *Client) AcquireWrite(ctx context.Context, w rights.Want) (namespace.Inode, error) {
	defer cl.Meta.WaitForWrite(w.Ino)()
	w.Wait = true
	return cl.Resolver().Acquire(ctx, w)
}

// acquireFull is Acquire for a caller that needs the complete inode.
func (r Resolver) acquireFull(ctx context.Context, want rights.Want) (namespace.Inode, error) {
	state, err := r.Acquire(ctx, want)
	if state.Partial { // only a stale answer can be partial
		return r.Strict().Acquire(ctx, want)
	}
	return state, err
}

// Acquire asks the hub for one right and returns the inode as clients see it, or Stale if it is gone.
func (r Resolver) Acquire(ctx context.Context, w rights.Want) (namespace.Inode, error) {
	states, err := r.AcquireAll(ctx, []rights.Want{w})
	if err != nil {
		return namespace.Inode{}, err
	}
	if states[0].Ino == 0 {
		return states[0], fabric.Stale
	}
	return states[0], nil
}

// AcquireAll asks for several rights. The inodes are in the order of wants, with Ino 0 for those that are gone. If it
// takes several calls and a later one fails, the earlier grants stay cached.
func (r Resolver) AcquireAll(ctx context.Context, wants []rights.Want) (all []namespace.Inode, err error) {
	if r.MayBeStale() {
		all = r.client.Meta.InodesAtLapse(wants)
	}
	for len(all) < len(wants) {
		some, err := r.acquireSome(ctx, wants[len(all):])
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

// acquireSome makes one call, which answers at least the first want.
func (r Resolver) acquireSome(ctx context.Context, wants []rights.Want) ([]namespace.Inode, error) {
	inos := make([]fabric.Ino, len(wants))
	for i, w := range wants {
		inos[i] = w.Ino
	}
	return call(ctx, r, func(ctx context.Context, ss *Session) (states []namespace.Inode, err error) {
		var grants []rights.Grant
		q, err := ask(ctx, ss, inos, func() (_ []*fabric.Attr, err error) {
			grants, states, err = ss.Hub.Acquire(ctx, wants)
			return nil, err
		})
		if err != nil {
			return nil, err
		}
		isWellFormed := len(states) > 0 && len(states) <= len(wants) && len(grants) == len(states)
		if !isWellFormed {
			return nil, &fabric.Error{Op: "acquire", Code: fabric.Internal}
		}
		q.StoreInodes(wants, grants, states, r.forStat)
		return states, nil
	})
}

// Usage asks the hub how much the namespace holds, within the quotas that apply to a directory.
func (cl *Client) Usage(ctx context.Context, dir fabric.Ino) (fabric.Usage, error) {
	return call(ctx, cl.Resolver(), func(ctx context.Context, ss *Session) (fabric.Usage, error) {
		return ss.Hub.StatFS(ctx, dir)
	})
}

// Access is Hub.Access, after the deferred ops on the inodes that it names.
func (cl *Client) Access(ctx context.Context, q namespace.AccessQuery) (namespace.AccessPage, error) {
	r := cl.Resolver()
	r.unawaited = len(q.Inos) == 0
	return call(ctx, r, func(ctx context.Context, ss *Session) (page namespace.AccessPage, err error) {
		if len(q.Inos) > 0 {
			if _, err := ss.BeginQuestion(ctx, q.Inos); err != nil {
				return page, err
			}
		}
		return ss.Hub.Access(ctx, q)
	})
}

// Survey is Hub.Survey.
func (cl *Client) Survey(ctx context.Context, q survey.Query) (survey.Page, error) {
	return call(ctx, Resolver{client: cl, unawaited: true}, func(ctx context.Context, ss *Session) (survey.Page, error) {
		return ss.Hub.Survey(ctx, q)
	})
}

// Peek is Hub.Peek.
func (cl *Client) Peek(ctx context.Context, inos []fabric.Ino) ([]namespace.Inode, error) {
	return call(ctx, Resolver{client: cl, unawaited: true}, func(ctx context.Context, ss *Session) ([]namespace.Inode, error) {
		return ss.Hub.Peek(ctx, inos)
	})
}

// FindStart is Hub.FindStart.
func (cl *Client) FindStart(ctx context.Context, q startlist.Query) (startlist.Answer, error) {
	return call(ctx, Resolver{client: cl, unawaited: true}, func(ctx context.Context, ss *Session) (startlist.Answer, error) {
		return ss.Hub.FindStart(ctx, q)
	})
}

// AddStart is Hub.AddStart, which may be repeated.
func (cl *Client) AddStart(ctx context.Context, l startlist.List) error {
	_, err := call(ctx, Resolver{client: cl, unawaited: true}, func(ctx context.Context, ss *Session) (any, error) {
		return nil, ss.Hub.AddStart(ctx, l)
	})
	return err
}

// Follow returns once the hub has the files at other nodes that a change follows.
func (r Resolver) Follow(ctx context.Context, change *namespace.Nearby) error {
	_, err := call(ctx, r, func(ctx context.Context, ss *Session) ([]namespace.OpResult, error) {
		return r.client.SendIn(ctx, ss, change)
	})
	return err
}

// call makes a hub call that changes nothing, and retries while the hub is unavailable.
func call[T any](ctx context.Context, r Resolver, f func(ctx context.Context, ss *Session) (T, error)) (T, error) {
	if !r.unawaited {
		defer r.client.Waits.Begin("the hub to answer, or another site to give up a file").End()
	}
	var zero T
	var pause time.Duration
	for {
		ss, err := r.client.await(func() (*meta.Session, error) { return r.client.Meta.ReadySession(ctx, r.ForRead) })
		if err != nil {
			return zero, err
		}
		v, err := f(ctx, ss)
		code := fabric.CodeOf(err)
		if code == fabric.Canceled {
			return zero, env.ContextError(ctx)
		}
		if code != fabric.Unavailable && code != fabric.Fenced && code != fabric.Unknown {
			return v, err
		}
		if !env.Backoff(ctx, &pause) {
			return zero, env.ContextError(ctx)
		}
	}
}

// ask puts a question about some inodes to the hub, and hides that the hub lacks some deferred ops. send returns the attributes of
// other inodes in its reply, and may be called twice.
func ask(ctx context.Context, ss *Session, inos []fabric.Ino, send func() ([]*fabric.Attr, error)) (*meta.Question, error) {
	q, err := ss.BeginQuestion(ctx, inos)
	if err != nil {
		return nil, err
	}
	reply, err := send()
	if err != nil {
		return nil, err
	}
	askAgain, err := q.CatchUp(ctx, reply)
	if askAgain && err == nil {
		_, err = send()
	}
	return q, err
}
