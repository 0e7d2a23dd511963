package rpc

import (
	"context"
	"encoding/binary"
	"net"
	"slices"

	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// CallbackTarget is how a client wants to be called.
type CallbackTarget struct {
	Program, Flavour uint32
	Cred             []byte
}

// CallBack sends the CB_COMPOUND of NFS 4 over a connection that the client has opened, and returns its results.
func (c *Conn) CallBack(ctx context.Context, target *CallbackTarget, args []byte) (*xdr.Decoder, error) {
	const rpcVersion, version, procedure = 2, 1, 1
	xid := c.lastCallback.Add(1)
	reply := make(chan []byte, 1)
	c.callbacks.Store(xid, reply)
	defer c.callbacks.Delete(xid)
	r := &Request{Mem: c.s.mem}
	r.Out.Reserve() // the record mark
	r.Out.Words(xid, 0, rpcVersion, target.Program, version, procedure, target.Flavour)
	r.Out.Opaque(target.Cred)
	r.Out.Words(AuthNone, 0)
	r.Out.Fixed(args)
	go func() { // a client that does not read must not keep the caller beyond ctx
		if c.send(r) != nil {
			c.Net.Close()
		}
	}()
	select {
	case record := <-reply:
		return parseReply(record, xid)
	case <-c.Ctx.Done():
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// replyXID returns the XID of a record that is a reply.
func replyXID(record []byte) (xid uint32, ok bool) {
	if len(record) < 8 || binary.BigEndian.Uint32(record[4:]) != 1 {
		return 0, false
	}
	return binary.BigEndian.Uint32(record), true
}

// deliverReply reports whether a record is the reply to a callback. It passes it on if its caller still waits, or may be
// another node.
func (c *Conn) deliverReply(record []byte) bool {
	relay := c.calledBack.Load()
	xid, ok := replyXID(record)
	if !ok || c.lastCallback.Load() == 0 && relay == nil {
		return false
	}
	if reply, ok := c.callbacks.LoadAndDelete(xid); ok {
		reply.(chan []byte) <- slices.Clone(record[:min(len(record), SmallBlock)])
	} else if relay != nil {
		relay.write(record)
	}
	return true
}
