package wire

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
)

const (
	signInMethod = "/spokefs.v1.Users/SignIn"
	maxSignIn    = 16 << 10 // bytes of a request
)

// SignInChecker is the part of Deps that checks the passwords and tokens of spokes' clients.
type SignInChecker interface {
	// CheckSignIn answers a request. Both are JSON (docs/internals/protocols/wire.md).
	CheckSignIn(ctx context.Context, p identity.Peer, request []byte) ([]byte, error)
}

var usersService = grpc.ServiceDesc{
	ServiceName: "spokefs.v1.Users",
	HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{{
		MethodName: "SignIn",
		Handler: func(server any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			var request wrapperspb.BytesValue
			if err := decode(&request); err != nil {
				return nil, err
			}
			return intercept(ctx, &request, &grpc.UnaryServerInfo{Server: server, FullMethod: signInMethod},
				func(ctx context.Context, _ any) (any, error) {
					return server.(*Server).checkSignIn(ctx, request.Value)
				})
		},
	}},
}

func (s *Server) checkSignIn(ctx context.Context, request []byte) (*wrapperspb.BytesValue, error) {
	if len(request) > maxSignIn {
		return nil, fabric.TooBig
	}
	answer, err := s.deps.CheckSignIn(ctx, callerOf(ctx).peer, request)
	return wrapperspb.Bytes(answer), err
}

// CheckSignIn has the hub check a client's password or token. The request and the answer are JSON.
func (c *Client) CheckSignIn(ctx context.Context, request []byte) ([]byte, error) {
	var answer wrapperspb.BytesValue
	if err := (route{c, "", calls}).Invoke(ctx, signInMethod, wrapperspb.Bytes(request), &answer); err != nil {
		return nil, fromStatus(ctx, "sign in", err)
	}
	return answer.Value, nil
}
