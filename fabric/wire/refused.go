package wire

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"

	"google.golang.org/grpc/connectivity"

	"github.com/spokefs/spokefs/fabric/wire/internal/bulk"
)

// Content has connections of its own, with another ALPN name than calls. A proxy can admit the one and refuse the other, and
// then names can be listed while every read waits.

// lastingRefusals is after how many failed attempts a connection for content counts as refused.
const lastingRefusals = 2

func (n *hubNode) answersCalls() bool { return n.conns[calls].GetState() == connectivity.Ready }

// ContentProblem returns why a hub node that answers calls has no connection for content, or "". It starts another attempt
// if one is due, so that the answer changes without a read.
func (c *Client) ContentProblem() string {
	c.mu.Lock()
	nodes := slices.Clone(c.nodes)
	c.mu.Unlock()
	for _, n := range nodes {
		if err := n.contentRefusal(); err != nil {
			return fmt.Sprintf("the hub node at %s answers calls, but connections for content (ALPN %s) fail: %v",
				n.addr, bulk.Protocol, err)
		}
	}
	return ""
}

func (n *hubNode) contentRefusal() (refusal error) {
	n.mu.Lock()
	lanes := slices.Clone(n.lanes)
	n.mu.Unlock()
	works := func(l *lane) bool { return l.conn.GetState() == connectivity.Ready }
	if !n.answersCalls() || slices.ContainsFunc(lanes, works) {
		return nil
	}
	for _, l := range lanes {
		b := l.conn
		b.mu.Lock()
		refusals, failure := b.refusals, b.failure
		b.mu.Unlock()
		if refusals > 0 {
			b.Connect()
		}
		if refusals >= lastingRefusals {
			refusal = failure
		}
	}
	return refusal
}

// ProbeContent makes the handshake of a connection for content on conn, and closes it. config comes from identity.ClientTLS.
func ProbeContent(ctx context.Context, conn net.Conn, config *tls.Config) error {
	secured, err := secureBulk(ctx, conn, config, conn.RemoteAddr().String())
	if err != nil {
		return fmt.Errorf("TLS handshake with ALPN %s: %w", bulk.Protocol, err)
	}
	return secured.Close()
}
