package wire

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage/transfer"
)

// Conn is a session of this node, and implements spoke.Hub. It outlives connections, because each call carries the
// ticket. It is safe for concurrent use.
type Conn struct {
	c       *Client
	control pb.FabricClient // Renew, Events, Ack
	fabric  pb.FabricClient // the other calls
	id      fabric.SessionID
	ticket  string
	ns      string
	standIn string // see standInKey

	waits    *putWaits
	searched time.Time // when the last search for the leader began; Client.mu guards it

	applying atomic.Int32 // calls of Apply in progress
	mu       sync.Mutex   // guards pipe
	pipe     *pipeline
}

func (c *Client) conn(ns string, t namespace.Ticket) *Conn {
	return &Conn{c: c, id: t.Session, ns: ns, waits: &putWaits{}, ticket: string(namespace.AppendTicket(nil, &t)),
		control: pb.NewFabricClient(route{c, ns, control}), fabric: c.service(ns)}
}

// with adds the session's ticket to a call.
func (s *Conn) with(ctx context.Context) context.Context {
	if s.standIn != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, standInKey, s.standIn)
	}
	return metadata.AppendToOutgoingContext(s.c.positions.present(ctx, s.ns), ticketKey, s.ticket, namespaceKey, s.ns)
}

// Blobs returns the namespace's blobs.
func (s *Conn) Blobs() transfer.Blobs {
	if limiter := s.c.cfg.Limiter; limiter != nil {
		return limitedBlobs{blobs{s}, limiter}
	}
	return blobs{s}
}

// tooLong reports whether a reply did not fit into a message. A call that changes nothing is then split in two.
func tooLong(err error) bool {
	return status.Code(err) == codes.ResourceExhausted && problemOf(err) == nil
}

// Renew implements spoke.Hub.
func (s *Conn) Renew(ctx context.Context, dropped fabric.Term, open []fabric.Ino) (rights.Lease, error) {
	defer s.searchWhileLate()()
	call := s.waits.report(s.with(ctx), time.Now())
	r, err := s.control.Renew(call, &pb.RenewRequest{Dropped: uint64(dropped), Open: each(open, putIno)})
	if err != nil {
		if codeOf(ctx, err) == fabric.Unavailable {
			s.search(nil)
		}
		return rights.Lease{}, fromStatus(ctx, "renew", err)
	}
	return getLease(r), nil
}

// Acquire implements spoke.Hub: it answers for as many of w as fit in a message.
func (s *Conn) Acquire(ctx context.Context, w []rights.Want) ([]rights.Grant, []namespace.Inode, error) {
	r, err := s.fabric.Acquire(s.with(ctx), &pb.AcquireRequest{Wants: each(w, putWant)})
	if err != nil {
		return nil, nil, fromStatus(ctx, "acquire", err)
	}
	n, err := decodeAll(r.Inodes, namespace.DecodeInode)
	if err != nil {
		return nil, nil, err
	}
	if len(r.Grants) != len(n) || len(n) > len(w) || (len(n) == 0 && len(w) > 0) {
		return nil, nil, &fabric.Error{Op: "acquire", Code: fabric.Internal}
	}
	return each(r.Grants, getGrant), n, nil
}

// Lookup implements spoke.Hub. If a reply ends at a directory before the end of the path, it did not fit into a
// message, and the rest is looked up from there. If that fails, the granted rights stay recorded at the hub, as after a
// lost reply.
func (s *Conn) Lookup(ctx context.Context, dir fabric.Ino, path []string, want int) (g []rights.Grant, found []namespace.Found, err error) {
	for {
		g1, f, err := s.lookup(ctx, dir, path, want)
		if err == nil && (len(f) == 0 || len(f) > len(path)+1) {
			err = &fabric.Error{Op: "lookup", Ino: dir, Code: fabric.Internal}
		}
		if err != nil {
			return nil, nil, err
		}
		steps := len(f) - 1
		if last := len(found) - 1; last >= 0 {
			if f[0].Inode.Ino == 0 {
				return nil, nil, fabric.Unavailable // the directory is gone, so the path must be resolved again
			}
			found[last].Inode, f = f[0].Inode, f[1:]
		}
		g, found, path = append(g, g1...), append(found, f...), path[steps:]
		end := found[len(found)-1].Inode
		if len(path) == 0 || steps == 0 || end.Ino == 0 || end.Type != fabric.TypeDir {
			return g, found, nil
		}
		dir = end.Ino
	}
}

// lookup is one call.
func (s *Conn) lookup(ctx context.Context, dir fabric.Ino, path []string, want int) ([]rights.Grant, []namespace.Found, error) {
	r, err := s.fabric.Lookup(s.with(ctx), &pb.LookupRequest{Dir: uint64(dir),
		Path: each(path, func(s string) []byte { return []byte(s) }), Want: uint32(min(max(want, 0), maxPage))})
	if err != nil {
		return nil, nil, fromStatus(ctx, "lookup", err)
	}
	found, err := decodeAll(r.Found, namespace.DecodeFound)
	if err != nil {
		return nil, nil, err
	}
	return each(r.Grants, getGrant), found, nil
}

