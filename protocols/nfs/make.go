package nfs

import (
	"context"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"

	"github.com/spokefs/spokefs/fabric"
)

// defaultMode is used if a call gives no mode.
const defaultMode = 0o644

// dirOp decodes a diropargs3.
func (d *dec) dirOp() (dir []byte, name string) { return d.handle(), d.name() }

// How CREATE treats a name that exists.
const (
	createUnchecked = 0
	createGuarded   = 1
	createExclusive = 2
)

func (s *Server) create(ctx context.Context, r *request) uint32 {
	h, name := r.in.dirOp()
	how := r.in.u32()
	spec := fabric.NodeSpec{Type: fabric.TypeFile}
	var set fabric.SetAttr
	switch how {
	case createUnchecked, createGuarded:
		set = r.in.sattr()
	case createExclusive:
		// Attributes follow by SETATTR. To Make, a zero verifier means none.
		spec.Verifier = max(r.in.u64(), 1)
		set = fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600}
	default:
		return acceptGarbageArgs
	}
	if r.in.bad {
		return acceptGarbageArgs
	}
	return s.make(ctx, r, h, name, spec, set, how == createUnchecked)
}

func (s *Server) mkdir(ctx context.Context, r *request) uint32 {
	h, name := r.in.dirOp()
	set := r.in.sattr()
	if r.in.bad {
		return acceptGarbageArgs
	}
	if set.Set&fabric.SetMode == 0 {
		set.Set, set.Mode = set.Set|fabric.SetMode, 0o755
	}
	return s.make(ctx, r, h, name, fabric.NodeSpec{Type: fabric.TypeDir}, set, false)
}

func (s *Server) symlink(ctx context.Context, r *request) uint32 {
	h, name := r.in.dirOp()
	set := r.in.sattr()
	spec := fabric.NodeSpec{Type: fabric.TypeSymlink, Target: r.in.name()}
	if r.in.bad {
		return acceptGarbageArgs
	}
	set.Set, set.Mode = set.Set|fabric.SetMode, 0o777
	return s.make(ctx, r, h, name, spec, set, false)
}

func (s *Server) mknod(ctx context.Context, r *request) uint32 {
	h, name := r.in.dirOp()
	var spec fabric.NodeSpec
	var set fabric.SetAttr
	switch r.in.u32() {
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
		set = r.in.sattr()
	}
	if spec.Type == fabric.TypeBlock || spec.Type == fabric.TypeChar {
		spec.Rdev = r.in.u64()
	}
	if r.in.bad {
		return acceptGarbageArgs
	}
	if spec.Type == fabric.TypeNone {
		o, err := s.resolve(r, h)
		if err != nil {
			return s.failWcc(ctx, r, &o, err)
		}
		r.out.u32(uint32(nfsv3.NFS3ERR_BADTYPE))
		c := o.unchanged(ctx)
		r.out.wcc(&c, o.fsid)
		return acceptSuccess
	}
	return s.make(ctx, r, h, name, spec, set, false)
}

