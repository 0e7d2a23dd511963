package wire

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

const maxSignIn = 16 << 10 // bytes of a request

// SignInChecker is the part of Deps that checks the passwords and tokens of spokes' clients.
type SignInChecker interface {
	// CheckSignIn answers a request. Both are JSON (docs/internals/protocols/wire.md).
	CheckSignIn(ctx context.Context, p identity.Peer, request []byte) ([]byte, error)
}

type usersServer struct {
	pb.UnimplementedUsersServer
	deps SignInChecker
}

func (s usersServer) SignIn(ctx context.Context, r *pb.JSON) (*pb.JSON, error) {
	if len(r.Text) > maxSignIn {
		return nil, fabric.TooBig
	}
	answer, err := s.deps.CheckSignIn(ctx, callerOf(ctx).peer, r.Text)
	return &pb.JSON{Text: answer}, err
}

// CheckSignIn has the hub check a client's password or token. The request and the answer are JSON.
func (c *Client) CheckSignIn(ctx context.Context, request []byte) ([]byte, error) {
	answer, err := pb.NewUsersClient(route{c, "", calls}).SignIn(ctx, &pb.JSON{Text: request})
	return answer.GetText(), fromStatus(ctx, "sign in", err)
}
