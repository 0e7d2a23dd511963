package nfs

import (
	"context"
	"math"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

func (s *Server) read(ctx context.Context, r *vfs.Request) uint32 {
	h, off, count := decodeHandle(&r.In), r.In.Uint64(), r.In.Uint32()
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	o, err := s.exports.Resolve(ctx, r, h)
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	f, err := s.files.Open(ctx, &o, fabric.OpenRead)
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	defer s.files.Put(f)
	n := 0
	if count = min(count, uint32(s.cfg.MaxIO)); count > 0 && off <= math.MaxInt64 {
		r.Postpone = postponeRead
		n, err = r.ReadData(ctx, f.File, int64(off), int(count))
	}
	var a fabric.Attr
	if err == nil {
		a, err = f.File.Stat(ctx)
	}
	if err != nil {
		r.DropData()
		return s.failAttr(ctx, r, &o, err)
	}
	r.Out.Uint32(0)
	encodePost(&r.Out, &a, o.Numbering)
	r.Out.Uint32(uint32(n))
	// A short read is the end, whatever the size is by now.
	r.Out.Bool(n < int(count) || off+uint64(n) >= uint64(a.Size))
	r.Out.Uint32(uint32(n))
	return rpc.AcceptSuccess
}

// postponeRead replaces the reply to a READ by one that tells the client to try again.
func postponeRead(r *rpc.Request) {
	r.Out.Buf = rpc.AppendAccepted(r.Out.Buf[:rpc.MarkSize], r.XID, rpc.AcceptSuccess)
	r.Out.Uint32(uint32(nfsv3.NFS3ERR_JUKEBOX))
	encodePost(&r.Out, nil, vfs.Numbering{})
}

func (s *Server) write(ctx context.Context, r *vfs.Request) uint32 {
	h, off, count, how := decodeHandle(&r.In), r.In.Uint64(), r.In.Uint32(), r.In.Uint32()
	data := r.In.Opaque(s.cfg.MaxIO)
	if r.In.Bad || how > vfs.FileSync || int(count) > len(data) {
		return rpc.AcceptGarbageArgs
	}
	data = data[:count]
	o, err := s.exports.Resolve(ctx, r, h)
	if err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	if off > uint64(fabric.MaxFileSize)-uint64(count) {
		return s.failWcc(ctx, r, &o, fabric.TooBig)
	}
	if how == vfs.Unstable && s.forwardToWriter(r, &o, h) {
		r.Conn.Version3.Written.Add(int64(count)) // the writer does not list this client
		return rpc.AcceptSuccess
	}
	// The verifier is read first, so that the client sees it change even if the data is lost right after the write.
	verifier := o.Portal.Verifier()
	f, err := s.files.Open(ctx, &o, fabric.OpenWrite)
	if err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	defer s.files.Put(f)
	if err := s.locks.CheckWrite(ctx, r.From, o.Portal, o.Ino); err != nil { // after the open, which may outlast a session
		return s.failWcc(ctx, r, &o, err)
	}
	c, committed, err := r.WriteData(ctx, f.File, data, int64(off), how != vfs.Unstable)
	if err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	if len(data) == 0 {
		c = o.Unchanged(ctx)
	}
	r.Out.Uint32(0)
	encodeWcc(&r.Out, &c, o.Numbering)
	r.Out.Uint32(count)
	r.Out.Uint32(committed)
	r.Out.Uint64(verifier)
	return rpc.AcceptSuccess
}

func (s *Server) commit(ctx context.Context, r *vfs.Request) uint32 {
	h := decodeHandle(&r.In)
	r.In.Uint64() // the whole file is synced, whatever the range
	r.In.Uint32()
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	o, err := s.exports.Resolve(ctx, r, h)
	if err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	if s.forwardToWriter(r, &o, h) {
		return rpc.AcceptSuccess
	}
	before := o.Unchanged(ctx)
	if err := r.Commit(ctx, &o); err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	// The verifier is read after the sync, so that it reflects any loss before it.
	verifier := o.Portal.Verifier()
	c := o.Unchanged(ctx)
	if before.After.Type != fabric.TypeNone {
		c.Before = before.Before
	}
	r.Out.Uint32(0)
	encodeWcc(&r.Out, &c, o.Numbering)
	r.Out.Uint64(verifier)
	return rpc.AcceptSuccess
}
