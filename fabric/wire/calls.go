package wire

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// fabricServer translates calls of the Fabric service.
type fabricServer struct {
	pb.UnimplementedFabricServer
	s *Server
}

// bounded refuses lists that are too long.
func (f fabricServer) bounded(n int) error {
	if n > f.s.cfg.MaxItems {
		return &fabric.Error{Op: "call", Code: fabric.Invalid}
	}
	return nil
}

func getVersions(r *pb.HelloRequest) fabric.Versions {
	return fabric.Versions{Min: r.GetMin(), Max: r.GetMax()}
}

func (f fabricServer) Hello(_ context.Context, r *pb.HelloRequest) (*pb.HelloReply, error) {
	ours, theirs := f.s.cfg.Speaks, getVersions(r)
	v := min(theirs.Max, ours.Max)
	if !ours.Has(v) || !theirs.Has(v) {
		return nil, &fabric.Error{
			Op: "hello", Code: fabric.Unsupported,
			Err: fmt.Errorf("the node speaks %v and the hub %v: upgrade the older one", theirs, ours),
		}
	}
	if err := f.s.deps.Greet(theirs); err != nil {
		return nil, err
	}
	return &pb.HelloReply{Version: v}, nil
}

func (f fabricServer) Join(ctx context.Context, r *pb.JoinRequest) (*pb.JoinReply, error) {
	cert, ca, err := f.s.deps.Join(ctx, identity.HashSecret(r.Secret), r.Spoke, r.Node, r.Csr)
	if err != nil {
		return nil, err
	}
	return &pb.JoinReply{Cert: cert, Ca: ca}, nil
}

func (f fabricServer) JoinHub(ctx context.Context, r *pb.JoinHubRequest) (*pb.JoinHubReply, error) {
	authority, cluster, err := f.s.deps.JoinHub(ctx, identity.HashSecret(r.Secret), r.Member)
	if err != nil {
		return nil, err
	}
	return &pb.JoinHubReply{Authority: authority, Cluster: cluster}, nil
}

func (f fabricServer) Site(ctx context.Context, _ *pb.SiteRequest) (*pb.SiteReply, error) {
	site, err := f.s.deps.Site(ctx, callerOf(ctx).peer)
	if err != nil {
		return nil, err
	}
	f.s.introduce(ctx)
	return &pb.SiteReply{Site: site}, nil
}

func (f fabricServer) Connect(ctx context.Context, r *pb.ConnectRequest) (*pb.ConnectReply, error) {
	var old namespace.Ticket
	if len(r.Old) > 0 {
		var err error
		if old, err = namespace.DecodeTicket(r.Old); err != nil {
			return nil, err
		}
	}
	p, session, t, info, lease, err := f.s.open(ctx, callerOf(ctx).peer, getVersions(r.Speaks), r.Namespace, old)
	if err != nil {
		return nil, err
	}
	f.s.remember(f.s.newCachedSession(p, r.Namespace, t, session))
	return &pb.ConnectReply{Ticket: namespace.AppendTicket(nil, &t), Info: namespace.AppendInfo(nil, &info), Lease: putLease(lease)}, nil
}

// Resume has nothing left to do, because admitting the call has already found the session.
func (f fabricServer) Resume(context.Context, *pb.ResumeRequest) (*pb.Empty, error) {
	return &pb.Empty{}, nil
}

func (f fabricServer) Renew(ctx context.Context, r *pb.RenewRequest) (*pb.Lease, error) {
	if hasKey(ctx, uploadsWaitKey) {
		uploadsWait(callerOf(ctx).session)
	}
	// The session itself limits the number of open files.
	l, err := callerOf(ctx).session.Renew(ctx, fabric.Term(r.Dropped), each(r.Open, getIno))
	if err != nil {
		return nil, err
	}
	return putLease(l), nil
}

func (f fabricServer) Acquire(ctx context.Context, r *pb.AcquireRequest) (*pb.AcquireReply, error) {
	if err := f.bounded(len(r.Wants)); err != nil {
		return nil, err
	}
	session, wants := callerOf(ctx).session, each(r.Wants, getWant)
	reply := &pb.AcquireReply{}
	for size, first := 0, true; first || len(wants) > 0; first = false {
		part := wants[:min(len(wants), acquireBatch)]
		g, n, err := session.Acquire(ctx, part)
		if err == nil && (len(g) != len(part) || len(n) != len(part)) {
			err = &fabric.Error{Op: "acquire", Code: fabric.Internal}
		}
		if err != nil && !first {
			break // the caller asks for the rest and gets the error then
		}
		if err != nil {
			return nil, err
		}
		for i := range n {
			p := namespace.AppendInode(nil, &n[i])
			grant := putGrant(g[i])
			if size += len(p) + grantSize + len(grant.Report); size > maxPage && len(reply.Inodes) > 0 {
				return reply, nil // the remaining grants stay recorded, and the caller asks again
			}
			reply.Grants = append(reply.Grants, grant)
			reply.Inodes = append(reply.Inodes, p)
		}
		wants = wants[len(part):]
	}
	return reply, nil
}

const (
	// acquireBatch is how many wants are passed to the session at a time. With the largest inodes that takes 40 MiB.
	acquireBatch = 256
	// grantSize is an upper bound on the bytes that a grant without a report and its value's length take in a reply.
	grantSize = 64
)