// make creates an inode and then sets the attributes that Make does not take. With reuse, an existing regular file of
// that name is accepted, and truncated if set has a size.
func (s *Server) make(ctx context.Context, r *request, h []byte, name string, spec fabric.NodeSpec, set fabric.SetAttr, reuse bool) uint32 {
	spec.Mode = defaultMode
	if set.Set&fabric.SetMode != 0 {
		spec.Mode = set.Mode
	}
	d, err := s.resolve(r, h)
	if err != nil {
		return s.failWcc(ctx, r, &d, err)
	}
	if c := fabric.CheckName(name); c != fabric.OK {
		return s.failWcc(ctx, r, &d, c) // Make would take an empty name for a temporary file
	}
	a, c, err := d.fs.Make(ctx, d.ino, name, spec)
	made := err == nil
	switch {
	case err == nil:
		set.Set &^= fabric.SetMode
		if d.who.UID != 0 {
			set.Set &^= fabric.SetUID | fabric.SetGID // as on Linux, the caller owns the new inode
		}
		if spec.Type != fabric.TypeFile || set.Size == 0 {
			set.Set &^= fabric.SetSize
		}
	case reuse && fabric.CodeOf(err) == fabric.Exist:
		a, err = d.fs.Lookup(ctx, d.ino, name)
		if err == nil && a.Type != fabric.TypeFile {
			err = fabric.Exist
		}
		c = d.unchanged(ctx)
		set.Set &= fabric.SetSize
	}
	if err == nil && set.Set != 0 {
		var changed fabric.Change
		if changed, err = d.fs.SetAttr(ctx, a.Ino, set); err == nil {
			a = changed.After
		} else if made {
			err = afterChange(err)
		}
	}
	if err != nil {
		return s.failWcc(ctx, r, &d, err)
	}
	r.out.u32(0)
	fh := d.portal.Handle(a.Ino)
	r.out.u32(1)
	r.out.opaque(fh[:])
	r.out.post(&a, d.fsid)
	r.out.wcc(&c, d.fsid)
	return acceptSuccess
}

func (s *Server) remove(ctx context.Context, r *request) uint32 {
	return s.unlink(ctx, r, fabric.RemoveFile)
}

func (s *Server) rmdir(ctx context.Context, r *request) uint32 {
	return s.unlink(ctx, r, fabric.RemoveDir)
}

func (s *Server) unlink(ctx context.Context, r *request, k fabric.RemoveKind) uint32 {
	h, name := r.in.dirOp()
	if r.in.bad {
		return acceptGarbageArgs
	}
	d, err := s.resolve(r, h)
	var c fabric.Change
	if err == nil {
		c, err = d.fs.Remove(ctx, d.ino, name, k, fabric.Cond{})
	}
	if err != nil {
		return s.failWcc(ctx, r, &d, err)
	}
	r.out.u32(0)
	r.out.wcc(&c, d.fsid)
	return acceptSuccess
}

func (s *Server) rename(ctx context.Context, r *request) uint32 {
	h1, old := r.in.dirOp()
	h2, name := r.in.dirOp()
	if r.in.bad {
		return acceptGarbageArgs
	}
	from, err := s.resolve(r, h1)
	var to object
	if err == nil {
		to, err = s.resolve(r, h2)
	}
	if err == nil && from.portal.Name() != to.portal.Name() {
		err = fabric.CrossDevice
	}
	var src, dst fabric.Change
	if err == nil {
		src, dst, err = from.fs.Rename(ctx, from.ino, old, to.ino, name, fabric.RenameReplace)
	}
	s.fail(r, err)
	if err != nil {
		src, dst = from.unchanged(ctx), to.unchanged(ctx)
	} else if dst.After.Type == fabric.TypeNone {
		dst = src // one directory, one change
	}
	r.out.wcc(&src, from.fsid)
	r.out.wcc(&dst, to.fsid)
	return acceptSuccess
}

func (s *Server) link(ctx context.Context, r *request) uint32 {
	h := r.in.handle()
	hd, name := r.in.dirOp()
	if r.in.bad {
		return acceptGarbageArgs
	}
	o, err := s.resolve(r, h)
	var d object
	if err == nil {
		d, err = s.resolve(r, hd)
	}
	if err == nil && o.portal.Name() != d.portal.Name() {
		err = fabric.CrossDevice
	}
	var a fabric.Attr
	var c fabric.Change
	if err == nil {
		a, c, err = o.fs.Link(ctx, o.ino, d.ino, name)
	}
	s.fail(r, err)
	if err != nil {
		if at := o.stat(ctx); at != nil {
			a = *at
		}
		c = d.unchanged(ctx)
	}
	r.out.post(&a, o.fsid)
	r.out.wcc(&c, d.fsid)
	return acceptSuccess
}
