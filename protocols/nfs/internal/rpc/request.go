package rpc

import (
	"context"
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/internal/stall"
	"github.com/spokefs/spokefs/protocols/internal/splice"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// Request is one call and its reply.
type Request struct {
	Mem     *Memory
	Conn    *Conn        // nil over UDP
	Call    *CallContext // likewise
	From    netip.Addr
	XID     uint32
	Version uint32
	Proc    uint32
	Size    int // of the record
	record  []byte
	Args    []byte
	Who     fabric.Cred // what the client claims
	In      xdr.Decoder
	Out     xdr.Encoder // a record mark, the header and the results

	Silent bool // it gets no reply

	Data    *Block       // holds Payload
	Payload []byte       // goes after Out, padded
	Spliced *splice.Data // takes the place of Payload
	// Postpone is set by the caller of ReadData. It rewrites Out to tell the client to try again.
	Postpone func(*Request)
}

// MarkSize is the size of a record mark, bytes.
const MarkSize = 4

// DropData frees the data of a READ's reply, if there is any.
func (r *Request) DropData() {
	r.Mem.Free(r.Data)
	r.Spliced.Close()
	r.Data, r.Payload, r.Spliced = nil, nil, nil
}

// DataLen returns the length of a READ's data.
func (r *Request) DataLen() int { return len(r.Payload) + r.Spliced.Len() }

// mark fills in the record mark: the reply is one last fragment.
func (r *Request) mark() {
	n := len(r.Out.Buf) - MarkSize + r.DataLen() + xdr.Pad(r.DataLen())
	binary.BigEndian.PutUint32(r.Out.Buf, uint32(n)|lastFragment)
}

// WithoutDeadline returns the context for work that must not end in JUKEBOX. To a client that status
// means that nothing was done: it calls again with a new XID, and the change would happen twice.
func (r *Request) WithoutDeadline(ctx context.Context) context.Context {
	r.Call.MayWait()
	switch {
	case r.Conn == nil:
		return ctx
	case r.Version == 4: // the reply waits in its slot for the client's next connection
		return caller.WithWaiting(r.Conn.Serving, r.Call.waiting)
	}
	return caller.WithWaiting(r.Conn.Ctx, r.Call.waiting)
}

// maxAdvancing is how long a call waits even if its work advances. With Linux's defaults, a soft mount fails a call after 180 s.
const maxAdvancing = 150 * time.Second

// WhileAdvancing returns the context for work that reports its progress to package stall. In place of the call's deadline, it ends
// when that work stands still. Linux sleeps for 5 s after JUKEBOX, however soon the work ends.
func (r *Request) WhileAdvancing(ctx context.Context) (_ context.Context, end func()) {
	if r.Conn == nil {
		return ctx, func() {}
	}
	r.Call.MayWait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxAdvancing)
	stop := context.AfterFunc(r.Conn.Ctx, cancel)
	ctx, watchdog := stall.Watch(ctx, r.Conn.s.cfg.Stuck)
	return ctx, func() {
		watchdog.Close()
		stop()
		cancel()
	}
}

// ReadData reads the data of a READ's reply into the request, and returns its length.
func (r *Request) ReadData(ctx context.Context, f fabric.File, off int64, count int) (n int, err error) {
	if r.Conn != nil && r.Conn.socket != nil {
		if r.Spliced = splice.Read(f, off, count); r.Spliced != nil {
			return r.Spliced.Len(), nil
		}
	}
	if r.Data, err = r.Mem.Get(ctx, count); err != nil {
		return 0, err
	}
	if r.Conn != nil && r.Conn.hoarding() {
		return 0, fabric.Unavailable
	}
	if n, err = f.ReadAt(ctx, r.Data.Buf, off); n > 0 {
		r.Payload = r.Data.Buf[:n]
	}
	return n, err
}

// DropIfAbandoned is for a change that has failed. If the reason may be that its client seemed gone, it closes the connection
// and reports true. A client that is still there then retransmits the call, and the hub recognizes the parts that have
// already taken effect. After JUKEBOX the client would send a new call instead.
func (r *Request) DropIfAbandoned() bool {
	if r.Call == nil || !r.Call.abandoned.Load() {
		return false
	}
	r.Conn.Net.Close()
	return true
}
