package nfs

import (
	"context"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"

	"github.com/spokefs/spokefs/fabric"
)

// modeOf returns the mode of a new inode.
func modeOf(t fabric.Type, set *fabric.SetAttr) uint16 {
	switch {
	case t == fabric.TypeSymlink:
		return 0o777
	case set.Set&fabric.SetMode != 0:
		return set.Mode
	case t == fabric.TypeDir:
		return 0o755
	}
	return 0o644
}

// exclusiveAttrs are those of an exclusive create that carries none. The real ones follow by SETATTR.
var exclusiveAttrs = fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600}

// createVerifier never returns 0, which to Make means none.
func (d *dec) createVerifier() uint64 { return max(d.u64(), 1) }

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
		spec.Verifier = r.in.createVerifier()
		set = exclusiveAttrs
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
	return s.make(ctx, r, h, name, fabric.NodeSpec{Type: fabric.TypeDir}, set, false)
}

func (s *Server) symlink(ctx context.Context, r *request) uint32 {
	h, name := r.in.dirOp()
	set := r.in.sattr()
	spec := fabric.NodeSpec{Type: fabric.TypeSymlink, Target: r.in.name()}
	if r.in.bad {
		return acceptGarbageArgs
	}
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

// makeInode creates an inode in the directory o, and then sets the attributes that Make does not take.
func (o *object) makeInode(ctx context.Context, name string, spec fabric.NodeSpec, set fabric.SetAttr) (fabric.Attr, fabric.Change, error) {
	spec.Mode = modeOf(spec.Type, &set)
	a, c, err := o.fs.Make(ctx, o.ino, name, spec)
	set.Set &^= fabric.SetMode
	if o.who.UID != 0 {
		set.Set &^= fabric.SetUID | fabric.SetGID // as on Linux, the caller owns the new inode
	}
	if spec.Type != fabric.TypeFile || set.Size == 0 {
		set.Set &^= fabric.SetSize
	}
	if err != nil || set.Set == 0 {
		return a, c, err
	}
	changed, err := o.fs.SetAttr(ctx, a.Ino, set)
	return changed.After, c, afterChange(err)
}

// reuseFile returns a regular file of the directory o, after truncating it if set has a size.
func (o *object) reuseFile(ctx context.Context, name string, set fabric.SetAttr) (fabric.Attr, error) {
	a, err := o.fs.Lookup(ctx, o.ino, name)
	if err == nil && a.Type != fabric.TypeFile {
		err = fabric.Exist
	}
	if set.Set &= fabric.SetSize; err != nil || set.Set == 0 {
		return a, err
	}
	changed, err := o.fs.SetAttr(ctx, a.Ino, set)
	return changed.After, err
}

// make answers the procedures that create an inode. With reuse, an existing regular file of that name is accepted.
func (s *Server) make(ctx context.Context, r *request, h []byte, name string, spec fabric.NodeSpec, set fabric.SetAttr, reuse bool) uint32 {
	d, err := s.resolve(r, h)
	if err != nil {
		return s.failWcc(ctx, r, &d, err)
	}
	if c := fabric.CheckName(name); c != fabric.OK {
		return s.failWcc(ctx, r, &d, c) // Make would take an empty name for a temporary file
	}
	a, c, err := d.makeInode(ctx, name, spec, set)
	if reuse && fabric.CodeOf(err) == fabric.Exist {
		c = d.unchanged(ctx)
		a, err = d.reuseFile(ctx, name, set)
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
