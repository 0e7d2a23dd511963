package nfs4

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

var errNoBackChannel = errors.New("nfs: the client has no connection for callbacks")

const (
	authGSS = 6
	// maxCallbackFlavours is how many kinds of credentials a client may offer for callbacks.
	maxCallbackFlavours = 16
)

// decodeCallbackTarget decodes a program and its credentials. It returns nil if the server can use none of them.
func decodeCallbackTarget(d *xdr.Decoder) (target *rpc.CallbackTarget) {
	program := d.Uint32()
	for range d.Count(maxCallbackFlavours) {
		flavour := d.Uint32()
		body := d.Buf
		switch flavour {
		case rpc.AuthNone:
		case rpc.AuthSys:
			d.Uint32() // a stamp
			d.Opaque(rpc.MaxMachineName)
			d.Take(8) // the user and the group
			d.Take(4 * d.Count(rpc.MaxSysGroups))
		case authGSS:
			d.Uint32()
			d.Opaque(xdr.MaxNetobj)
			d.Opaque(xdr.MaxNetobj)
			continue
		default:
			d.Fail()
		}
		if target == nil && !d.Bad {
			target = &rpc.CallbackTarget{Program: program, Flavour: flavour, Cred: slices.Clone(body[:len(body)-len(d.Buf)])}
		}
	}
	return target
}

// backChannel calls a client over a connection that the client has opened, one call at a time.
type backChannel struct {
	session *state4.Session
	minor   uint32
	target  atomic.Pointer[rpc.CallbackTarget]
	conn    atomic.Pointer[rpc.Conn]
	missed  bool // the last callback found no connection; clientState.mu guards it

	turn     chan struct{} // semaphore; capacity 1
	sequence uint32        // of the last call that the client has accepted; it belongs to whoever has the turn
}

func newBackChannel(session *state4.Session, minor uint32, target *rpc.CallbackTarget) *backChannel {
	b := &backChannel{session: session, minor: minor, turn: make(chan struct{}, 1)}
	b.target.Store(target)
	return b
}

// broken reports whether the client must bind another connection.
func (b *backChannel) broken() bool {
	c := b.conn.Load()
	return c != nil && c.Ctx.Err() != nil
}

// shouldAskLocked reports whether a reply should ask the client for another connection. Linux then sends nothing until all its
// requests have ended, and one of them may be waiting for a dead node's lease. So a client with other requests is asked only
// when a callback needs the connection.
func (b *backChannel) shouldAskLocked(otherRequests bool) bool {
	return b.broken() && (b.missed || !otherRequests)
}

// backChannelLocked returns a working back channel of a client, or nil.
func (cs *clientState) backChannelLocked(c *state4.Client) *backChannel {
	for _, s := range c.Sessions() {
		b := cs.backs[s]
		if s.Back.Slots > 0 && s.Back.Operations >= 2 && b.target.Load() != nil && b.conn.Load() != nil && !b.broken() {
			return b
		}
	}
	return nil
}

// CallBack has a client run one encoded operation.
func (cs *clientState) callBack(ctx context.Context, c *state4.Client, op []byte) error {
	cs.lock()
	b := cs.backChannelLocked(c)
	for _, s := range c.Sessions() {
		cs.backs[s].missed = b == nil
	}
	cs.unlock()
	if b == nil {
		return errNoBackChannel
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.CallbackTime)
	defer cancel()
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	err := b.call(ctx, op)
	if tookForRepeat(err) {
		err = b.call(ctx, op)
	}
	return err
}

// tookForRepeat reports whether the client had seen a call's sequence number, in one whose reply did not arrive.
func tookForRepeat(err error) bool {
	return err == status(v4.NFS4ERR_RETRY_UNCACHED_REP) || err == status(v4.NFS4ERR_SEQ_FALSE_RETRY)
}

// call needs the turn.
func (b *backChannel) call(ctx context.Context, op []byte) error {
	target := b.target.Load()
	if target == nil {
		return errNoBackChannel
	}
	var args xdr.Encoder
	args.Text("")             // the tag
	args.Words(b.minor, 0, 2) // an ID of version 4.0, and the number of operations
	args.Uint32(uint32(v4.OP_CB_SEQUENCE))
	args.Fixed(b.session.ID[:])
	args.Words(b.sequence+1, 0, 0, 0, 0) // slot 0 of 0, no reply to keep, and no calls to refer to
	args.Fixed(op)
	results, err := b.conn.Load().CallBack(ctx, target, args.Buf)
	if err != nil {
		return err
	}
	if result := status(results.Uint32()); result != 0 {
		err = result
	}
	results.Opaque(v4.NFS4_OPAQUE_LIMIT) // the tag
	results.Take(8)                      // the number of results, and the first operation
	accepted := results.Uint32() == 0
	if results.Bad {
		return rpc.ErrBadReply
	}
	if accepted || tookForRepeat(err) {
		b.sequence++
	}
	return err
}
