package nfs

import (
	"context"
	"encoding/binary"
	"net/netip"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/splice"
)

// program is a range of versions and what answers them. It decodes r.in, appends to r.out and
// returns the state of an accepted call; what it appended is dropped unless that is success.
type program struct {
	low, high uint32
	call      func(ctx context.Context, r *request) uint32
}

type programs map[uint32]program

// request is one call and its reply.
type request struct {
	s             *Server
	conn          *conn        // nil over UDP
	call          *callContext // likewise
	from          netip.Addr
	xid           uint32
	version       uint32
	proc          uint32
	size          int // of the record
	args          []byte
	who           fabric.Cred // what the client claims
	groups        []uint32    // of the objects that it names, for a caller with too many
	nonIdempotent bool        // a retransmission must not take effect again
	in            dec
	out           enc // a record mark, the header and the results

	silent bool // it gets no reply

	portal  fabric.Portal // of the last handle that was resolved, if any
	ino     fabric.Ino    // likewise
	written int           // bytes, by a WRITE
	err     error         // why the call failed

	data     *block       // holds payload
	payload  []byte       // goes after out, padded
	spliced  *splice.Data // takes the place of payload
	statusAt [2]int       // version 4: where out has the status of the compound, and that of its last operation
}

// markSize is the size of a record mark, bytes.
const markSize = 4

// run decodes a call and makes the reply; ok is false if the call gets no reply.
func (r *request) run(ctx context.Context, record []byte, all programs) (ok bool) {
	buf := append(r.out.p[:0], zeros[:markSize]...)
	c, err := parseCall(record)
	if err != nil {
		r.out.p, ok = appendRefused(buf, c.xid, err)
		return ok
	}
	p, ok := all[c.program]
	switch {
	case !ok:
		r.out.p = appendAccepted(buf, c.xid, acceptProgUnavail)
		return true
	case c.version < p.low || c.version > p.high:
		r.out.p = appendMismatch(buf, c.xid, p.low, p.high)
		return true
	}
	r.xid, r.proc, r.args, r.who, r.in.p = c.xid, c.procedure, c.args, c.cred, c.args
	r.version = c.version
	r.size = len(record)
	r.out.p = appendAccepted(buf, c.xid, acceptSuccess)
	if state := p.call(ctx, r); state != acceptSuccess {
		r.dropData()
		r.out.p = appendAccepted(r.out.p[:markSize], c.xid, state)
	}
	return true
}

// dropData frees the data of a READ's reply, if there is any.
func (r *request) dropData() {
	r.s.mem.free(r.data)
	r.spliced.Close()
	r.data, r.payload, r.spliced = nil, nil, nil
}

// dataLen returns the length of a READ's data.
func (r *request) dataLen() int { return len(r.payload) + r.spliced.Len() }

// mark fills in the record mark: the reply is one last fragment.
func (r *request) mark() {
	n := len(r.out.p) - markSize + r.dataLen() + pad(r.dataLen())
	binary.BigEndian.PutUint32(r.out.p, uint32(n)|lastFragment)
}
