package wire

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
)

const lastTrafficMethod = "/spokefs.v1.Traffic/Last"

// LastTraffic is what a spoke node has counted on its link when it stops.
type LastTraffic struct {
	Running time.Duration `json:"running_ns"` // since the counts began
	Down    int64         `json:"down"`
	Up      int64         `json:"up"`
}

// TrafficRecorder is the part of Deps that takes the counts which the hub can no longer ask a node for.
type TrafficRecorder interface {
	RecordLastTraffic(p identity.Peer, t LastTraffic)
}

var trafficService = grpc.ServiceDesc{
	ServiceName: "spokefs.v1.Traffic",
	HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{{
		MethodName: "Last",
		Handler: func(server any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			var request wrapperspb.BytesValue
			if err := decode(&request); err != nil {
				return nil, err
			}
			return intercept(ctx, &request, &grpc.UnaryServerInfo{Server: server, FullMethod: lastTrafficMethod},
				func(ctx context.Context, _ any) (any, error) {
					var t LastTraffic
					if json.Unmarshal(request.Value, &t) != nil {
						return nil, fabric.Invalid
					}
					server.(*Server).deps.RecordLastTraffic(callerOf(ctx).peer, t)
					return &wrapperspb.BytesValue{}, nil
				})
		},
	}},
}

// ReportLastTraffic tells every hub node, because each keeps its own history. One that does not get the report misses only
// the traffic since its last sample, so failures are ignored.
func (c *Client) ReportLastTraffic(ctx context.Context, t LastTraffic) {
	report, _ := json.Marshal(t) // it has only numbers
	c.mu.Lock()
	nodes := slices.Clone(c.nodes)
	c.mu.Unlock()
	var reporting sync.WaitGroup
	for _, n := range nodes {
		reporting.Go(func() {
			n.conns[calls].Invoke(ctx, lastTrafficMethod, wrapperspb.Bytes(report), new(wrapperspb.BytesValue))
		})
	}
	reporting.Wait()
}
