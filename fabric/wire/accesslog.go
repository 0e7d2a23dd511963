package wire

import (
	"bytes"
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/spokefs/spokefs/fabric/identity"
)

const accessLogMethod = "/spokefs.v1.AccessLog/Store"

// AccessLog is the part of Deps that keeps the access audit.
type AccessLog interface {
	// StoreAccesses stores a batch of a node's access audit (docs/internals/formats/access-audit.md), and returns once it is durable.
	StoreAccesses(ctx context.Context, p identity.Peer, ns string, batch []byte) error
}

var accessLogService = grpc.ServiceDesc{
	ServiceName: "spokefs.v1.AccessLog",
	HandlerType: (*any)(nil),
	Methods:     []grpc.MethodDesc{{MethodName: "Store", Handler: storeAccesses}},
}

// storeAccesses takes the namespace's name, a newline and the batch.
func storeAccesses(server any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
	var request wrapperspb.BytesValue
	if err := decode(&request); err != nil {
		return nil, err
	}
	return intercept(ctx, &request, &grpc.UnaryServerInfo{Server: server, FullMethod: accessLogMethod},
		func(ctx context.Context, _ any) (any, error) {
			ns, batch, _ := bytes.Cut(request.Value, []byte("\n"))
			return &wrapperspb.BytesValue{}, server.(*Server).deps.StoreAccesses(ctx, callerOf(ctx).peer, string(ns), batch)
		})
}

// StoreAccesses sends a batch of this node's access audit. Sending it again is harmless.
func (c *Client) StoreAccesses(ctx context.Context, ns string, batch []byte) error {
	request := wrapperspb.Bytes(append([]byte(ns+"\n"), batch...))
	if err := (route{c, "", calls}).Invoke(ctx, accessLogMethod, request, new(wrapperspb.BytesValue)); err != nil {
		return fromStatus(ctx, "send the access audit", err)
	}
	return nil
}
