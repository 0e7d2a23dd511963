package rpc

import (
	"context"

	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// The numbers of the programs that make up an NFS server.
const (
	ProgramPortmap = 100000
	ProgramNFS     = 100003
	ProgramMount   = 100005
	ProgramNLM     = 100021
	ProgramNSM     = 100024
)

// Program is a range of versions and what answers them. It decodes r.In, appends to r.Out and
// returns the state of an accepted call; what it appended is dropped unless that is success.
type Program struct {
	Low, High uint32
	Call      func(ctx context.Context, r *Request) uint32
	// Guarded, if set, reports whether a procedure is open only to a connection whose IDs are believed.
	Guarded func(procedure uint32) bool
}

// Programs has the programs of one port, by number.
type Programs map[uint32]Program

// Answer is an Answerer. It decodes a call and makes the reply; ok is false if the call gets no reply.
func (all Programs) Answer(ctx context.Context, r *Request, record []byte) (ok bool) {
	buf := append(r.Out.Buf[:0], xdr.Zeros[:MarkSize]...)
	c, err := ParseCall(record)
	if err != nil {
		r.Out.Buf, ok = AppendRefused(buf, c.XID, err)
		return ok
	}
	p, ok := all[c.Program]
	switch {
	case !ok:
		r.Out.Buf = AppendAccepted(buf, c.XID, AcceptProgUnavail)
		return true
	case c.Version < p.Low || c.Version > p.High:
		r.Out.Buf = AppendMismatch(buf, c.XID, p.Low, p.High)
		return true
	case p.Guarded != nil && p.Guarded(c.Procedure) && r.Conn != nil && !r.Conn.believes(&c.cred):
		r.Out.Buf, ok = AppendRefused(buf, c.XID, errTooWeak)
		return ok
	}
	r.XID, r.Proc, r.Args, r.Who, r.In.Buf = c.XID, c.Procedure, c.Args, c.cred, c.Args
	r.Version = c.Version
	r.Size = len(record)
	r.record = record
	r.Out.Buf = AppendAccepted(buf, c.XID, AcceptSuccess)
	if state := p.Call(ctx, r); state != AcceptSuccess {
		r.DropData()
		r.Out.Buf = AppendAccepted(r.Out.Buf[:MarkSize], c.XID, state)
	}
	return true
}
