package spokenode

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/wire"
)

// traffic accounts for the bytes on a node's link to its hub. Each figure is counted where it arises: clients' bytes in
// the spokes, content and messages in the wire client, and the total on the sockets.
type traffic struct {
	// Content that travels inside metadata messages: small files, and the blobs that come with a lookup.
	embeddedRawIn, embeddedStoredIn, embeddedOut atomic.Int64

	mu       sync.Mutex             // guards the fields below
	clients  map[uint64]clientBytes // by namespace ID, including namespaces that are no longer served
	down, up admin.Flow
}

// clientBytes is what the clients of a namespace have done.
type clientBytes struct{ read, shared, written int64 }

// measured is the raw counts of one direction.
type measured struct {
	logical, pending int64
	deduplicated     int64
	raw, stored      int64 // content that was transferred, before and after compression
	unchanged        int64 // the part of raw − stored that deltas saved
	messages, shrunk int64 // all messages as transferred, and what compressing the metadata messages saved
	socket           int64
}

// advance returns a flow brought up to date.
//
// What clients asked for and was neither transferred nor deduplicated was saved by the cache. Prefetch makes that
// difference fall for a while, so the saving is its highest value so far, and the rest is surplus. Thus the cache gets
// credit only after it has made up for what prefetch fetched in vain. The other maxima hide that the counts are not
// read at one instant.
func advance(f admin.Flow, m measured) admin.Flow {
	f.Logical = m.logical
	f.Pending = m.pending
	f.Socket = m.socket
	f.SavedByDeduplication = m.deduplicated
	f.SavedByDeltas = m.unchanged
	f.SavedByCompression = max(f.SavedByCompression, m.raw-m.stored-m.unchanged+m.shrunk)
	f.Metadata = max(f.Metadata, m.messages+m.shrunk-m.stored)
	unexplained := m.logical - m.pending - m.deduplicated - m.raw
	f.SavedByCache = max(f.SavedByCache, unexplained)
	f.Surplus = f.SavedByCache - unexplained
	return f
}

// flows returns the accounts of both directions. It reads the counts in the order in which a saving cannot be overstated.
func (t *traffic) flows(node *Node, client *wire.Client) (down, up admin.Flow) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var in, out measured
	if t.clients == nil {
		t.clients = map[uint64]clientBytes{}
	}
	for _, sp := range node.ownNamespaces() {
		c := sp.Counts()
		t.clients[sp.Info().ID] = clientBytes{read: c.Read, written: c.Written, shared: sp.Cache().Stats().Shared}
		out.pending += sp.Status().Journal
	}
	for _, c := range t.clients {
		in.logical += c.read
		in.deduplicated += c.shared
		out.logical += c.written
	}
	w := client.Stats()
	in.raw, in.stored = w.RawIn+t.embeddedRawIn.Load(), w.StoredIn+t.embeddedStoredIn.Load()
	in.messages, in.shrunk, in.socket = w.MessagesIn, w.ShrunkIn, w.Received
	out.raw, out.stored = w.RawOut+t.embeddedOut.Load(), w.StoredOut+t.embeddedOut.Load()
	out.messages = w.MessagesOut
	out.shrunk = w.ShrunkOut
	out.socket = w.Sent
	out.deduplicated = w.NotSent
	in.unchanged, out.unchanged = w.UnchangedIn, w.UnchangedOut
	t.down, t.up = advance(t.down, in), advance(t.up, out)
	return t.down, t.up
}

func (t *traffic) countEmbedded(raw, stored int) {
	t.embeddedRawIn.Add(int64(raw))
	t.embeddedStoredIn.Add(int64(stored))
}

func (t *traffic) countInodes(inodes ...namespace.Inode) {
	for i := range inodes {
		n := len(inodes[i].Content.Inline)
		t.countEmbedded(n, n)
	}
}

// countedConn is a session that counts the content inside its metadata messages.
type countedConn struct {
	*wire.Conn
	traffic *traffic
}

// Acquire implements spoke.Hub.
func (c countedConn) Acquire(ctx context.Context, w []rights.Want) ([]rights.Grant, []namespace.Inode, error) {
	grants, inodes, err := c.Conn.Acquire(ctx, w)
	c.traffic.countInodes(inodes...)
	return grants, inodes, err
}

// Lookup implements spoke.Hub.
func (c countedConn) Lookup(ctx context.Context, dir fabric.Ino, path []string, want int) ([]rights.Grant, []namespace.Found, error) {
	grants, found, err := c.Conn.Lookup(ctx, dir, path, want)
	for i := range found {
		c.traffic.countInodes(found[i].Inode)
		for _, b := range found[i].Blobs {
			c.traffic.countEmbedded(int(b.Ref.Len), len(b.Data))
		}
	}
	return grants, found, err
}

// Apply implements spoke.Hub.
func (c countedConn) Apply(ctx context.Context, cmd namespace.Command) ([]rights.Grant, namespace.Result, error) {
	grants, result, err := c.Conn.Apply(ctx, cmd)
	if err != nil {
		return grants, result, err // it may not have been sent
	}
	for _, op := range cmd.Ops {
		switch op := op.(type) {
		case *namespace.Publish:
			c.traffic.embeddedOut.Add(int64(len(op.Content.Inline)))
		case *namespace.Make:
			c.traffic.embeddedOut.Add(int64(len(op.Content.Inline)))
		}
	}
	return grants, result, nil
}

// lastReportTime is how long the report of the traffic may delay a stop.
const lastReportTime = 2 * time.Second

// ReportTrafficAtClose makes Close send the hub the last counters of the link, for its history. started is when they began.
func (r *Remote) ReportTrafficAtClose(started time.Time) { r.started = started }

func (r *Remote) reportLastTraffic(ctx context.Context) {
	if r.started.IsZero() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lastReportTime)
	defer cancel()
	counted := r.client.Stats()
	r.client.ReportLastTraffic(ctx, wire.LastTraffic{Running: time.Since(r.started), Down: counted.Received, Up: counted.Sent})
}
