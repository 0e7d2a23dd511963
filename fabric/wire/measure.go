package wire

import (
	"context"
	"path"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/observe"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
)

// serverMeter counts, times and traces the calls that a server answers. Its interceptors run outside all others.
type serverMeter struct {
	server *Server
	ops    map[string]*observe.Op // by method
}

func newServerMeter(s *Server) serverMeter {
	m := serverMeter{s, map[string]*observe.Op{}}
	for method := range methods {
		m.ops[method] = s.cfg.Meter.Op(observe.Hub, path.Base(method))
	}
	return m
}

// begin starts to measure a call. Only a caller with a certificate can have it traced.
func (m serverMeter) begin(ctx context.Context, method string) observe.Call {
	parent := ""
	if m.server.cfg.Meter.Tracing() {
		if header := metadata.ValueFromIncomingContext(ctx, observe.TraceParent); len(header) == 1 {
			if _, err := m.server.peerOf(ctx); err == nil {
				parent = header[0]
			}
		}
	}
	return m.ops[method].Continue(parent)
}

func (m serverMeter) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, h grpc.UnaryHandler) (any, error) {
	call := m.begin(ctx, info.FullMethod)
	res, err := h(call.Context(ctx), req)
	call.End(observe.Result{Outcome: outcomeOf(ctx, err), Err: err, Waits: info.FullMethod == pb.Fabric_Await_FullMethodName})
	return res, err
}

func (m serverMeter) stream(service any, ss grpc.ServerStream, info *grpc.StreamServerInfo, h grpc.StreamHandler) error {
	call := m.begin(ss.Context(), info.FullMethod)
	if call.Traced() {
		ss = traced{ss, call.Context(ss.Context())}
	}
	err := h(service, ss)
	// Streams other than transfers stay open for as long as their session uses them.
	call.End(observe.Result{Outcome: outcomeOf(ss.Context(), err), Err: err, Waits: !strings.HasPrefix(info.FullMethod, chunksPrefix)})
	return err
}

// traced is a stream whose context has its span.
type traced struct {
	grpc.ServerStream
	ctx context.Context
}

func (t traced) Context() context.Context { return t.ctx }

// outcomeOf classifies the status of a call. A caller that has gone, is sent to the leader or must wait its turn is no failure.
func outcomeOf(ctx context.Context, err error) observe.Outcome {
	if err == nil {
		return observe.OK
	}
	p := problemOf(err)
	if p == nil || p.Hub != "" || wasBusy(err) || ctx.Err() != nil {
		return observe.Refused
	}
	if p.Storage != 0 {
		if cause := storageError(p.Storage); cause == storage.ErrDenied || cause == storage.ErrInvalid {
			return observe.Refused
		}
		return observe.Failed
	}
	switch fabric.Code(p.Code) {
	case fabric.Unavailable, fabric.Unknown, fabric.Corrupt, fabric.Internal:
		return observe.Failed
	}
	return observe.Refused
}

func rawSize(refs []storage.Ref) (bytes int64) {
	for i := range refs {
		bytes += int64(refs[i].Len)
	}
	return bytes
}

// clientMeter counts the messages of a client, and traces its calls. It implements stats.Handler.
type clientMeter struct{ count *counters }

type stepKey struct{}

// TagRPC implements stats.Handler. It passes a trace on to the hub.
func (clientMeter) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	if !observe.Traced(ctx) {
		return ctx
	}
	ctx, step := observe.StartRemoteStep(ctx, "wan."+path.Base(info.FullMethodName))
	return metadata.AppendToOutgoingContext(context.WithValue(ctx, stepKey{}, step), observe.TraceParent, step.TraceParent())
}

// HandleRPC implements stats.Handler.
func (m clientMeter) HandleRPC(ctx context.Context, event stats.RPCStats) {
	switch e := event.(type) {
	case *stats.InPayload:
		m.count.messagesIn.Add(int64(e.WireLength))
		m.count.shrunkIn.Add(int64(max(0, e.Length-e.CompressedLength)))
	case *stats.OutPayload:
		m.count.messagesOut.Add(int64(e.WireLength))
		m.count.shrunkOut.Add(int64(max(0, e.Length-e.CompressedLength)))
	case *stats.End:
		step, _ := ctx.Value(stepKey{}).(observe.Step)
		step.End(e.Error)
	}
}

// TagConn implements stats.Handler.
func (clientMeter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

// HandleConn implements stats.Handler.
func (clientMeter) HandleConn(context.Context, stats.ConnStats) {}
