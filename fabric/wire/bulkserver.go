package wire

import (
	"context"
	"io"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/spokefs/spokefs/fabric/wire/internal/bulk"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/internal/tlsbatch"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// bulkAcceptor wraps the server's TLS credentials, and takes the connections that choose the bulk protocol away from gRPC.
type bulkAcceptor struct {
	credentials.TransportCredentials
	s *Server
}

// Clone implements credentials.TransportCredentials.
func (a bulkAcceptor) Clone() credentials.TransportCredentials {
	return bulkAcceptor{a.TransportCredentials.Clone(), a.s}
}

// ServerHandshake implements credentials.TransportCredentials.
func (a bulkAcceptor) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := a.TransportCredentials.ServerHandshake(raw)
	secured, _ := info.(credentials.TLSInfo)
	if err != nil || secured.State.NegotiatedProtocol != bulk.Protocol {
		return conn, info, err
	}
	if len(secured.State.PeerCertificates) == 0 {
		conn.Close()
		return nil, nil, errNoCertificate
	}
	raw.SetDeadline(time.Time{}) // that of the handshake
	ctx := peer.NewContext(a.s.serving, &peer.Peer{Addr: raw.RemoteAddr(), AuthInfo: certified{secured, raw}})
	go bulk.Serve(ctx, a.s.cfg.bulk(), conn, tlsbatch.SocketOf(conn), a.s.serveBulk)
	return nil, nil, credentials.ErrConnDispatched
}

// serveBulk answers one call.
func (s *Server) serveBulk(stream *bulk.Stream, request []byte) {
	call := &bulkServerStream{stream: stream}
	err := s.callBulk(call, request)
	outcome, _ := proto.Marshal(status.Convert(err).Proto())
	stream.Finish(encodeEnvelope(string(outcome), call.trailer))
}

func (s *Server) callBulk(call *bulkServerStream, request []byte) error {
	method, md, err := decodeEnvelope(request)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	call.ctx = metadata.NewIncomingContext(call.stream.Context(), md)
	for _, desc := range pb.Chunks_ServiceDesc.Streams {
		if method != chunksPrefix+desc.StreamName {
			continue
		}
		info := &grpc.StreamServerInfo{FullMethod: method}
		return s.meter.stream(chunksServer{s: s}, call, info, func(service any, stream grpc.ServerStream) error {
			return s.stream(service, stream, info, desc.Handler)
		})
	}
	return status.Error(codes.Unimplemented, "unknown method")
}

// bulkServerStream implements grpc.ServerStream.
type bulkServerStream struct {
	stream  *bulk.Stream
	ctx     context.Context
	headers metadata.MD
	trailer metadata.MD
}

func (b *bulkServerStream) Context() context.Context { return b.ctx }

func (b *bulkServerStream) SetTrailer(md metadata.MD) { b.trailer = metadata.Join(b.trailer, md) }

func (b *bulkServerStream) SetHeader(md metadata.MD) error {
	b.headers = metadata.Join(b.headers, md)
	return nil
}

func (b *bulkServerStream) SendHeader(md metadata.MD) error {
	return b.stream.Send(bulk.Headers, encodeEnvelope("", metadata.Join(b.headers, md)), nil)
}

func (b *bulkServerStream) SendMsg(m any) error {
	_, err := sendBulk(b.stream, m)
	return err
}

func (b *bulkServerStream) RecvMsg(m any) error {
	got, err := b.stream.Receive()
	if err != nil {
		return err
	}
	if got.Kind == bulk.End {
		bufpool.Put(got.Buf)
		return io.EOF
	}
	return decodeBulk(got.Buf, m)
}
