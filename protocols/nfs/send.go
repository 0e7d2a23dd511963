package nfs

import (
	"net"
	"time"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"
)

// A client that has stopped reading leaves its READ replies queued, and their data counts against the memory of all
// clients. So while other calls wait for memory, such a connection gives that data up and answers JUKEBOX instead.

// frozenAfter is how long a client may leave one reply untaken before its connection counts as frozen.
const frozenAfter = 500 * time.Millisecond

// hoarding reports whether the connection is frozen while other calls wait for memory.
func (c *conn) hoarding() bool {
	since := c.writingSince.Load()
	return since != nil && c.s.mem.contended() && time.Since(*since) >= frozenAfter
}

// lockWriter waits for the connection's turn to write r's reply.
func (c *conn) lockWriter(r *request) {
	select {
	case c.writer <- struct{}{}:
		return
	default:
	}
	r.call.mayWait()
	for r.data != nil {
		select {
		case c.writer <- struct{}{}:
			return
		case <-time.After(frozenAfter / 5):
		}
		if c.hoarding() {
			r.postponeRead()
		}
	}
	c.writer <- struct{}{}
}

// postponeRead replaces the reply to a READ by one that tells the client to try again.
func (r *request) postponeRead() {
	const later = uint32(nfsv3.NFS3ERR_JUKEBOX)
	r.dropData()
	if r.version == 4 {
		r.out.p = r.out.p[:r.statusAt[1]]
		r.out.u32(later)
		r.out.set(r.statusAt[0], later)
		return
	}
	r.out.p = appendAccepted(r.out.p[:markSize], r.xid, acceptSuccess)
	r.out.u32(later)
	r.out.post(nil, 0)
}

// send writes r's reply.
func (c *conn) send(r *request) error {
	c.lockWriter(r)
	defer func() { <-c.writer }()
	c.s.mem.uncount(r.data) // or enough frozen connections would use up the budget with one reply each
	now := time.Now()
	c.writingSince.Store(&now)
	defer c.writingSince.Store(nil)
	if limit := c.s.cfg.RecordTime; c.writeBy.Sub(now) < limit { // not for each reply, since moving a timer wakes a thread
		c.writeBy = now.Add(limit + limit/64)
		c.net.SetWriteDeadline(c.writeBy)
	}
	r.mark()
	if r.spliced != nil {
		return r.spliced.Send(c.socket, r.out.p, zeros[:pad(r.dataLen())])
	}
	if r.payload == nil {
		_, err := c.net.Write(r.out.p)
		return err
	}
	// One system call: the header, the bytes as they were read, and the padding.
	bufs := net.Buffers{r.out.p, r.payload, zeros[:pad(len(r.payload))]}
	_, err := bufs.WriteTo(c.net)
	return err
}
