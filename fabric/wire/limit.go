package wire

import (
	"context"
	"iter"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/internal/wanlimit"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
)

// This file applies Config.Limiter to a client. A call that is not named here, such as Renew, Events or Ack, never waits.

// limitedBlobs is blobs with its fetches limited.
type limitedBlobs struct {
	blobs
	limiter *wanlimit.Limiter
}

func (b limitedBlobs) Fetch(ctx context.Context, c storage.Class, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return b.limiter.Fetch(ctx, b.blobs, c, refs)
}

func (b limitedBlobs) FetchRange(ctx context.Context, c storage.Class, root storage.Ref, off, n int64) iter.Seq2[storage.Blob, error] {
	return b.limiter.FetchRange(ctx, b.blobs, c, root, off, n)
}

// limitUnary is a client's interceptor.
func (c *Client) limitUnary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if limiter := c.cfg.Limiter; limiter != nil {
		switch req := req.(type) {
		case *pb.LookupRequest:
			if limiter.MayPrefetch() != nil {
				req.Want = 0 // the content that comes with a lookup is a prefetch
			}
			limiter.AwaitQuery(ctx)
		case *pb.AcquireRequest, *pb.ListRequest, *pb.PeekRequest:
			limiter.AwaitQuery(ctx)
		case *pb.ApplyRequest:
			limiter.AwaitCommand(ctx)
		}
	}
	return call(ctx, method, req, reply, cc, opts...)
}

// limitStream is a client's interceptor.
func (c *Client) limitStream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, cc, method, opts...)
	if err != nil || c.cfg.Limiter == nil || !desc.ClientStreams {
		return stream, err
	}
	return &limitedStream{stream, ctx, c.cfg.Limiter}, nil
}

// limitedStream paces the messages that a client sends.
type limitedStream struct {
	grpc.ClientStream
	ctx     context.Context
	limiter *wanlimit.Limiter
}

// SendMsg implements grpc.ClientStream.
func (s *limitedStream) SendMsg(m any) error {
	switch m := m.(type) {
	case *pb.PutFrame:
		if err := s.limiter.AwaitUpload(s.ctx, len(m.GetBlob().GetData())); err != nil {
			return status.FromContextError(err).Err()
		}
	case *pb.Commands:
		s.limiter.AwaitCommand(s.ctx)
	}
	return s.ClientStream.SendMsg(m)
}
