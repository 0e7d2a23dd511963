package nfs

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
)

var errNoBackChannel = errors.New("nfs: the client has no connection for callbacks")

const (
	authGSS = 6
	// maxCallbackFlavours is how many kinds of credentials a client may offer for callbacks.
	maxCallbackFlavours = 16
)

// callbackTarget is how a client wants to be called.
type callbackTarget struct {
	program, flavour uint32
	cred             []byte
}

// callbackTarget decodes a program and its credentials. It returns nil if the server can use none of them.
func (d *dec) callbackTarget() (target *callbackTarget) {
	program := d.u32()
	for range d.count(maxCallbackFlavours) {
		flavour := d.u32()
		body := d.p
		switch flavour {
		case authNone:
		case authSys:
			d.u32() // a stamp
			d.opaque(maxMachineName)
			d.take(8) // the user and the group
			d.take(4 * d.count(maxSysGroups))
		case authGSS:
			d.u32()
			d.opaque(maxNetobj)
			d.opaque(maxNetobj)
			continue
		default:
			d.fail()
		}
		if target == nil && !d.bad {
			target = &callbackTarget{program, flavour, slices.Clone(body[:len(body)-len(d.p)])}
		}
	}
	return target
}

// backChannel calls a client over a connection that the client has opened, one call at a time.
type backChannel struct {
	session *state4.Session
	minor   uint32
	target  atomic.Pointer[callbackTarget]
	conn    atomic.Pointer[conn]

	turn     chan struct{} // semaphore; capacity 1
	sequence uint32        // of the last call that the client has accepted; it belongs to whoever has the turn
}

func newBackChannel(session *state4.Session, minor uint32, target *callbackTarget) *backChannel {
	b := &backChannel{session: session, minor: minor, turn: make(chan struct{}, 1)}
	b.target.Store(target)
	return b
}

// broken reports whether the client must bind another connection.
func (b *backChannel) broken() bool {
	c := b.conn.Load()
	return c != nil && c.ctx.Err() != nil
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

// callBack has a client run one encoded operation.
func (cs *clientState) callBack(ctx context.Context, c *state4.Client, op []byte) error {
	cs.lock()
	b := cs.backChannelLocked(c)
	cs.unlock()
	if b == nil {
		return errNoBackChannel
	}
	ctx, cancel := context.WithTimeout(ctx, callbackTime)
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
	var args enc
	args.name("")             // the tag
	args.words(b.minor, 0, 2) // an ID of version 4.0, and the number of operations
	args.u32(uint32(v4.OP_CB_SEQUENCE))
	args.fixed(b.session.ID[:])
	args.words(b.sequence+1, 0, 0, 0, 0) // slot 0 of 0, no reply to keep, and no calls to refer to
	args.fixed(op)
	results, err := b.conn.Load().callBack(ctx, target, args.p)
	if err != nil {
		return err
	}
	if result := status(results.u32()); result != 0 {
		err = result
	}
	results.opaque(v4.NFS4_OPAQUE_LIMIT) // the tag
	results.take(8)                      // the number of results, and the first operation
	accepted := results.u32() == 0
	if results.bad {
		return errBadReply
	}
	if accepted || tookForRepeat(err) {
		b.sequence++
	}
	return err
}

// callBack sends a CB_COMPOUND, and returns its results.
func (c *conn) callBack(ctx context.Context, target *callbackTarget, args []byte) (*dec, error) {
	const rpcVersion, version, procedure = 2, 1, 1
	xid := c.lastCallback.Add(1)
	reply := make(chan []byte, 1)
	c.callbacks.Store(xid, reply)
	defer c.callbacks.Delete(xid)
	r := &request{s: c.s}
	r.out.reserve() // the record mark
	r.out.words(xid, 0, rpcVersion, target.program, version, procedure, target.flavour)
	r.out.opaque(target.cred)
	r.out.words(authNone, 0)
	r.out.fixed(args)
	go func() { // a client that does not read must not keep the caller beyond ctx
		if c.send(r) != nil {
			c.net.Close()
		}
	}()
	select {
	case record := <-reply:
		return parseReply(record, xid)
	case <-c.ctx.Done():
		return nil, errNoBackChannel
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// deliverReply reports whether a record is the reply to a callback, and passes it on if its caller still waits.
func (c *conn) deliverReply(record []byte) bool {
	if c.lastCallback.Load() == 0 || len(record) < 8 || binary.BigEndian.Uint32(record[4:]) != 1 {
		return false
	}
	if reply, ok := c.callbacks.LoadAndDelete(binary.BigEndian.Uint32(record)); ok {
		reply.(chan []byte) <- slices.Clone(record[:min(len(record), smallBlock)])
	}
	return true
}
