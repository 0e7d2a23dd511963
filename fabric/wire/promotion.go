package wire

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// A hub that was promoted from a standby puts a proof of that into its replies. A node presents the latest proof with every
// call, so a hub that was replaced refuses the node and learns of its fate. Later proofs are greater as strings.

// proofKey is metadata in both directions.
const proofKey = "spokefs-promotion"

// ErrNotServing is the error of a hub node that must not serve. A client takes it for a node that is down, and tries another.
var ErrNotServing = errors.New("this hub node does not serve")

// Fence is the part of Deps that knows whether the hub was replaced.
type Fence interface {
	// Proof returns that of the hub's own promotion, or "".
	Proof() string
	// CheckProof returns ErrNotServing or nil for a call that presents a proof, or "".
	CheckProof(presented string) error
}

func (s *Server) checkProof(ctx context.Context) error {
	if values := metadata.ValueFromIncomingContext(ctx, proofKey); len(values) == 1 {
		return s.deps.CheckProof(values[0])
	}
	return s.deps.CheckProof("")
}

// tellProof adds the proof to a reply to a node.
func (s *Server) tellProof(ctx context.Context, method string) {
	if proof := s.deps.Proof(); proof != "" && methods[method] != anyone {
		grpc.SetTrailer(ctx, metadata.Pairs(proofKey, proof))
	}
}

// latestProof is the latest that a client has seen. It implements credentials.PerRPCCredentials.
type latestProof struct {
	mu    sync.Mutex
	proof string
}

func (l *latestProof) get() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.proof
}

func (l *latestProof) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if proof := l.get(); proof != "" {
		return map[string]string{proofKey: proof}, nil
	}
	return nil, nil
}

func (l *latestProof) RequireTransportSecurity() bool { return false } // every connection has TLS anyway

// RememberProof takes a proof, unless the client has a later one.
func (c *Client) RememberProof(proof string) {
	c.latest.mu.Lock()
	defer c.latest.mu.Unlock()
	c.latest.proof = max(c.latest.proof, proof)
}
