package wire

import (
	"context"
	"encoding/json"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// This file carries the signed URLs with which a node reads the bucket itself.

// Locator is the part of Deps that lets spokes read the bucket.
type Locator interface {
	// Locate returns signed ranges for those of refs that the peer can read from the bucket, or Denied if its grant does not
	// allow that.
	Locate(ctx context.Context, p identity.Peer, ns string, refs []storage.Ref) ([]direct.Range, error)
}

type bucketServer struct {
	pb.UnimplementedBucketServer
	deps Locator
}

func (s bucketServer) Locate(ctx context.Context, r *pb.Bytes) (*pb.JSON, error) {
	refs, err := getRefs(r.Value)
	if err != nil || len(refs) > direct.MaxRefs {
		return nil, fabric.Invalid
	}
	who := callerOf(ctx)
	return jsonReply(s.deps.Locate(ctx, who.peer, who.ns, refs))
}

// locate implements direct.Locate. It asks once, because a fetch from the hub follows any error and finds a node that works.
func (s *Conn) locate(ctx context.Context, refs []storage.Ref) (ranges []direct.Range, err error) {
	at := s.contentNode(true)
	call, cancel := at.bind(s.with(ctx))
	defer cancel()
	defer at.watch()()
	var reply *pb.JSON
	if err = at.node.negotiate(call); err == nil {
		reply, err = pb.NewBucketClient(at.node.conns[calls]).Locate(call, &pb.Bytes{Value: putRefs(refs)})
	}
	if err != nil {
		return nil, fromStatus(ctx, "ask the hub for signed URLs", err)
	}
	if json.Unmarshal(reply.Text, &ranges) != nil { // the error might quote a URL
		return nil, &fabric.Error{Op: "decode the hub's signed URLs", Code: fabric.Internal}
	}
	return ranges, nil
}

// fetchDirect yields the blobs that the node can read from the bucket, and adds them to got. It reports whether the hub
// must be asked for others.
func (b blobs) fetchDirect(
	ctx context.Context, how transfer.Request, refs []storage.Ref, got map[storage.Ref]bool, yield func(storage.Blob, error) bool,
) (more bool) {
	reader, n := b.s.c.cfg.DirectReader, &b.s.c.count
	needsHub := how.Slices != nil || len(how.Bases) > 0 // only the hub can make slices and deltas
	if reader == nil || len(refs) == 0 || needsHub {
		return true
	}
	began := time.Now()
	defer func() {
		if len(got) > 0 {
			rtt, _, _ := b.s.c.link()
			how.Spent.Add(bottleneck.Bucket, bucketTimeOf(time.Since(began), rtt, b.s.c.isCPUFull()))
		}
	}()
	for blob := range reader.Fetch(ctx, b.s.ns, how, refs, b.s.locate) {
		if got[blob.Ref] {
			continue
		}
		got[blob.Ref] = true
		n.messagesIn.Add(int64(len(blob.Data)))
		n.countBlobIn(blob)
		if !yield(blob, nil) {
			return false
		}
	}
	return len(got) < len(refs)
}