// List implements spoke.Hub.
func (s *Conn) List(ctx context.Context, dir fabric.Ino, from fabric.Pos, n int) ([]rights.Grant, []namespace.Dirent, bool, error) {
	r, err := s.fabric.List(s.with(ctx), &pb.ListRequest{Dir: uint64(dir), After: uint64(from.After), ByName: from.ByName,
		At: []byte(from.At), N: uint32(min(max(n, 0), s.c.cfg.MaxItems))})
	if err != nil {
		return nil, nil, false, fromStatus(ctx, "list", err)
	}
	page, err := decodeAll(r.Page, namespace.DecodeDirent)
	if err != nil {
		return nil, nil, false, err
	}
	return each(r.Grants, getGrant), page, r.Eof, nil
}

// Peek implements spoke.Hub.
func (s *Conn) Peek(ctx context.Context, inos []fabric.Ino) ([]namespace.Inode, error) {
	r, err := s.fabric.Peek(s.with(ctx), &pb.PeekRequest{Inos: each(inos, putIno)})
	if tooLong(err) && len(inos) > 1 {
		n, err := s.Peek(ctx, inos[:len(inos)/2])
		if err != nil {
			return nil, err
		}
		n2, err := s.Peek(ctx, inos[len(inos)/2:])
		return append(n, n2...), err
	}
	if err != nil {
		return nil, fromStatus(ctx, "peek", err)
	}
	return decodeAll(r.Inodes, namespace.DecodeInode)
}

// Release implements spoke.Hub.
func (s *Conn) Release(ctx context.Context, g []rights.Grant) error {
	_, err := s.fabric.Release(s.with(ctx), &pb.ReleaseRequest{Grants: each(g, putGrant)})
	return fromStatus(ctx, "release", err)
}

// Events implements spoke.Hub.
func (s *Conn) Events(ctx context.Context) iter.Seq2[rights.Message, error] {
	return func(yield func(rights.Message, error) bool) {
		call, cancel := context.WithCancel(ctx) // stopping the iteration ends the call
		defer cancel()
		stream, err := s.control.Events(s.with(call), &pb.EventsRequest{})
		if err != nil {
			yield(nil, fromStatus(ctx, "events", err))
			return
		}
		for {
			e, err := stream.Recv()
			if err != nil {
				yield(nil, fromStatus(ctx, "events", err))
				return
			}
			if m := getMessage(e); m != nil && !yield(m, nil) {
				return
			}
		}
	}
}

// Ack implements spoke.Hub.
func (s *Conn) Ack(ctx context.Context, a []rights.Ack) error {
	_, err := s.control.Ack(s.with(ctx), &pb.AckRequest{Acks: each(a, putAck)})
	return fromStatus(ctx, "ack", err)
}

// Apply implements spoke.Hub.
func (s *Conn) Apply(ctx context.Context, c namespace.Command) ([]rights.Grant, namespace.Result, error) {
	r, err := s.apply(ctx, namespace.AppendCommand(nil, &c))
	if err != nil {
		return nil, namespace.Result{}, fromStatus(ctx, "apply", err)
	}
	res, err := namespace.DecodeResult(r.Result)
	if err != nil { // the command has been applied, so this must not pass for a refusal
		return nil, namespace.Result{}, &fabric.Error{Op: "apply", Code: fabric.Unknown, Err: err}
	}
	return each(r.Grants, getGrant), res, nil
}

// Await implements spoke.Hub.
func (s *Conn) Await(ctx context.Context, ino fabric.Ino, locks []fabric.Lock) error {
	_, err := s.fabric.Await(s.with(ctx), &pb.AwaitRequest{Ino: uint64(ino), Locks: each(locks, putLock)})
	return fromStatus(ctx, "await", err)
}

// Access implements spoke.Hub.
func (s *Conn) Access(ctx context.Context, q namespace.AccessQuery) (namespace.AccessPage, error) {
	r, err := s.fabric.Access(s.with(ctx), &pb.AccessRequest{Inos: each(q.Inos, putIno), After: q.After})
	if err != nil {
		return namespace.AccessPage{}, fromStatus(ctx, "access", err)
	}
	return namespace.DecodeAccessPage(r.Page)
}

// StatFS implements spoke.Hub.
func (s *Conn) StatFS(ctx context.Context, dir fabric.Ino) (fabric.Usage, error) {
	r, err := s.fabric.StatFS(s.with(ctx), &pb.StatFSRequest{Dir: uint64(dir)})
	if err != nil {
		return fabric.Usage{}, fromStatus(ctx, "statfs", err)
	}
	return fabric.Usage{Bytes: r.Bytes, FreeBytes: r.FreeBytes, Inodes: r.Inodes, FreeInodes: r.FreeInodes}, nil
}

// Close implements spoke.Hub. The client stays open.
func (s *Conn) Close(ctx context.Context) error {
	_, err := s.fabric.Close(s.with(ctx), &pb.CloseRequest{})
	return fromStatus(ctx, "close", err)
}
