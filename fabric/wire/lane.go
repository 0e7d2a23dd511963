package wire

import (
	"sync"
	"sync/atomic"
	"time"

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

func newLane(cc *grpc.ClientConn) *lane { return &lane{conn: cc, chunks: pb.NewChunksClient(cc)} }

// spareIdle is after how long an unused connection beyond Config.ContentConns is closed.
const spareIdle = time.Minute

// lanesOf returns up to want lanes of a hub node. It creates those beyond the usual ones when they are first wanted, so
// that a high limit costs nothing on a slow link.
func (c *Client) lanesOf(n *hubNode, want int) []*lane {
	n.mu.Lock()
	defer n.mu.Unlock()
	for len(n.lanes) < want && !n.closed {
		cc, err := c.newConn(n.addr, spareIdle)
		if err != nil { // the usual lanes were created with the same options, and can carry the transfer
			break
		}
		n.lanes = append(n.lanes, newLane(cc))
	}
	return n.lanes[:min(want, len(n.lanes))]
}

// takeLane picks the least busy lane of a hub node for a transfer, which must release it. Bytes in a connection's
// buffers cannot be overtaken, so bulk transfers stay off the first lane, and the others stay off lanes with bulk.
func (c *Client) takeLane(n *hubNode, bulk bool) (l *lane, release func()) {
	up, down := c.linkConns()
	lanes := c.lanesOf(n, min(max(c.cfg.ContentConns, 1+max(up, down)), c.cfg.MaxContentConns))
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
	for _, l := range s.c.lanesOf(s.c.leaderOf(s.ns).node, s.c.cfg.ContentConns) {
		l.conn.Connect()
	}
	s.contentNode(true)
}

// smallFetch is the size up to which a fetch does not queue behind bulk transfers, in bytes. It is usually one of
// manifests, for which the next bulk transfer waits.
const smallFetch = 64 << 10

// isBulk reports whether a fetch is a large one that no reader waits for. A fetch of a range has no refs.
func isBulk(c storage.Class, refs []storage.Ref) bool {
	return isAhead(c) && (len(refs) == 0 || rawSize(refs) > smallFetch)
}

func isAhead(c storage.Class) bool { return c == storage.ReadAhead || c == storage.Prefetch }
