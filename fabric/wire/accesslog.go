package wire

import (
	"bytes"
	"context"

	"github.com/spokefs/spokefs/fabric/identity"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// AccessLog is the part of Deps that keeps the access audit.
type AccessLog interface {
	// StoreAccesses stores a batch of a node's access audit (docs/internals/formats/access-audit.md), and returns once it is durable.
	StoreAccesses(ctx context.Context, p identity.Peer, ns string, batch []byte) error
}

type accessLogServer struct {
	pb.UnimplementedAccessLogServer
	deps AccessLog
}

func (s accessLogServer) Store(ctx context.Context, r *pb.Bytes) (*pb.Empty, error) {
	ns, batch, _ := bytes.Cut(r.Value, []byte("\n"))
	return &pb.Empty{}, s.deps.StoreAccesses(ctx, callerOf(ctx).peer, string(ns), batch)
}

// StoreAccesses sends a batch of this node's access audit. Sending it again is harmless.
func (c *Client) StoreAccesses(ctx context.Context, ns string, batch []byte) error {
	_, err := pb.NewAccessLogClient(route{c, "", calls}).Store(ctx, &pb.Bytes{Value: append([]byte(ns+"\n"), batch...)})
	return fromStatus(ctx, "send the access audit", err)
}
