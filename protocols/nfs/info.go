package nfs

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

// resolveOnlyArg decodes and resolves a handle that is a call's only argument. bad reports a malformed call.
func (s *Server) resolveOnlyArg(ctx context.Context, r *vfs.Request) (o vfs.Object, bad bool, err error) {
	h := decodeHandle(&r.In)
	if r.In.Bad {
		return o, true, nil
	}
	o, err = s.exports.Resolve(ctx, r, h)
	return o, false, err
}

func (s *Server) fsstat(ctx context.Context, r *vfs.Request) uint32 {
	o, bad, err := s.resolveOnlyArg(ctx, r)
	if bad {
		return rpc.AcceptGarbageArgs
	}
	var u fabric.Usage
	if err == nil {
		u, err = fabric.StatFSAt(ctx, o.FS, o.Ino)
	}
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	r.Out.Uint32(0)
	encodePost(&r.Out, o.Stat(ctx), o.Numbering)
	for _, v := range [...]int64{u.Bytes, u.FreeBytes, u.FreeBytes, u.Inodes, u.FreeInodes, u.FreeInodes} {
		r.Out.Uint64(uint64(max(v, 0)))
	}
	r.Out.Uint32(0) // it may change at any time
	return rpc.AcceptSuccess
}

func (s *Server) fsinfo(ctx context.Context, r *vfs.Request) uint32 {
	o, bad, err := s.resolveOnlyArg(ctx, r)
	if bad {
		return rpc.AcceptGarbageArgs
	}
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	io := uint32(s.cfg.MaxIO)
	r.Out.Uint32(0)
	encodePost(&r.Out, o.Stat(ctx), o.Numbering)
	for _, v := range [...]uint32{io, io, 4096, io, io, 4096, uint32(s.cfg.MaxList)} {
		r.Out.Uint32(v)
	}
	r.Out.Uint64(uint64(fabric.MaxFileSize))
	r.Out.Uint32(0) // times are exact to 1 ns
	r.Out.Uint32(1)
	r.Out.Uint32(0x01 | 0x02 | 0x08 | 0x10) // hard links, symbolic links, the same everywhere, times can be set
	return rpc.AcceptSuccess
}

func (s *Server) pathconf(ctx context.Context, r *vfs.Request) uint32 {
	o, bad, err := s.resolveOnlyArg(ctx, r)
	if bad {
		return rpc.AcceptGarbageArgs
	}
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	r.Out.Uint32(0)
	encodePost(&r.Out, o.Stat(ctx), o.Numbering)
	r.Out.Uint32(fabric.MaxLinks)
	r.Out.Uint32(fabric.MaxName)
	r.Out.Bool(true)  // longer names are refused, not cut
	r.Out.Bool(true)  // only root may give files away
	r.Out.Bool(false) // names keep their case
	r.Out.Bool(true)
	return rpc.AcceptSuccess
}
