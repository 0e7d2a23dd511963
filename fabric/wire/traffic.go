package wire

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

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

type trafficServer struct {
	pb.UnimplementedTrafficServer
	deps TrafficRecorder
}

func (s trafficServer) Last(ctx context.Context, r *pb.JSON) (*pb.Empty, error) {
	var t LastTraffic
	if json.Unmarshal(r.Text, &t) != nil {
		return nil, fabric.Invalid
	}
	s.deps.RecordLastTraffic(callerOf(ctx).peer, t)
	return &pb.Empty{}, nil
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
		reporting.Go(func() { pb.NewTrafficClient(n.conns[calls]).Last(ctx, &pb.JSON{Text: report}) })
	}
	reporting.Wait()
}
