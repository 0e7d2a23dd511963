package wire

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/connectivity"

	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
)

func awaitReady(ctx context.Context, conn *bulkConn, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return conn.await(ctx)
}

// lane is a connection for content, and its load.
type lane struct {
	conn   *bulkConn
	chunks pb.ChunksClient
	busy   atomic.Int64 // transfers in progress
	bulk   atomic.Int64 // bytes of those that are prefetches or large uploads
}

// spareIdle is after how long an unused connection beyond Config.ContentConns is closed.
const spareIdle = time.Minute

// lanesOf returns the first lanes of a hub node. It creates them when they are first wanted, so that a high limit costs
// nothing on a slow link.
func (c *Client) lanesOf(n *hubNode, want int) []*lane {
	n.mu.Lock()
	defer n.mu.Unlock()
	for len(n.lanes) < want {
		var idle time.Duration
		if len(n.lanes) >= c.cfg.ContentConns {
			idle = spareIdle
		}
		conn := c.newBulkConn(n, idle)
		if n.closed {
			conn.Close()
		}
		n.lanes = append(n.lanes, &lane{conn: conn, chunks: pb.NewChunksClient(conn)})
	}
	return n.lanes[:want]
}

// resetBackoff lets all connections to a node be tried again at once.
func (n *hubNode) resetBackoff() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, cc := range n.conns {
		cc.ResetConnectBackoff()
	}
	for _, l := range n.lanes {
		l.conn.ResetConnectBackoff()
	}
}

// takeLane picks the least busy lane of a hub node for a transfer, which must release it. bulk is the size of a bulk
// transfer, and 0 for any other. Bytes in a connection's buffers cannot be overtaken, so bulk transfers stay off the first
// lane, and the others stay off lanes with bulk.
func (c *Client) takeLane(n *hubNode, bulk int64) (l *lane, release func()) {
	up, down := c.linkConns()
	lanes := c.lanesOf(n, min(max(c.cfg.ContentConns, 1+max(up, down)), c.cfg.MaxContentConns))
	var open, opening []*lane
	for i, l := range lanes {
		switch {
		case i < c.cfg.ContentConns || l.conn.GetState() == connectivity.Ready:
			open = append(open, l)
		case l.conn.GetState() != connectivity.TransientFailure:
			l.conn.Connect()
			opening = append(opening, l)
		}
	}
	if bulk == 0 {
		return leastBusy(open).take(0)
	}
	if len(open) > 1 {
		open = open[1:]
	}
	// A transfer stays on its lane, so a few round trips of handshakes can be quicker than a queue of windows.
	if len(opening) > 0 {
		if l := leastLoaded(opening); l.bulk.Load()+handshakeTrips*int64(c.cfg.SocketWindow) < leastLoaded(open).bulk.Load() {
			l, release := l.take(bulk)
			if rtt, _, _ := c.link(); awaitReady(context.Background(), l.conn, 3*handshakeTrips*rtt) {
				return l, release
			}
			release()
		}
	}
	return leastLoaded(open).take(bulk)
}

// handshakeTrips is how many round trips TCP and TLS take to open a connection.
const handshakeTrips = 2

// leastBusy returns the lane with the fewest transfers, among the first and those without bulk.
func leastBusy(lanes []*lane) *lane {
	best := lanes[0]
	for _, l := range lanes {
		if l.busy.Load() < best.busy.Load() && l.bulk.Load() == 0 {
			best = l
		}
	}
	return best
}

// leastLoaded returns the lane with the fewest bytes of bulk, and among those with the fewest transfers.
func leastLoaded(lanes []*lane) *lane {
	return slices.MinFunc(lanes, func(a, b *lane) int {
		return cmp.Or(cmp.Compare(a.bulk.Load(), b.bulk.Load()), cmp.Compare(a.busy.Load(), b.busy.Load()))
	})
}

// take counts a transfer until it is released.
func (l *lane) take(bulk int64) (_ *lane, release func()) {
	l.busy.Add(1)
	l.bulk.Add(bulk)
	return l, sync.OnceFunc(func() {
		l.busy.Add(-1)
		l.bulk.Add(-bulk)
	})
}

// OpenLanes begins to connect the usual connections for content, so that the first transfers need not wait for their
// handshakes.
func (s *Conn) OpenLanes() {
	for _, l := range s.c.lanesOf(s.c.leaderOf(s.ns).node, s.c.cfg.ContentConns) {
		l.conn.Connect()
	}
	s.contentNode(true)
}

// smallFetch is the size up to which a fetch does not queue behind bulk transfers, in bytes. It is usually one of
// manifests, for which the next bulk transfer waits.
const smallFetch = 64 << 10

// bulkOfFetch returns the size of a large fetch that no reader waits for, and 0 for any other. A fetch of a range has no refs.
func bulkOfFetch(c storage.Class, refs []storage.Ref) int64 {
	switch size := rawSize(refs); {
	case !isAhead(c):
	case len(refs) == 0:
		return smallFetch
	case size > smallFetch:
		return size
	}
	return 0
}

// bulkOfPut returns the size of a large upload, and 0 for any other Put.
func bulkOfPut(c storage.Class, list []storage.Blob) int64 {
	if size := storage.SizeOf(list); c == storage.Upload && size > smallPut {
		return int64(size)
	}
	return 0
}

func isAhead(c storage.Class) bool { return c == storage.ReadAhead || c == storage.Prefetch }
