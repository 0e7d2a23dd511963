package wire

import (
	"context"
	"errors"
	"io"
	"iter"
	"time"

	"google.golang.org/grpc"

	"github.com/spokefs/spokefs/internal/stack"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// chunksServer translates calls of the Chunks service.
type chunksServer struct {
	pb.UnimplementedChunksServer
	s *Server
}

func (c chunksServer) Fetch(r *pb.FetchRequest, stream pb.Chunks_FetchServer) error {
	stack.GrowForBucket()
	class, err := getClass(r.Class)
	if err != nil {
		return err
	}
	refs, err := getRefs(r.Refs)
	if err != nil {
		return err
	}
	wanted, err := getSlices(refs, r.Slices)
	if err != nil {
		return err
	}
	bases, err := delta.DecodeBases(r.Bases, refs)
	if err != nil {
		return storage.ErrInvalid
	}
	how := transfer.Request{Class: class, Slices: wanted, Spent: bottleneck.Begin(nil)}
	if memory := c.s.admitBases(stream.Context(), class, bases); memory != nil {
		defer memory.release()
		how.Bases = bases
	}
	ctx := stream.Context()
	return c.reply(stream, how, callerOf(ctx).blobs.Fetch(ctx, how, refs))
}

func (c chunksServer) FetchRange(r *pb.FetchRangeRequest, stream pb.Chunks_FetchRangeServer) error {
	stack.Grow()
	class, err := getClass(r.Class)
	if err != nil {
		return err
	}
	root, ok := storage.DecodeRef(r.Root)
	if !ok || len(r.Root) != storage.RefLen {
		return storage.ErrInvalid
	}
	ctx, how := stream.Context(), transfer.Request{Class: class, Spent: bottleneck.Begin(nil)}
	return c.reply(stream, how, callerOf(ctx).blobs.FetchRange(ctx, how, root, r.Off, r.N))
}

type frameSender = grpc.ServerStreamingServer[pb.Frame]

// reply sends the blobs of a fetch, and then says where the time went.
func (c chunksServer) reply(stream frameSender, how transfer.Request, blobs iter.Seq2[storage.Blob, error]) error {
	spent, began := how.Spent, time.Now()
	err := send(stream, callerOf(stream.Context()).out, how.Class, blobs, spent)
	stream.SetTrailer(spentTrailer(spent.Split(time.Since(began)), c.s.cfg.CPUFull != nil && c.s.cfg.CPUFull()))
	return err
}

// send sends blobs as they arrive, after those of higher classes. Send has copied a blob by the time it returns.
func send(stream frameSender, out *sendOrder, c storage.Class, blobs iter.Seq2[storage.Blob, error], spent *bottleneck.Fetch) error {
	left := maxAheadWait
	for b, err := range blobs {
		f := putBlob(&b)
		if err != nil {
			if b.Ref.IsZero() {
				return err
			}
			f = &pb.Frame{Ref: f.Ref, Error: storageNumber(err)}
		}
		began := time.Now()
		if c == storage.ReadAhead || c == storage.Prefetch {
			out.pass(stream.Context(), c, left)
			left -= time.Since(began)
		} else {
			out.pass(stream.Context(), c, maxClassWait)
		}
		err := stream.Send(f)
		out.sent(c)
		if err != nil {
			return err
		}
		spent.Add(bottleneck.Link, time.Since(began))
	}
	return nil
}

// Put stores the incoming blobs in batches of bounded size. It keeps their order, so that children precede their
// manifest nodes.
func (c chunksServer) Put(stream pb.Chunks_PutServer) error {
	stack.Grow()
	ctx := stream.Context()
	admission, err := c.s.admitPut(stream)
	if err != nil {
		return err
	}
	defer admission.end()
	var class storage.Class
	var part []storage.Blob
	var held []*[]byte // the buffers of part
	total, size, want := 0, 0, -1
	flush := func() error {
		if len(part) == 0 {
			return nil
		}
		err := callerOf(ctx).blobs.Put(ctx, class, part, held...)
		part, held, size = nil, nil, 0
		return err
	}
	for {
		f := &inPutFrame{}
		err := stream.RecvMsg(f)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if want < 0 {
			if class, err = getClass(f.class); err != nil {
				return err
			}
			want = int(f.count)
		}
		b, err := getBlob(&f.Frame)
		if total++; err != nil || total > min(want, storage.MaxBatch) {
			return storage.ErrInvalid
		}
		if err := admission.receive(delta.Size(b), want-total); err != nil {
			return err
		}
		part, held = append(part, b), append(held, f.buf)
		if size += delta.Size(b); size >= c.s.cfg.MaxBatch {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	if want >= 0 && total != want {
		return storage.ErrInvalid // the stream ended early
	}
	if err := flush(); err != nil {
		return err
	}
	return stream.SendAndClose(&pb.Empty{})
}

func (c chunksServer) Missing(ctx context.Context, r *pb.MissingRequest) (*pb.MissingReply, error) {
	refs, err := getRefs(r.Refs)
	if err != nil {
		return nil, err
	}
	missing, err := callerOf(ctx).blobs.Missing(ctx, refs, nil)
	if err != nil {
		return nil, err
	}
	return &pb.MissingReply{Refs: putRefs(missing)}, nil
}
