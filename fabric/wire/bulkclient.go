package wire

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/spokefs/spokefs/fabric/wire/internal/bulk"
	"github.com/spokefs/spokefs/internal/bufpool"
)

// Invoke implements grpc.ClientConnInterface. Only streams use the bulk protocol.
func (b *bulkConn) Invoke(context.Context, string, any, any, ...grpc.CallOption) error {
	return status.Error(codes.Unimplemented, "not a stream")
}

// NewStream implements grpc.ClientConnInterface. ctx must end once the stream is no longer used.
func (b *bulkConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return b.c.limitStream(ctx, desc, nil, method, b.openStream)
}

// openStream is a grpc.Streamer.
func (b *bulkConn) openStream(
	ctx context.Context, desc *grpc.StreamDesc, _ *grpc.ClientConn, method string, _ ...grpc.CallOption,
) (grpc.ClientStream, error) {
	s := &bulkClientStream{meter: clientMeter{&b.c.count}, sendsMany: desc.ClientStreams}
	s.ctx = s.meter.TagRPC(ctx, &stats.RPCTagInfo{FullMethodName: method})
	md, _ := metadata.FromOutgoingContext(s.ctx)
	proof, _ := b.c.latest.GetRequestMetadata(ctx)
	var err error
	if s.stream, err = b.open(ctx, encodeEnvelope(method, metadata.Join(md, metadata.New(proof)))); err != nil {
		return nil, s.end(s.broken(err))
	}
	context.AfterFunc(ctx, func() { s.end(s.broken(ctx.Err())) })
	return s, nil
}

// bulkClientStream implements grpc.ClientStream.
type bulkClientStream struct {
	ctx       context.Context
	stream    *bulk.Stream
	meter     clientMeter
	sendsMany bool // and gets one message
	ended     sync.Once

	headers, trailer metadata.MD
	early            bulk.Message // what Header has received instead of headers
	refused          error        // why a message could not be sent
}

func (s *bulkClientStream) Context() context.Context { return s.ctx }

func (s *bulkClientStream) Trailer() metadata.MD { return s.trailer }

// broken returns the status of a call whose transport has failed.
func (s *bulkClientStream) broken(err error) error {
	if s.ctx.Err() != nil {
		return status.FromContextError(s.ctx.Err()).Err()
	}
	return status.Error(codes.Unavailable, err.Error())
}

// end records the outcome of the call, and returns it.
func (s *bulkClientStream) end(err error) error {
	s.ended.Do(func() { s.meter.HandleRPC(s.ctx, &stats.End{Error: err}) })
	return err
}

// SendMsg returns io.EOF if the call has ended, and RecvMsg then says why.
func (s *bulkClientStream) SendMsg(m any) error {
	n, err := sendBulk(s.stream, m)
	switch {
	case err == nil:
		s.meter.count.messagesOut.Add(int64(n))
	case !errors.Is(err, io.EOF) && s.stream.Context().Err() == nil:
		s.refused = status.Error(codes.InvalidArgument, err.Error())
		return s.end(s.refused)
	case s.sendsMany:
		return io.EOF
	}
	return nil
}

func (s *bulkClientStream) CloseSend() error {
	if s.sendsMany && s.refused == nil {
		s.stream.Send(bulk.End, nil, nil) // RecvMsg reports any error
	}
	return nil
}

func (s *bulkClientStream) Header() (metadata.MD, error) {
	if s.headers != nil || s.early.Buf != nil {
		return s.headers, nil
	}
	got, _ := s.stream.Receive() // RecvMsg reports any error
	if got.Kind != bulk.Headers {
		s.early = got
		return nil, nil
	}
	defer bufpool.Put(got.Buf)
	_, s.headers, _ = decodeEnvelope(*got.Buf)
	return s.headers, nil
}

func (s *bulkClientStream) RecvMsg(m any) error {
	if err := s.receive(m); err != nil || !s.sendsMany {
		return err
	}
	err := s.receive(m) // the only message counts once the status has come
	if errors.Is(err, io.EOF) {
		return nil
	}
	return cmp.Or(err, errBadFrame)
}

func (s *bulkClientStream) receive(m any) error {
	if s.refused != nil {
		return s.refused
	}
	got, err := s.early, s.ctx.Err()
	if s.early = (bulk.Message{}); got.Buf == nil && err == nil {
		got, err = s.stream.Receive()
	}
	if err != nil {
		return s.end(s.broken(err))
	}
	if got.Kind != bulk.Data {
		return s.readEnd(got)
	}
	s.meter.count.messagesIn.Add(int64(len(*got.Buf)))
	if err := decodeBulk(got.Buf, m); err != nil {
		return s.end(status.Error(codes.Internal, err.Error()))
	}
	return nil
}

// readEnd returns the status in the server's last message, or io.EOF if the call has succeeded.
func (s *bulkClientStream) readEnd(last bulk.Message) error {
	defer bufpool.Put(last.Buf)
	outcome := status.New(codes.Unknown, "").Proto()
	encoded, trailer, err := decodeEnvelope(*last.Buf)
	if err != nil || last.Kind != bulk.End || proto.Unmarshal([]byte(encoded), outcome) != nil {
		return s.end(status.Error(codes.Internal, errBadFrame.Error()))
	}
	s.trailer = trailer
	if err := s.end(status.ErrorProto(outcome)); err != nil {
		return err
	}
	return io.EOF
}
