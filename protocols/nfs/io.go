package nfs

import (
	"context"
	"math"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/splice"
)

// openFile opens an object. Execute permission allows reading, because that is how a client runs a program.
func (o *object) openFile(ctx context.Context, mode fabric.OpenMode) (fabric.File, error) {
	f, err := o.fs.Open(ctx, o.ino, mode)
	if mode&fabric.OpenWrite == 0 && fabric.CodeOf(err) == fabric.Denied {
		if p, e := o.fs.Access(ctx, o.ino, fabric.PermExec); e == nil && p != 0 {
			return o.portal.As(fabric.Cred{Origin: o.who.Origin}).Open(ctx, o.ino, fabric.OpenRead)
		}
	}
	return f, err
}

// open returns an open file for a READ or WRITE. The owner is exempt from the mode bits, because the client checked
// them when it opened or created the file.
func (s *Server) open(ctx context.Context, o *object, mode fabric.OpenMode) (*openFile, error) {
	want, key := fabric.PermRead, s.files.key(o.portal.Name(), o.ino, &o.who, mode)
	if mode == fabric.OpenWrite {
		want = fabric.PermWrite
	} else {
		key.hold = o.policy.OrphanHold
	}
	f, fresh, err := s.files.get(ctx, key, func() (fabric.File, error) {
		if _, err := o.linkedAttr(ctx); err != nil {
			return nil, err
		}
		return o.openFile(ctx, mode|fabric.OpenOwner)
	})
	if err != nil || fresh {
		return f, err
	}
	// The mode may have changed since it was opened.
	a, err := o.linkedAttr(ctx)
	switch {
	case err != nil:
	case mode == fabric.OpenWrite && o.policy.ReadOnly && !fabric.IsControlFile(f.file):
		err = fabric.ReadOnly
	case o.who.Owns(&a) || o.who.May(&a, want) != 0:
		return f, nil
	case mode == fabric.OpenRead && o.who.May(&a, fabric.PermExec) != 0:
		return f, nil
	default:
		err = fabric.Denied
	}
	s.files.put(f)
	return nil, err
}

func (s *Server) read(ctx context.Context, r *request) uint32 {
	h, off, count := r.in.handle(), r.in.u64(), r.in.u32()
	if r.in.bad {
		return acceptGarbageArgs
	}
	o, err := s.resolve(r, h)
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	f, err := s.open(ctx, &o, fabric.OpenRead)
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	defer s.files.put(f)
	n := 0
	if count = min(count, uint32(s.cfg.MaxIO)); count > 0 && off <= math.MaxInt64 {
		n, err = r.readData(ctx, f.file, int64(off), int(count))
	}
	var a fabric.Attr
	if err == nil {
		a, err = f.file.Stat(ctx)
	}
	if err != nil {
		r.dropData()
		return s.failAttr(ctx, r, &o, err)
	}
	r.out.u32(0)
	r.out.post(&a, o.fsid)
	r.out.u32(uint32(n))
	// A short read is the end, whatever the size is by now.
	r.out.boolean(n < int(count) || off+uint64(n) >= uint64(a.Size))
	r.out.u32(uint32(n))
	return acceptSuccess
}

// readData reads the data of a READ's reply into r.spliced or r.payload, and returns its length.
func (r *request) readData(ctx context.Context, f fabric.File, off int64, count int) (n int, err error) {
	if r.conn != nil && r.conn.socket != nil {
		if r.spliced = splice.Read(f, off, count); r.spliced != nil {
			return r.spliced.Len(), nil
		}
	}
	if r.data, err = r.s.mem.get(ctx, count); err != nil {
		return 0, err
	}
	if r.conn != nil && r.conn.hoarding() {
		return 0, fabric.Unavailable
	}
	if n, err = f.ReadAt(ctx, r.data.p, off); n > 0 {
		r.payload = r.data.p[:n]
	}
	return n, err
}

// The stability levels of a WRITE.
const (
	unstable = 0
	fileSync = 2
)

func (s *Server) write(ctx context.Context, r *request) uint32 {
	h, off, count, how := r.in.handle(), r.in.u64(), r.in.u32(), r.in.u32()
	data := r.in.opaque(s.cfg.MaxIO)
	if r.in.bad || how > fileSync || int(count) > len(data) {
		return acceptGarbageArgs
	}
	data = data[:count]
	o, err := s.resolve(r, h)
	if err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	if off > uint64(fabric.MaxFileSize)-uint64(count) {
		return s.failWcc(ctx, r, &o, fabric.TooBig)
	}
	// The verifier is read first, so that the client sees it change even if the data is lost right after the write.
	verifier := o.portal.Verifier()
	f, err := s.open(ctx, &o, fabric.OpenWrite)
	if err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	defer s.files.put(f)
	if err := s.locks.CheckWrite(ctx, r.from, o.portal, o.ino); err != nil { // after the open, which may outlast a session
		return s.failWcc(ctx, r, &o, err)
	}
	c, committed, err := r.writeData(ctx, f.file, data, int64(off), how != unstable)
	if err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	if len(data) == 0 {
		c = o.unchanged(ctx)
	}
	r.out.u32(0)
	r.out.wcc(&c, o.fsid)
	r.out.u32(count)
	r.out.u32(committed)
	r.out.u64(verifier)
	return acceptSuccess
}

// writeData carries out a WRITE, and returns the level of stability that it has reached.
func (r *request) writeData(
	ctx context.Context, f fabric.File, p []byte, off int64, stable bool,
) (c fabric.Change, level uint32, err error) {
	if len(p) > 0 {
		_, c, err = f.WriteAt(ctx, p, off)
	}
	if err == nil && stable {
		level = fileSync
		err = afterChange(f.Sync(r.withoutDeadline(ctx)))
	}
	if err == nil {
		r.written = len(p)
	}
	return c, level, err
}

func (s *Server) commit(ctx context.Context, r *request) uint32 {
	h := r.in.handle()
	r.in.u64() // the whole file is synced, whatever the range
	r.in.u32()
	if r.in.bad {
		return acceptGarbageArgs
	}
	o, err := s.resolve(r, h)
	if err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	before := o.unchanged(ctx)
	if err := o.fs.Sync(ctx, o.ino); err != nil {
		return s.failWcc(ctx, r, &o, err)
	}
	// The verifier is read after the sync, so that it reflects any loss before it.
	verifier := o.portal.Verifier()
	c := o.unchanged(ctx)
	if before.After.Type != fabric.TypeNone {
		c.Before = before.Before
	}
	r.out.u32(0)
	r.out.wcc(&c, o.fsid)
	r.out.u64(verifier)
	return acceptSuccess
}
