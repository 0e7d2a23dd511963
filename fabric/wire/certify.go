package wire

import (
	"context"
	"math/rand/v2"

	"github.com/spokefs/spokefs/fabric/identity"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

func (f fabricServer) Certify(ctx context.Context, r *pb.CertifyRequest) (*pb.CertifyReply, error) {
	cert, err := f.s.deps.Certify(ctx, identity.Renewal{Cert: r.Cert, CSR: r.Csr, Proof: r.Proof})
	if err != nil {
		return nil, err
	}
	return &pb.CertifyReply{Cert: cert}, nil
}

// Certify renews the identity id, which may have expired: the call uses its own connection without a certificate.
// Denied means that the spoke is revoked, or the node was away for too long.
func (c *Client) Certify(ctx context.Context, id *identity.Identity) (*identity.Identity, error) {
	var addrs []string
	c.mu.Lock()
	for _, n := range c.nodes {
		addrs = append(addrs, n.addr)
	}
	c.mu.Unlock()
	// Vary the order, so that a frozen hub node is not tried first every time.
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	bare, err := Dial(c.cfg, identity.JoinTLS(id.Pin()), addrs...)
	if err != nil {
		return nil, err
	}
	defer bare.Close()
	return id.Renew(func(r identity.Renewal) ([]byte, error) {
		reply, err := bare.service("").Certify(ctx, &pb.CertifyRequest{Cert: r.Cert, Csr: r.CSR, Proof: r.Proof})
		return reply.GetCert(), fromStatus(ctx, "certify", err)
	})
}
