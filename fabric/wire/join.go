package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// joinAttempts is how often a joining node connects to a hub that does not answer in time.
const joinAttempts = 4

// Join enrols node in the token's spoke. It asks the hub named in the token for a certificate, and checks the hub's
// authority against the token's pin. The private key never leaves this process. Denied means that the token is invalid
// or used up. Unavailable means that the hub cannot be reached or does not match the pin.
func Join(ctx context.Context, cfg Config, token identity.Token, node string) (*identity.Identity, error) {
	return join(ctx, cfg, identity.JoinTLS(token.Pin), token, node)
}

// Rejoin is Join for a node that has an identity. It keeps its name, and does not use the token at another hub.
func Rejoin(ctx context.Context, cfg Config, token identity.Token, old *identity.Identity) (*identity.Identity, error) {
	return join(ctx, cfg, old.RejoinTLS(token.Pin), token, old.Peer().Node)
}

func join(ctx context.Context, cfg Config, trust *tls.Config, token identity.Token, node string) (*identity.Identity, error) {
	key, csr, err := identity.NewKeyAndCSR()
	if err != nil {
		return nil, err
	}
	c, err := dialToJoin(ctx, cfg, trust, token)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	r, err := c.service("").Join(ctx, &pb.JoinRequest{Secret: token.Secret, Spoke: token.Spoke, Node: node, Csr: csr})
	if err != nil {
		return nil, joinError(ctx, "join", err)
	}
	id, err := identity.New(key, r.Cert, r.Ca)
	if err != nil {
		return nil, err
	}
	if err := id.Fits(token, node); err != nil {
		return nil, err
	}
	return id, nil
}

// JoinHub makes this machine a node of the hub named in the token. It returns the hub's certificate authority,
// including its key, and the name under which the hub owns its bucket. Its errors are those of Join.
func JoinHub(ctx context.Context, cfg Config, token identity.Token, member []byte) (authority []byte, cluster string, err error) {
	c, err := dialToJoin(ctx, cfg, identity.JoinTLS(token.Pin), token)
	if err != nil {
		return nil, "", err
	}
	defer c.Close()
	r, err := c.service("").JoinHub(ctx, &pb.JoinHubRequest{Secret: token.Secret, Member: member})
	if err != nil {
		return nil, "", joinError(ctx, "join hub", err)
	}
	return r.Authority, r.Cluster, nil
}

// dialToJoin connects to a token's hub. Only this step is repeated, because a join whose answer is lost may have used up the token.
func dialToJoin(ctx context.Context, cfg Config, trust *tls.Config, token identity.Token) (*Client, error) {
	for attempt := 1; ; attempt++ {
		c, err := Dial(cfg, trust, token.Hub)
		if err != nil {
			return nil, err
		}
		began := time.Now()
		if err = c.leaderOf("").node.negotiate(ctx); err == nil {
			return c, nil
		}
		c.Close()
		code := codeOf(ctx, err)
		timedOut := code == fabric.Unavailable && time.Since(began) >= connectTime // gRPC gives the cause only as text
		if !timedOut || attempt == joinAttempts {
			return nil, &fabric.Error{Op: "connect", Code: code, Err: errors.New(status.Convert(err).Message())}
		}
	}
}

// joinError is fromStatus with the cause of Unavailable, since a person must decide what to do about it.
func joinError(ctx context.Context, op string, err error) error {
	if codeOf(ctx, err) != fabric.Unavailable {
		return fromStatus(ctx, op, err)
	}
	cause := fmt.Errorf("%s; the hub may have no leader: see 'spokefs status' there", status.Convert(err).Message())
	return &fabric.Error{Op: op, Code: fabric.Unavailable, Err: cause}
}
