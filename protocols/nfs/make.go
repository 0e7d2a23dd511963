package nfs

import (
	"context"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// decodeDirOp decodes a diropargs3.
func decodeDirOp(d *xdr.Decoder) (dir []byte, name string) { return decodeHandle(d), d.Text() }

// How CREATE treats a name that exists.
const (
	createUnchecked = 0
	createGuarded   = 1
	createExclusive = 2
)

func (s *Server) create(ctx context.Context, r *vfs.Request) uint32 {
	h, name := decodeDirOp(&r.In)
	how := r.In.Uint32()
	spec := fabric.NodeSpec{Type: fabric.TypeFile}
	var set fabric.SetAttr
	switch how {
	case createUnchecked, createGuarded:
		set = decodeSattr(&r.In)
	case createExclusive:
		spec.Verifier = vfs.DecodeCreateVerifier(&r.In)
		set = vfs.ExclusiveAttrs
	default:
		return rpc.AcceptGarbageArgs
	}
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	return s.make(ctx, r, h, name, spec, set, how == createUnchecked)
}

func (s *Server) mkdir(ctx context.Context, r *vfs.Request) uint32 {
	h, name := decodeDirOp(&r.In)
	set := decodeSattr(&r.In)
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	return s.make(ctx, r, h, name, fabric.NodeSpec{Type: fabric.TypeDir}, set, false)
}

func (s *Server) symlink(ctx context.Context, r *vfs.Request) uint32 {
	h, name := decodeDirOp(&r.In)
	set := decodeSattr(&r.In)
	spec := fabric.NodeSpec{Type: fabric.TypeSymlink, Target: r.In.Text()}
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	return s.make(ctx, r, h, name, spec, set, false)
}

func (s *Server) mknod(ctx context.Context, r *vfs.Request) uint32 {
	h, name := decodeDirOp(&r.In)
	var spec fabric.NodeSpec
	var set fabric.SetAttr
	switch r.In.Uint32() {
	case 3:
		spec.Type = fabric.TypeBlock
	case 4:
		spec.Type = fabric.TypeChar
	case 6:
		spec.Type = fabric.TypeSocket
	case 7:
		spec.Type = fabric.TypeFifo
	}
	if spec.Type != fabric.TypeNone {
		set = decodeSattr(&r.In)
	}
	if spec.Type == fabric.TypeBlock || spec.Type == fabric.TypeChar {
		spec.Rdev = r.In.Uint64()
	}
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	if spec.Type == fabric.TypeNone {
		o, err := s.exports.Resolve(ctx, r, h)
		if err != nil {
			return s.failWcc(ctx, r, &o, err)
		}
		r.Out.Uint32(uint32(nfsv3.NFS3ERR_BADTYPE))
		c := o.Unchanged(ctx)
		encodeWcc(&r.Out, &c, o.Numbering)
		return rpc.AcceptSuccess
	}
	return s.make(ctx, r, h, name, spec, set, false)
}

// make answers the procedures that create an inode. With reuse, an existing regular file of that name is accepted.
func (s *Server) make(
	ctx context.Context, r *vfs.Request, h []byte, name string, spec fabric.NodeSpec, set fabric.SetAttr, reuse bool,
) uint32 {
	d, err := s.exports.Resolve(ctx, r, h)
	if err != nil {
		return s.failWcc(ctx, r, &d, err)
	}
	if c := fabric.CheckName(name); c != fabric.OK {
		return s.failWcc(ctx, r, &d, c) // Make would take an empty name for a temporary file
	}
	a, c, err := d.MakeInode(ctx, name, spec, set)
	if reuse && fabric.CodeOf(err) == fabric.Exist {
		c = d.Unchanged(ctx)
		a, err = d.ReuseFile(ctx, name, set)
	}
	if err != nil {
		return s.failWcc(ctx, r, &d, err)
	}
	r.Out.Uint32(0)
	fh := d.Portal.Handle(a.Ino)
	r.Out.Uint32(1)
	r.Out.Opaque(fh[:])
	encodePost(&r.Out, &a, d.Numbering)
	encodeWcc(&r.Out, &c, d.Numbering)
	return rpc.AcceptSuccess
}

func (s *Server) remove(ctx context.Context, r *vfs.Request) uint32 {
	return s.unlink(ctx, r, fabric.RemoveFile)
}

func (s *Server) rmdir(ctx context.Context, r *vfs.Request) uint32 {
	return s.unlink(ctx, r, fabric.RemoveDir)
}

func (s *Server) unlink(ctx context.Context, r *vfs.Request, k fabric.RemoveKind) uint32 {
	h, name := decodeDirOp(&r.In)
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	d, err := s.exports.Resolve(ctx, r, h)
	var c fabric.Change
	if err == nil {
		c, err = d.FS.Remove(ctx, d.Ino, name, k, fabric.Cond{})
	}
	if err != nil {
		return s.failWcc(ctx, r, &d, err)
	}
	r.Out.Uint32(0)
	encodeWcc(&r.Out, &c, d.Numbering)
	return rpc.AcceptSuccess
}

func (s *Server) rename(ctx context.Context, r *vfs.Request) uint32 {
	h1, old := decodeDirOp(&r.In)
	h2, name := decodeDirOp(&r.In)
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	from, err := s.exports.Resolve(ctx, r, h1)
	var to vfs.Object
	if err == nil {
		to, err = s.exports.Resolve(ctx, r, h2)
	}
	if err == nil && from.Portal.Name() != to.Portal.Name() {
		err = fabric.CrossDevice
	}
	var src, dst fabric.Change
	if err == nil {
		src, dst, err = from.FS.Rename(ctx, from.Ino, old, to.Ino, name, fabric.RenameReplace)
	}
	s.fail(r, err)
	if err != nil {
		src, dst = from.Unchanged(ctx), to.Unchanged(ctx)
	} else if dst.After.Type == fabric.TypeNone {
		dst = src // one directory, one change
	}
	encodeWcc(&r.Out, &src, from.Numbering)
	encodeWcc(&r.Out, &dst, to.Numbering)
	return rpc.AcceptSuccess
}

func (s *Server) link(ctx context.Context, r *vfs.Request) uint32 {
	h := decodeHandle(&r.In)
	hd, name := decodeDirOp(&r.In)
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	o, err := s.exports.Resolve(ctx, r, h)
	var d vfs.Object
	if err == nil {
		d, err = s.exports.Resolve(ctx, r, hd)
	}
	if err == nil && o.Portal.Name() != d.Portal.Name() {
		err = fabric.CrossDevice
	}
	var a fabric.Attr
	var c fabric.Change
	if err == nil {
		a, c, err = o.FS.Link(ctx, o.Ino, d.Ino, name)
	}
	s.fail(r, err)
	if err != nil {
		if at := o.Stat(ctx); at != nil {
			a = *at
		}
		c = d.Unchanged(ctx)
	}
	encodePost(&r.Out, &a, o.Numbering)
	encodeWcc(&r.Out, &c, d.Numbering)
	return rpc.AcceptSuccess
}
