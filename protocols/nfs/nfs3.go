package nfs

import (
	"context"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// procedures are NFSv3's, by number. Each decodes all arguments first.
var procedures = [...]func(s *Server, ctx context.Context, r *vfs.Request) uint32{
	0:  func(*Server, context.Context, *vfs.Request) uint32 { return rpc.AcceptSuccess },
	1:  (*Server).getattr,
	2:  (*Server).setattr,
	3:  (*Server).lookup,
	4:  (*Server).access,
	5:  (*Server).readlink,
	6:  (*Server).read,
	7:  (*Server).write,
	8:  (*Server).create,
	9:  (*Server).mkdir,
	10: (*Server).symlink,
	11: (*Server).mknod,
	12: (*Server).remove,
	13: (*Server).rmdir,
	14: (*Server).rename,
	15: (*Server).link,
	16: (*Server).readdir,
	17: (*Server).readdirplus,
	18: (*Server).fsstat,
	19: (*Server).fsinfo,
	20: (*Server).pathconf,
	21: (*Server).commit,
}

// nfs answers NFS version 3, and passes version 4 on.
func (s *Server) nfs(ctx context.Context, r *vfs.Request) uint32 {
	defer s.exports.Stale.NoteOutcome(r)
	if r.Version == 4 {
		return s.v4.Answer(ctx, r)
	}
	if r.Proc >= uint32(len(procedures)) {
		return rpc.AcceptProcUnavail
	}
	if r.Conn != nil && r.Proc != 0 {
		defer func() { r.Conn.Version3.Add(r.DataLen(), r.Written) }()
	}
	r.NonIdempotent = r.Proc >= firstNonIdempotent && r.Proc <= lastNonIdempotent
	if r.Conn != nil && (r.NonIdempotent || r.Proc == procSetattr) {
		// The first copy of a retransmitted call gives the reply; others would only use up the connection's slots.
		if _, r.Silent = r.Conn.Changing.LoadOrStore(r.XID, nil); r.Silent {
			return rpc.AcceptSuccess
		}
		defer r.Conn.Changing.Delete(r.XID)
		defer func() { r.Silent = r.Err != nil && r.DropIfAbandoned() }()
		ctx = r.WithoutDeadline(ctx)
	}
	return s.runMeasured(ctx, r)
}

// decodeHandle decodes a file handle. It is resolved only after all arguments have been decoded.
func decodeHandle(d *xdr.Decoder) []byte { return d.Opaque(64) }

// fail appends the status of an error, and logs those that are our own fault.
func (s *Server) fail(r *vfs.Request, err error) {
	r.Err = err
	st := vfs.StatusFor(err)
	if st == nfsv3.NFS3ERR_JUKEBOX && r.Portal != nil && vfs.FailAfterPassed(r.Portal) {
		st = nfsv3.NFS3ERR_IO
	}
	if st == nfsv3.NFS3ERR_SERVERFAULT {
		s.log.Error("nfs: internal error", "procedure", r.Proc, "client", r.From, "error", err)
	}
	r.Out.Uint32(uint32(st))
}

// failAttr answers an error whose reply carries the object's attributes.
func (s *Server) failAttr(ctx context.Context, r *vfs.Request, o *vfs.Object, err error) uint32 {
	s.fail(r, err)
	encodePost(&r.Out, o.Stat(ctx), o.Numbering)
	return rpc.AcceptSuccess
}

// failWcc answers an error whose reply carries wcc_data: nothing changed.
func (s *Server) failWcc(ctx context.Context, r *vfs.Request, o *vfs.Object, err error) uint32 {
	s.fail(r, err)
	c := o.Unchanged(ctx)
	encodeWcc(&r.Out, &c, o.Numbering)
	return rpc.AcceptSuccess
}

func (s *Server) getattr(ctx context.Context, r *vfs.Request) uint32 {
	h := decodeHandle(&r.In)
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	o, err := s.exports.Resolve(ctx, r, h)
	var a fabric.Attr
	if err == nil {
		a, err = o.LinkedAttr(ctx)
	}
	s.fail(r, err)
	if err == nil {
		encodeAttr(&r.Out, &a, o.Numbering)
	}
	return rpc.AcceptSuccess
}

func (s *Server) setattr(ctx context.Context, r *vfs.Request) uint32 {
	h, set := decodeHandle(&r.In), decodeSattr(&r.In)
	if r.In.Bool() {
		r.NonIdempotent = true
		set.Set |= fabric.SetGuard
		set.Guard = decodeTime(&r.In)
	}
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	o, err := s.exports.Resolve(ctx, r, h)
	var c fabric.Change
	if err == nil {
		c, err = o.FS.SetAttr(ctx, o.Ino, set)
	}
	if err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	r.Out.Uint32(0)
	encodeWcc(&r.Out, &c, o.Numbering)
	return rpc.AcceptSuccess
}

func (s *Server) lookup(ctx context.Context, r *vfs.Request) uint32 {
	h, name := decodeHandle(&r.In), r.In.Text()
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	o, err := s.exports.Resolve(ctx, r, h)
	var a fabric.Attr
	if err == nil {
		a, err = o.FS.Lookup(ctx, o.Ino, name)
	}
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	r.Out.Uint32(0)
	fh := o.Portal.Handle(a.Ino)
	r.Out.Opaque(fh[:])
	encodePost(&r.Out, &a, o.Numbering)
	encodePost(&r.Out, o.Stat(ctx), o.Numbering)
	return rpc.AcceptSuccess
}

func (s *Server) access(ctx context.Context, r *vfs.Request) uint32 {
	h, want := decodeHandle(&r.In), r.In.Uint32()
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	o, err := s.exports.Resolve(ctx, r, h)
	var a fabric.Attr
	var got fabric.Perm
	if err == nil {
		a, err = o.FS.Stat(ctx, o.Ino)
	}
	if err == nil {
		got, err = o.FS.Access(ctx, o.Ino, fabric.PermRead|fabric.PermWrite|fabric.PermExec)
	}
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	r.Out.Uint32(0)
	encodePost(&r.Out, &a, o.Numbering)
	r.Out.Uint32(want & vfs.AccessOf(a.Type == fabric.TypeDir, got))
	return rpc.AcceptSuccess
}

func (s *Server) readlink(ctx context.Context, r *vfs.Request) uint32 {
	h := decodeHandle(&r.In)
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	o, err := s.exports.Resolve(ctx, r, h)
	var target string
	if err == nil {
		target, err = o.FS.ReadLink(ctx, o.Ino)
	}
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	r.Out.Uint32(0)
	encodePost(&r.Out, o.Stat(ctx), o.Numbering)
	r.Out.Text(target)
	return rpc.AcceptSuccess
}

// The procedures from CREATE to LINK must not take effect twice. Nor must a SETATTR with a guard, because its own
// effect breaks the guard.
const (
	firstNonIdempotent = 8
	lastNonIdempotent  = 15
	procSetattr        = 2
)
