package wire

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// This file carries the calls with which a node writes packs to the bucket itself.

// PackRegistrar is the part of Deps that lets spokes write to the bucket.
type PackRegistrar interface {
	// Registry returns the registry of the peer's session, or Denied if its grant does not allow direct writes.
	Registry(p identity.Peer, ns string, session fabric.SessionID) (direct.Registry, error)
}

// packsServer translates calls of the Packs service. Each checks the grant again.
type packsServer struct {
	pb.UnimplementedPacksServer
	deps PackRegistrar
}

func (s packsServer) registry(ctx context.Context) (direct.Registry, error) {
	who := callerOf(ctx)
	return s.deps.Registry(who.peer, who.ns, who.key.id)
}

func (s packsServer) Begin(ctx context.Context, _ *pb.Empty) (*pb.BeginPackReply, error) {
	registry, err := s.registry(ctx)
	if err != nil {
		return nil, err
	}
	p, err := registry.Begin(ctx)
	return &pb.BeginPackReply{Key: p.Key, Checksum: string(p.Checksum), Secret: p.Secret, SecretId: p.SecretID}, err
}

func (s packsServer) Sign(ctx context.Context, r *pb.SignPackRequest) (*pb.SignPackReply, error) {
	registry, err := s.registry(ctx)
	if err != nil {
		return nil, err
	}
	u, err := registry.Sign(ctx, direct.Object{Key: r.Key, Size: r.Size, Algorithm: direct.Algorithm(r.Checksum), Sum: r.Sum})
	return &pb.SignPackReply{Url: string(u.URL), Headers: u.Headers, Echoed: u.Echoed}, err
}

func (s packsServer) End(ctx context.Context, r *pb.EndPackRequest) (*pb.Empty, error) {
	registry, err := s.registry(ctx)
	if err != nil {
		return nil, err
	}
	return &pb.Empty{}, registry.End(ctx, r.Key, r.Size)
}

// registry returns the hub's side of this session's direct writes.
func (s *Conn) registry() direct.Registry {
	return registry{s, pb.NewPacksClient(route{s.c, s.ns, calls})}
}

// registry implements direct.Registry over a session.
type registry struct {
	s     *Conn
	packs pb.PacksClient
}

func (r registry) Begin(ctx context.Context) (direct.Pack, error) {
	p, err := r.packs.Begin(r.s.with(ctx), &pb.Empty{})
	if err != nil {
		return direct.Pack{}, fromStatus(ctx, "register a pack", err)
	}
	return direct.Pack{Key: p.Key, Checksum: direct.Algorithm(p.Checksum), Secret: p.Secret, SecretID: p.SecretId}, nil
}

func (r registry) Sign(ctx context.Context, o direct.Object) (direct.Upload, error) {
	u, err := r.packs.Sign(r.s.with(ctx), &pb.SignPackRequest{Key: o.Key, Size: o.Size, Checksum: string(o.Algorithm), Sum: o.Sum})
	if err != nil {
		return direct.Upload{}, fromStatus(ctx, "ask the hub for a signed URL", err)
	}
	return direct.Upload{URL: direct.URL(u.Url), Headers: u.Headers, Echoed: u.Echoed}, nil
}

func (r registry) End(ctx context.Context, key string, size int64) error {
	_, err := r.packs.End(r.s.with(ctx), &pb.EndPackRequest{Key: key, Size: size})
	return fromStatus(ctx, "finish a pack", err)
}

// putDirect reports whether the node has stored a large upload in the bucket itself. Such a Put takes a place at the gate, which
// decides how many are in flight, but no connection to the hub.
func (b blobs) putDirect(ctx context.Context, gate *uploadGate, list []storage.Blob) (stored bool) {
	writer := b.s.c.cfg.DirectWriter
	if writer == nil || !writer.Takes(b.s.ns, list) {
		return false
	}
	sent, leave, err := gate.enter(ctx, heldSize(list), 0)
	if err != nil {
		return false
	}
	sent()
	defer func() { leave(stored) }()
	defer b.s.waits.begin(time.Now())()
	if !writer.Put(ctx, b.s.registry(), list) {
		return false
	}
	b.s.c.count.countDirectOut(list)
	return true
}
