package wire

import (
	"context"
	"encoding/json"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
)

const (
	purgesMethod   = "/spokefs.v1.Disks/Purges"
	diskKeyMethod  = "/spokefs.v1.Disks/Key"
	maxDiskRequest = 512 << 10 // bytes of JSON
)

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

var disksService = grpc.ServiceDesc{
	ServiceName: "spokefs.v1.Disks",
	HandlerType: (*any)(nil),
	Methods:     []grpc.MethodDesc{disksMethod("Purges", Disks.Purges), disksMethod("Key", Disks.DiskKey)},
}

// disksMethod serves a method whose request and reply are JSON.
func disksMethod[Request, Reply any](
	name string, answer func(Disks, context.Context, identity.Peer, Request) (Reply, error),
) grpc.MethodDesc {
	handle := func(server any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		var text wrapperspb.BytesValue
		if err := decode(&text); err != nil {
			return nil, err
		}
		info := &grpc.UnaryServerInfo{Server: server, FullMethod: "/spokefs.v1.Disks/" + name}
		return intercept(ctx, &text, info, func(ctx context.Context, _ any) (any, error) {
			var request Request
			if len(text.Value) > maxDiskRequest || json.Unmarshal(text.Value, &request) != nil {
				return nil, fabric.Invalid
			}
			reply, err := answer(server.(*Server).deps, ctx, callerOf(ctx).peer, request)
			if err != nil {
				return nil, err
			}
			p, err := json.Marshal(reply)
			return wrapperspb.Bytes(p), err
		})
	}
	return grpc.MethodDesc{MethodName: name, Handler: handle}
}

func callJSON[Reply any](ctx context.Context, c *Client, op, method string, request any) (reply Reply, err error) {
	text, err := json.Marshal(request)
	if err != nil {
		return reply, err
	}
	var answer wrapperspb.BytesValue
	if err := (route{c, "", calls}).Invoke(ctx, method, wrapperspb.Bytes(text), &answer); err != nil {
		return reply, fromStatus(ctx, op, err)
	}
	err = json.Unmarshal(answer.Value, &reply)
	return reply, err
}

// Purges tells the hub what this node has and has purged, and returns the namespaces that it is barred from.
func (c *Client) Purges(ctx context.Context, r PurgeRequest) ([]PurgeOrder, error) {
	return callJSON[[]PurgeOrder](ctx, c, "ask what to purge", purgesMethod, r)
}

// DiskKey returns the key of this node's disk.
func (c *Client) DiskKey(ctx context.Context, r DiskKeyRequest) ([]byte, error) {
	return callJSON[[]byte](ctx, c, "ask for the disk key", diskKeyMethod, r)
}
