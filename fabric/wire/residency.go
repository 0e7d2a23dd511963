package wire

import (
	"context"
	"encoding/json"
	"errors"

	"google.golang.org/grpc"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

const maxDiskRequest = 512 << 10 // bytes of JSON

// ErrBarred is the cause of a refusal by a residency rule.
var ErrBarred = errors.New("its residency rule bars this spoke")

// Guard is the part of Deps for access that must end at once and not with the next renewal.
type Guard interface {
	// Refuses returns Denied if a node is shut out of a namespace, or with "" out of the hub. It is called for each call
	// and for each message to the node, and must not block.
	Refuses(p identity.Peer, ns string) error
}

func (s *Server) guard(c caller) error { return s.deps.Refuses(c.peer, c.ns) }

// Disks is the part of Deps about what is on the disks of spoke nodes.
type Disks interface {
	// Purges records what a node says, and returns an order for each namespace that it is barred from and knows of.
	Purges(ctx context.Context, p identity.Peer, r PurgeRequest) ([]PurgeOrder, error)
	// DiskKey returns the key of a node's disk, or Denied if the node or its spoke is revoked.
	DiskKey(ctx context.Context, p identity.Peer, r DiskKeyRequest) ([]byte, error)
}

// PurgeRequest is what a node says about its disk.
type PurgeRequest struct {
	Have    []string      `json:"have,omitempty"` // the namespaces that it has a directory for, but no grant
	Reports []PurgeReport `json:"reports,omitempty"`
}

// PurgeOrder tells a node that it is barred from a namespace.
type PurgeOrder struct {
	Namespace string      `json:"namespace"`
	Portals   []string    `json:"portals,omitempty"`
	Barred    fabric.Time `json:"barred,omitempty"`  // identifies the purge
	Due       bool        `json:"due,omitempty"`     // the hub waits for the node to confirm it
	Discard   bool        `json:"discard,omitempty"` // unpublished writes are to be deleted too
}

// PurgeReport answers a PurgeOrder. It confirms the purge unless it has unpublished files or a problem.
type PurgeReport struct {
	Namespace string      `json:"namespace"`
	Barred    fabric.Time `json:"barred"`
	Files     int         `json:"unpublished_files,omitempty"`
	Bytes     int64       `json:"unpublished_bytes,omitempty"`
	Discarded int         `json:"discarded_files,omitempty"`
	Problem   string      `json:"problem,omitempty"`
}

// DiskKeyRequest asks for the key of the caller's disk.
type DiskKeyRequest struct {
	Salt       []byte `json:"salt"`                 // 32 random bytes that the node keeps on its disk
	Decrypting bool   `json:"decrypting,omitempty"` // the node is turning encryption off
}

type disksServer struct {
	pb.UnimplementedDisksServer
	deps Disks
}

func (s disksServer) Purges(ctx context.Context, r *pb.JSON) (*pb.JSON, error) {
	return answerAboutDisk(ctx, r, s.deps.Purges)
}

func (s disksServer) Key(ctx context.Context, r *pb.JSON) (*pb.JSON, error) {
	return answerAboutDisk(ctx, r, s.deps.DiskKey)
}

func answerAboutDisk[Request, Reply any](
	ctx context.Context, r *pb.JSON, answer func(context.Context, identity.Peer, Request) (Reply, error),
) (*pb.JSON, error) {
	var request Request
	if len(r.Text) > maxDiskRequest || json.Unmarshal(r.Text, &request) != nil {
		return nil, fabric.Invalid
	}
	return jsonReply(answer(ctx, callerOf(ctx).peer, request))
}

func callJSON[Reply any](
	ctx context.Context, op string, method func(context.Context, *pb.JSON, ...grpc.CallOption) (*pb.JSON, error), request any,
) (reply Reply, err error) {
	text, err := json.Marshal(request)
	if err != nil {
		return reply, err
	}
	answer, err := method(ctx, &pb.JSON{Text: text})
	if err != nil {
		return reply, fromStatus(ctx, op, err)
	}
	err = json.Unmarshal(answer.Text, &reply)
	return reply, err
}

// Purges tells the hub what this node has and has purged, and returns the namespaces that it is barred from.
func (c *Client) Purges(ctx context.Context, r PurgeRequest) ([]PurgeOrder, error) {
	return callJSON[[]PurgeOrder](ctx, "ask what to purge", pb.NewDisksClient(route{c, "", calls}).Purges, r)
}

// DiskKey returns the key of this node's disk.
func (c *Client) DiskKey(ctx context.Context, r DiskKeyRequest) ([]byte, error) {
	return callJSON[[]byte](ctx, "ask for the disk key", pb.NewDisksClient(route{c, "", calls}).Key, r)
}