func (f fabricServer) Lookup(ctx context.Context, r *pb.LookupRequest) (*pb.LookupReply, error) {
	if err := f.bounded(len(r.Path)); err != nil {
		return nil, err
	}
	path := each(r.Path, func(p []byte) string { return string(p) })
	g, found, err := callerOf(ctx).session.Lookup(ctx, fabric.Ino(r.Dir), path, int(min(r.Want, maxPage)))
	if err != nil {
		return nil, err
	}
	out := fitFound(found)
	told := map[fabric.Ino]bool{}
	for i := range out {
		told[found[i].Inode.Ino] = true
	}
	reply := &pb.LookupReply{Found: out}
	for _, x := range g {
		if told[x.Ino] || len(out) == len(found) { // never send a right without the state that it protects
			reply.Grants = append(reply.Grants, putGrant(x))
		}
	}
	return reply, nil
}

func (f fabricServer) List(ctx context.Context, r *pb.ListRequest) (*pb.ListReply, error) {
	from := fabric.Pos{After: fabric.Cookie(r.After), ByName: r.ByName, At: string(r.At)}
	g, page, eof, err := callerOf(ctx).session.List(ctx, fabric.Ino(r.Dir), from, int(min(r.N, uint32(f.s.cfg.MaxItems))))
	if err != nil {
		return nil, err
	}
	entries, cut := fitPage(page)
	return &pb.ListReply{Grants: each(g, putGrant), Page: entries, Eof: eof && !cut}, nil
}

func (f fabricServer) Peek(ctx context.Context, r *pb.PeekRequest) (*pb.PeekReply, error) {
	if err := f.bounded(len(r.Inos)); err != nil {
		return nil, err
	}
	n, err := callerOf(ctx).session.Peek(ctx, each(r.Inos, getIno))
	if err != nil {
		return nil, err
	}
	return &pb.PeekReply{Inodes: encodeAll(n, namespace.AppendInode)}, nil
}

func (f fabricServer) Access(ctx context.Context, r *pb.AccessRequest) (*pb.AccessReply, error) {
	if err := f.bounded(len(r.Inos)); err != nil {
		return nil, err
	}
	page, err := callerOf(ctx).session.Access(ctx, namespace.AccessQuery{Inos: each(r.Inos, getIno), After: r.After})
	if err != nil {
		return nil, err
	}
	return &pb.AccessReply{Page: namespace.AppendAccessPage(nil, &page)}, nil
}

func (f fabricServer) Release(ctx context.Context, r *pb.ReleaseRequest) (*pb.Empty, error) {
	if err := f.bounded(len(r.Grants)); err != nil {
		return nil, err
	}
	if err := callerOf(ctx).session.Release(ctx, each(r.Grants, getGrant)); err != nil {
		return nil, err
	}
	return &pb.Empty{}, nil
}

func (f fabricServer) Events(_ *pb.EventsRequest, stream pb.Fabric_EventsServer) error {
	ctx := stream.Context()
	for m, err := range callerOf(ctx).session.Events(ctx) {
		if err != nil {
			return err
		}
		e := putMessage(m)
		if e == nil {
			continue // a kind that this version does not carry
		}
		if err := stream.Send(e); err != nil {
			return err
		}
	}
	return fabric.Unavailable
}

func (f fabricServer) Ack(ctx context.Context, r *pb.AckRequest) (*pb.Empty, error) {
	if err := f.bounded(len(r.Acks)); err != nil {
		return nil, err
	}
	if err := callerOf(ctx).session.Ack(ctx, each(r.Acks, getAck)); err != nil {
		return nil, err
	}
	return &pb.Empty{}, nil
}

func (f fabricServer) Apply(ctx context.Context, r *pb.ApplyRequest) (*pb.ApplyReply, error) {
	c, err := namespace.DecodeCommand(r.Command)
	if err != nil {
		return nil, err
	}
	g, res, err := callerOf(ctx).session.Apply(ctx, c)
	if err != nil {
		return nil, err
	}
	return &pb.ApplyReply{Grants: each(g, putGrant), Result: namespace.AppendResult(nil, &res)}, nil
}

func (f fabricServer) Await(ctx context.Context, r *pb.AwaitRequest) (*pb.Empty, error) {
	if err := f.bounded(len(r.Locks)); err != nil {
		return nil, err
	}
	if err := callerOf(ctx).session.Await(ctx, fabric.Ino(r.Ino), each(r.Locks, getLock)); err != nil {
		return nil, err
	}
	return &pb.Empty{}, nil
}

func (f fabricServer) StatFS(ctx context.Context, r *pb.StatFSRequest) (*pb.StatFSReply, error) {
	u, err := callerOf(ctx).session.StatFS(ctx, fabric.Ino(r.Dir))
	if err != nil {
		return nil, err
	}
	return &pb.StatFSReply{Bytes: u.Bytes, FreeBytes: u.FreeBytes, Inodes: u.Inodes, FreeInodes: u.FreeInodes}, nil
}

func (f fabricServer) Close(ctx context.Context, _ *pb.CloseRequest) (*pb.Empty, error) {
	c := callerOf(ctx)
	if err := c.session.Close(ctx); err != nil {
		return nil, err
	}
	f.s.forget(c.key)
	return &pb.Empty{}, nil
}
