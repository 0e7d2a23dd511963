package wire

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// The nodes of a spoke find each other through the hub. A Site call may carry the caller's address, and its reply then
// has those of the spoke's other nodes. Each hub node knows only its own callers, and only in memory.

// peerKey is metadata in both directions. Hubs that do not know it ignore it.
const peerKey = "spokefs-peer"

const (
	// maxIntroduced is how many nodes are remembered per spoke. One that answers is enough to meet all.
	maxIntroduced = 8
	// introducedTime is how long a node is remembered.
	introducedTime = 5 * time.Minute
)

// introductions has the nodes that called last, by spoke.
type introductions struct {
	mu      sync.Mutex // guards bySpoke
	bySpoke map[string][]introduced
}

type introduced struct {
	node, addr string
	at         time.Time
}

// exchange records a node's address, and returns those of the others.
func (in *introductions) exchange(spoke, node, addr string, now time.Time) (others []string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	all := slices.DeleteFunc(in.bySpoke[spoke], func(n introduced) bool {
		return n.node == node || n.addr == addr || now.Sub(n.at) > introducedTime
	})
	for _, n := range all {
		others = append(others, n.addr)
	}
	if in.bySpoke == nil {
		in.bySpoke = map[string][]introduced{}
	}
	in.bySpoke[spoke] = append(all[max(0, len(all)+1-maxIntroduced):], introduced{node, addr, now})
	return others
}

// introduce answers the address in a Site call, if it has one. The reply begins with the caller's own.
func (s *Server) introduce(ctx context.Context) {
	values := metadata.ValueFromIncomingContext(ctx, peerKey)
	if len(values) != 1 {
		return
	}
	if addr, err := netip.ParseAddrPort(values[0]); err == nil && addr.Addr().Zone() == "" {
		p := callerOf(ctx).peer
		grpc.SetTrailer(ctx, metadata.MD{peerKey: append(values, s.introductions.exchange(p.Spoke, p.Node, addr.String(), time.Now())...)})
	}
}

// ErrNoIntroductions means that the hub's release does not tell the nodes of a spoke of each other.
var ErrNoIntroductions = errors.New("the hub is too old to introduce the nodes of a site; upgrade it")

// Introduce tells all hub nodes where this node's peers can reach it, and returns the addresses of some of those. It
// fails only if no hub node has answered before ctx ends.
func (c *Client) Introduce(ctx context.Context, addr string) (others []string, err error) {
	c.mu.Lock()
	nodes := slices.Clone(c.nodes)
	c.mu.Unlock()
	ctx = metadata.AppendToOutgoingContext(ctx, peerKey, addr)
	trailers, errs := make([]metadata.MD, len(nodes)), make([]error, len(nodes))
	var calling sync.WaitGroup
	for i, n := range nodes {
		calling.Go(func() {
			if _, err := pb.NewFabricClient(n.conns[calls]).Site(ctx, &pb.SiteRequest{}, grpc.Trailer(&trailers[i])); err != nil {
				errs[i] = fromStatus(ctx, "introduce", err)
			} else if len(trailers[i][peerKey]) == 0 {
				errs[i] = ErrNoIntroductions
			}
		})
	}
	calling.Wait()
	for i, trailer := range trailers {
		if errs[i] == nil {
			others = append(others, trailer[peerKey][1:]...)
		}
	}
	if !slices.Contains(errs, nil) {
		return nil, errors.Join(errs...)
	}
	slices.Sort(others)
	return slices.Compact(others), nil
}
