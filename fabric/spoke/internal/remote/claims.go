package remote

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
)

// clientClaims are a session's claims of NFS clients. See docs/internals/nfs-site.md.
type clientClaims struct {
	byNumber sync.Map // uint32 to *clientClaim

	// The hub has refused a claim at refused, because of an arrival at the time outbid. A client that arrives afterwards
	// gets a later time, so that a fast clock at another node cannot keep it there.
	mu      sync.Mutex // guards both
	refused time.Time
	outbid  fabric.Time
}

// ClientMoved ends the claim of a client that has gone on to another node.
func (ss *Session) ClientMoved(number uint32) {
	if c, ok := ss.claims.byNumber.Load(number); ok {
		c.(*clientClaim).lose()
	}
}

// clientClaim implements fabric.ClientClaim.
type clientClaim struct {
	client *Client
	ss     *Session
	op     namespace.ClaimClient
	first  namespace.OpResult
	valid  context.Context
	lose   context.CancelFunc
}

// ClaimClient is spoke.Spoke.ClaimClient.
func (cl *Client) ClaimClient(ctx context.Context, client fabric.SiteClient) (fabric.ClientClaim, error) {
	ss, err := cl.await(func() (*meta.Session, error) { return cl.Meta.AwaitConnected(ctx) })
	if err != nil {
		return nil, err
	}
	c := &clientClaim{client: cl, ss: ss}
	c.op = namespace.ClaimClient{Name: client.Name, Mount: client.Mount, MountUnknown: client.MountUnknown, Grace: client.Grace}
	c.op.Arrived = cl.Meta.Stamp() - fabric.Time(time.Since(client.Arrived))
	claims := &ss.claims
	claims.mu.Lock()
	if client.Arrived.After(claims.refused) {
		c.op.Arrived = max(c.op.Arrived, claims.outbid+1)
	}
	claims.mu.Unlock()
	if c.first, err = c.send(cl.Ctx, &c.op); err != nil {
		return nil, err
	}
	switch c.first.Code {
	case fabric.OK, fabric.Locked:
		c.valid, c.lose = context.WithCancel(ss.Ctx)
		claims.byNumber.Store(c.Number(), c)
		return c, nil
	case fabric.Precondition:
		claims.mu.Lock()
		defer claims.mu.Unlock()
		if other := fabric.Time(c.first.Number); other > claims.outbid {
			claims.refused = time.Now()
			claims.outbid = other
		}
	}
	return nil, c.first.Code
}

// send sends an op in the claim's session, and never in a later one.
func (c *clientClaim) send(ctx context.Context, op namespace.Op) (namespace.OpResult, error) {
	res, err := c.client.SendIn(ctx, c.ss, op)
	if err != nil {
		return namespace.OpResult{}, err
	}
	return res[0], nil
}

// Number implements fabric.ClientClaim.
func (c *clientClaim) Number() uint32 { return uint32(c.first.Number) }

// Lost implements fabric.ClientClaim.
func (c *clientClaim) Lost() <-chan struct{} { return c.valid.Done() }

// AwaitFence implements fabric.ClientClaim. Each attempt makes the hub tell the former nodes, or expire them if they are silent.
func (c *clientClaim) AwaitFence(ctx context.Context) (err error) {
	defer c.client.Waits.Begin("another node of the site to give up an NFS client").End()
	res := c.first
	for pause := time.Duration(0); res.Code == fabric.Locked; {
		if !env.Backoff(ctx, &pause) {
			return env.ContextError(ctx)
		}
		if res, err = c.send(ctx, &c.op); err != nil {
			return err
		}
	}
	return env.CodeError(res.Code)
}

// DropKeptLocks implements fabric.ClientClaim.
func (c *clientClaim) DropKeptLocks(ctx context.Context) error {
	return c.release(ctx, namespace.KeptLocks)
}

// DropKeptFiles implements fabric.ClientClaim.
func (c *clientClaim) DropKeptFiles(ctx context.Context) error {
	return c.release(ctx, namespace.KeptOrphans)
}

// Release implements fabric.ClientClaim.
func (c *clientClaim) Release(ctx context.Context, keep bool) error {
	c.lose()
	c.ss.claims.byNumber.Delete(c.Number())
	if keep {
		return c.release(ctx, namespace.ClaimOnly)
	}
	return c.release(ctx, namespace.WholeClient)
}

func (c *clientClaim) release(ctx context.Context, what namespace.ClientPart) error {
	nothingKept := what < namespace.ClaimOnly && !c.first.Held
	if nothingKept || c.ss.Ctx.Err() != nil { // the end of a session releases its claims
		return nil
	}
	res, err := c.send(ctx, &namespace.ReleaseClient{Number: c.Number(), What: what})
	return cmp.Or(err, env.CodeError(res.Code))
}
