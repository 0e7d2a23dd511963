package wire

import (
	"context"
	"iter"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// This file applies Config.Limiter to a client. A call that is not named here, such as Renew, Events or Ack, never waits.

// limitedBlobs is blobs with its fetches limited.
type limitedBlobs struct {
	blobs
	limiter *wanlimit.Limiter
}

func (b limitedBlobs) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return b.limiter.Fetch(ctx, b.s.ns, b.blobs, how, refs)
}

func (b limitedBlobs) FetchRange(ctx context.Context, how transfer.Request, root storage.Ref, off, n int64) iter.Seq2[storage.Blob, error] {
	return b.limiter.FetchRange(ctx, b.s.ns, b.blobs, how, root, off, n)
}

// namespaceOfCall returns the namespace of a session's call, or "" for another call.
func namespaceOfCall(ctx context.Context) string {
	if md, _ := metadata.FromOutgoingContext(ctx); len(md[namespaceKey]) > 0 {
		return md[namespaceKey][0]
	}
	return ""
}

func messageSize(m any) int {
	message, _ := m.(proto.Message)
	return proto.Size(message)
}

// putGates admits the Puts of one tenant. A Put keeps its place while it waits for the rate, so tenants cannot share them.
type putGates struct {
	large *uploadGate
	small *classLimiter
}

func (c *Client) putGatesOf(namespace string) putGates {
	tenant := ""
	if limiter := c.cfg.Limiter; limiter != nil {
		tenant = limiter.TenantOf(namespace)
	}
	if tenant == "" {
		return putGates{&c.uploads, c.gates}
	}
	gates, ok := c.tenantGates.Load(tenant)
	if !ok {
		gates, _ = c.tenantGates.LoadOrStore(tenant, putGates{&uploadGate{conns: c.uploads.conns}, &classLimiter{conns: c.gates.conns}})
	}
	return gates.(putGates)
}

// limitUnary is a client's interceptor.
func (c *Client) limitUnary(
	ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	if limiter := c.cfg.Limiter; limiter != nil {
		var ns string
		if limiter.Divided() {
			ns = namespaceOfCall(ctx)
			defer func() { limiter.Exchanged(ns, messageSize(req), messageSize(reply)) }()
		}
		switch req := req.(type) {
		case *pb.LookupRequest:
			if limiter.MayPrefetch() != nil {
				req.Want = 0 // the content that comes with a lookup is a prefetch
			}
			limiter.AwaitQuery(ctx, ns)
		case *pb.AcquireRequest, *pb.ListRequest, *pb.PeekRequest, *pb.SurveyRequest, *pb.FindStartRequest:
			limiter.AwaitQuery(ctx, ns)
		case *pb.ApplyRequest, *pb.AddStartRequest:
			limiter.AwaitCommand(ctx, ns)
		}
	}
	return call(ctx, method, req, reply, cc, opts...)
}

// limitStream is a client's interceptor.
func (c *Client) limitStream(
	ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, cc, method, opts...)
	if err != nil || c.cfg.Limiter == nil || !desc.ClientStreams {
		return stream, err
	}
	return &limitedStream{stream, ctx, namespaceOfCall(ctx), c.cfg.Limiter}, nil
}

// limitedStream paces the messages that a client sends.
type limitedStream struct {
	grpc.ClientStream
	ctx     context.Context
	ns      string
	limiter *wanlimit.Limiter
}

// SendMsg implements grpc.ClientStream.
func (s *limitedStream) SendMsg(m any) error {
	switch m := m.(type) {
	case *pb.PutFrame:
		if err := s.limiter.AwaitUpload(s.ctx, s.ns, len(m.GetBlob().GetData())); err != nil {
			return status.FromContextError(err).Err()
		}
	case *pb.Commands:
		if s.limiter.AwaitCommand(s.ctx, s.ns); s.limiter.Divided() {
			s.limiter.Exchanged(s.ns, messageSize(m), 0)
		}
	}
	return s.ClientStream.SendMsg(m)
}
