package wire

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/startlist"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// FindStart implements spoke.Hub.
func (s *Conn) FindStart(ctx context.Context, q startlist.Query) (startlist.Answer, error) {
	r, err := s.fabric.FindStart(s.with(ctx), &pb.FindStartRequest{
		Root: uint64(q.Root), Uid: q.UID, Gid: q.GID, Groups: q.Groups, Recent: q.Recent.Encode(), Known: q.Known, MaxBytes: q.MaxBytes,
	})
	if err != nil || r.Id == 0 {
		return startlist.Answer{}, fromStatus(ctx, "find start", err)
	}
	l, err := startlist.Decode(r.List)
	if err != nil {
		return startlist.Answer{}, err
	}
	return startlist.Answer{ID: r.Id, List: l, Next: int(min(r.Next, startlist.MaxSteps))}, nil
}

// AddStart implements spoke.Hub.
func (s *Conn) AddStart(ctx context.Context, l startlist.List) error {
	_, err := s.fabric.AddStart(s.with(ctx), &pb.AddStartRequest{List: l.Encode()})
	return fromStatus(ctx, "add start", err)
}

func (f fabricServer) FindStart(ctx context.Context, r *pb.FindStartRequest) (*pb.FindStartReply, error) {
	recent, err := startlist.Decode(r.Recent)
	if err != nil {
		return nil, err
	}
	a, err := callerOf(ctx).session.FindStart(ctx, startlist.Query{
		Root: fabric.Ino(r.Root), UID: r.Uid, GID: r.Gid, Groups: r.Groups, Recent: recent, Known: r.Known, MaxBytes: r.MaxBytes,
	})
	if err != nil || a.ID == 0 {
		return &pb.FindStartReply{}, err
	}
	return &pb.FindStartReply{Id: a.ID, List: a.Encode(), Next: uint32(a.Next)}, nil
}

func (f fabricServer) AddStart(ctx context.Context, r *pb.AddStartRequest) (*pb.Empty, error) {
	l, err := startlist.Decode(r.List)
	if err != nil {
		return nil, err
	}
	return &pb.Empty{}, callerOf(ctx).session.AddStart(ctx, l)
}
