package nfs

import (
	"context"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"

	"github.com/spokefs/spokefs/fabric"
)

// object is an inode that a call named by its handle, as the caller sees it.
type object struct {
	portal fabric.Portal
	policy fabric.Policy
	who    fabric.Cred
	fs     fabric.FS
	ino    fabric.Ino
	fsid   uint64
}

// procedures are NFSv3's, by number. Each decodes all arguments first.
var procedures = [...]func(s *Server, ctx context.Context, r *request) uint32{
	0:  func(*Server, context.Context, *request) uint32 { return acceptSuccess },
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
func (s *Server) nfs(ctx context.Context, r *request) uint32 {
	if r.version == 4 {
		return s.nfs4(ctx, r)
	}
	if r.proc >= uint32(len(procedures)) {
		return acceptProcUnavail
	}
	r.nonIdempotent = r.proc >= firstNonIdempotent && r.proc <= lastNonIdempotent
	if r.conn != nil && (r.nonIdempotent || r.proc == procSetattr) {
		// The first copy of a retransmitted call gives the reply; others would only use up the connection's slots.
		if _, r.silent = r.conn.changing.LoadOrStore(r.xid, nil); r.silent {
			return acceptSuccess
		}
		defer r.conn.changing.Delete(r.xid)
		ctx = r.withoutDeadline(ctx)
	}
	return s.runMeasured(ctx, r)
}

// handle decodes a file handle. It is resolved only after all arguments have been decoded.
func (d *dec) handle() []byte { return d.opaque(64) }

// resolve finds what a handle names and checks that this client may use its portal.
func (s *Server) resolve(r *request, h []byte) (o object, err error) {
	o.portal, o.ino, err = s.portals.Resolve(h)
	if r.portal, r.ino = o.portal, o.ino; err != nil {
		return o, err
	}
	return s.admit(r, o.portal, o.ino)
}

// admit checks that this client may use a portal, and returns the caller's view of an inode in it.
func (s *Server) admit(r *request, p fabric.Portal, ino fabric.Ino) (o object, err error) {
	r.portal, r.ino = p, ino
	o = object{portal: p, ino: ino, policy: p.Policy()}
	if !r.admitted(&o.policy) {
		return o, r.refuse(o.portal, "/")
	}
	if o.who, err = s.caller(r, &o); err != nil {
		return o, err
	}
	o.who.Commit = fabric.CommitReply
	if r.nonIdempotent {
		o.who.Op = r.key(o.portal)
	}
	if o.policy.Audit {
		o.who.Origin = new(r.origin())
	}
	o.fs = o.portal.As(o.who)
	o.fsid = o.portal.ID()
	return o, nil
}

// statusFor returns the NFS status of an error. A call is canceled only if it has changed nothing and exceeded
// Config.Stuck, or if its connection is gone. In both cases the client will retry.
func statusFor(err error) nfsv3.Nfsstat3 {
	c := fabric.CodeOf(err)
	if c == fabric.Canceled {
		return nfsv3.NFS3ERR_JUKEBOX
	}
	st, _ := statusOf(c)
	return st
}

// failAfterPassed reports whether a portal's calls should fail rather than wait for the hub.
func failAfterPassed(p fabric.Portal) bool {
	age, lapsed := p.Lapsed()
	limit := p.Policy().FailAfter
	return lapsed && limit > 0 && age >= limit
}

// fail appends the status of an error, and logs those that are our own fault.
func (s *Server) fail(r *request, err error) {
	r.err = err
	st := statusFor(err)
	if st == nfsv3.NFS3ERR_JUKEBOX && r.portal != nil && failAfterPassed(r.portal) {
		st = nfsv3.NFS3ERR_IO
	}
	if st == nfsv3.NFS3ERR_SERVERFAULT {
		s.log.Error("nfs: internal error", "procedure", r.proc, "client", r.from, "error", err)
	}
	r.out.u32(uint32(st))
}

// stat returns an object's attributes for a reply, or nil if they are unavailable.
func (o *object) stat(ctx context.Context) *fabric.Attr {
	if o.fs == nil {
		return nil
	}
	a, err := o.fs.Stat(ctx, o.ino)
	if err != nil {
		return nil
	}
	return &a
}

// linkedAttr returns an object's attributes, or Stale if it has been unlinked. Another client may still have the inode
// open, but NFS clients can use an unlinked file only if the portal has OrphanHold.
func (o *object) linkedAttr(ctx context.Context) (fabric.Attr, error) {
	a, err := o.fs.Stat(ctx, o.ino)
	if err == nil && a.Nlink == 0 && (o.policy.OrphanHold == 0 || a.Type != fabric.TypeFile) {
		err = fabric.Stale
	}
	return a, err
}

// failAttr answers an error whose reply carries the object's attributes.
func (s *Server) failAttr(ctx context.Context, r *request, o *object, err error) uint32 {
	s.fail(r, err)
	r.out.post(o.stat(ctx), o.fsid)
	return acceptSuccess
}

// unchanged returns the wcc_data of an object that the call did not change.
func (o *object) unchanged(ctx context.Context) (c fabric.Change) {
	if a := o.stat(ctx); a != nil {
		c.Before, c.After = a.Version(), *a
	}
	return c
}

// failWcc answers an error whose reply carries wcc_data: nothing changed.
func (s *Server) failWcc(ctx context.Context, r *request, o *object, err error) uint32 {
	s.fail(r, err)
	c := o.unchanged(ctx)
	r.out.wcc(&c, o.fsid)
	return acceptSuccess
}

func (s *Server) getattr(ctx context.Context, r *request) uint32 {
	h := r.in.handle()
	if r.in.bad {
		return acceptGarbageArgs
	}
	o, err := s.resolve(r, h)
	var a fabric.Attr
	if err == nil {
		a, err = o.linkedAttr(ctx)
	}
	s.fail(r, err)
	if err == nil {
		r.out.attr(&a, o.fsid)
	}
	return acceptSuccess
}

func (s *Server) setattr(ctx context.Context, r *request) uint32 {
	h, set := r.in.handle(), r.in.sattr()
	if r.in.boolean() {
		r.nonIdempotent = true
		set.Set |= fabric.SetGuard
		set.Guard = r.in.time()
	}
	if r.in.bad {
		return acceptGarbageArgs
	}
	o, err := s.resolve(r, h)
	var c fabric.Change
	if err == nil {
		c, err = o.fs.SetAttr(ctx, o.ino, set)
	}
	if err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	r.out.u32(0)
	r.out.wcc(&c, o.fsid)
	return acceptSuccess
}

func (s *Server) lookup(ctx context.Context, r *request) uint32 {
	h, name := r.in.handle(), r.in.name()
	if r.in.bad {
		return acceptGarbageArgs
	}
	o, err := s.resolve(r, h)
	var a fabric.Attr
	if err == nil {
		a, err = o.fs.Lookup(ctx, o.ino, name)
	}
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	r.out.u32(0)
	fh := o.portal.Handle(a.Ino)
	r.out.opaque(fh[:])
	r.out.post(&a, o.fsid)
	r.out.post(o.stat(ctx), o.fsid)
	return acceptSuccess
}

// Bits of ACCESS.
const (
	accessRead    = 0x01
	accessLookup  = 0x02
	accessModify  = 0x04
	accessExtend  = 0x08
	accessDelete  = 0x10
	accessExecute = 0x20
)

// accessOf converts permissions to the bits of ACCESS.
func accessOf(dir bool, p fabric.Perm) (bits uint32) {
	if p&fabric.PermRead != 0 {
		bits |= accessRead
	}
	if p&fabric.PermWrite != 0 {
		bits |= accessModify | accessExtend
		if dir {
			bits |= accessDelete
		}
	}
	if p&fabric.PermExec != 0 {
		if dir {
			bits |= accessLookup
		} else {
			bits |= accessExecute
		}
	}
	return bits
}

func (s *Server) access(ctx context.Context, r *request) uint32 {
	h, want := r.in.handle(), r.in.u32()
	if r.in.bad {
		return acceptGarbageArgs
	}
	o, err := s.resolve(r, h)
	var a fabric.Attr
	var got fabric.Perm
	if err == nil {
		a, err = o.fs.Stat(ctx, o.ino)
	}
	if err == nil {
		got, err = o.fs.Access(ctx, o.ino, fabric.PermRead|fabric.PermWrite|fabric.PermExec)
	}
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	r.out.u32(0)
	r.out.post(&a, o.fsid)
	r.out.u32(want & accessOf(a.Type == fabric.TypeDir, got))
	return acceptSuccess
}

func (s *Server) readlink(ctx context.Context, r *request) uint32 {
	h := r.in.handle()
	if r.in.bad {
		return acceptGarbageArgs
	}
	o, err := s.resolve(r, h)
	var target string
	if err == nil {
		target, err = o.fs.ReadLink(ctx, o.ino)
	}
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	r.out.u32(0)
	r.out.post(o.stat(ctx), o.fsid)
	r.out.name(target)
	return acceptSuccess
}
