package wire

import (
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
)

// lane is a connection for content.
type lane struct {
	conn   *grpc.ClientConn
	chunks pb.ChunksClient
	busy   atomic.Int64 // transfers in progress
	bulk   atomic.Int64 // those of them that are prefetches or large uploads
}

// takeLane picks the least busy lane of a hub node for a transfer, which must release it. Bytes in a connection's
// buffers cannot be overtaken, so bulk transfers stay off the first lane, and the others stay off lanes with bulk.
func (c *Client) takeLane(n *hubNode, bulk bool) (l *lane, release func()) {
	up, down := c.linkConns()
	lanes := n.lanes[:min(max(c.cfg.ContentConns, 1+max(up, down)), len(n.lanes))]
	usual := c.cfg.ContentConns
	if bulk && len(lanes) > 1 {
		lanes, usual = lanes[1:], usual-1
	}
	l = lanes[0]
	for i, other := range lanes {
		if i >= usual && other.conn.GetState() != connectivity.Ready {
			other.conn.Connect() // a transfer should not wait for the handshakes
		} else if other.busy.Load() < l.busy.Load() && (bulk || other.bulk.Load() == 0) {
			l = other
		}
	}
	count := func(change int64) {
		if l.busy.Add(change); bulk {
			l.bulk.Add(change)
		}
	}
	count(1)
	return l, sync.OnceFunc(func() { count(-1) })
}

// OpenLanes begins to connect the usual connections for content, so that the first transfers need not wait for their
// handshakes.
func (s *Conn) OpenLanes() {
	for _, l := range s.c.leaderOf(s.ns).node.lanes[:s.c.cfg.ContentConns] {
		l.conn.Connect()
	}
}

func isAhead(c storage.Class) bool { return c == storage.ReadAhead || c == storage.Prefetch }
