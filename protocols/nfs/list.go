package nfs

import (
	"context"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// Cookies of the two names that fabric does not list; entries' own start at fabric.FirstCookie.
const (
	cookieDot    = 1
	cookieDotDot = 2
)

// listHead is the size of a reply without entries: status, attributes, verifier, end of list and EOF flag.
const listHead = 4 + 88 + 8 + 4 + 4

// page is a READDIR or READDIRPLUS reply that is being built.
type page struct {
	r    *vfs.Request
	o    *vfs.Object
	plus bool
	max  int // bytes of the reply
	dirs int // bytes of names, cookies and numbers; READDIRPLUS
	n    int // entries
}

// add appends an entry, and reports whether it fitted.
func (p *page) add(name string, cookie uint64, a *fabric.Attr) bool {
	names := 4 + 8 + 4 + len(name) + xdr.Pad(len(name)) + 8
	size := names
	if p.plus {
		size += 4 + 4 + 4 + fabric.HandleLen
		if a.Type != fabric.TypeNone {
			size += 84
		}
	}
	if size > p.max || p.plus && p.n > 0 && names > p.dirs {
		return false
	}
	p.max -= size
	p.dirs -= names
	p.n++
	e := &p.r.Out
	e.Uint32(1)
	e.Uint64(p.o.FileID(a.Ino))
	e.Text(name)
	e.Uint64(cookie)
	if p.plus {
		encodePost(e, a, p.o.Numbering)
		h := p.o.Portal.Handle(a.Ino)
		e.Uint32(1)
		e.Opaque(h[:])
	}
	return true
}

func (s *Server) readdir(ctx context.Context, r *vfs.Request) uint32 {
	h, cookie := decodeHandle(&r.In), r.In.Uint64()
	r.In.Uint64() // cookies never expire, so the verifier is ignored
	count := r.In.Uint32()
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	return s.list(ctx, r, h, cookie, page{r: r, max: int(min(count, uint32(s.cfg.MaxList)))})
}

func (s *Server) readdirplus(ctx context.Context, r *vfs.Request) uint32 {
	h, cookie := decodeHandle(&r.In), r.In.Uint64()
	r.In.Uint64()
	dirs, count := r.In.Uint32(), r.In.Uint32()
	if r.In.Bad {
		return rpc.AcceptGarbageArgs
	}
	limit := uint32(s.cfg.MaxList)
	return s.list(ctx, r, h, cookie, page{r: r, plus: true, dirs: int(min(dirs, limit)), max: int(min(count, limit))})
}

// list answers READDIR and READDIRPLUS.
func (s *Server) list(ctx context.Context, r *vfs.Request, h []byte, cookie uint64, p page) uint32 {
	o, err := s.exports.Resolve(ctx, r, h)
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	self, err := o.FS.Stat(ctx, o.Ino)
	if err == nil && self.Type != fabric.TypeDir {
		err = fabric.NotDir
	}
	if err != nil {
		return s.failAttr(ctx, r, &o, err)
	}
	p.o = &o
	p.max -= listHead
	start := len(r.Out.Buf)
	r.Out.Uint32(0)
	encodePost(&r.Out, &self, o.Numbering)
	r.Out.Uint64(0) // the verifier
	full, err := p.fill(ctx, cookie, &self)
	if err == nil && full && p.n == 0 {
		r.Out.Buf = r.Out.Buf[:start]
		r.Out.Uint32(uint32(nfsv3.NFS3ERR_TOOSMALL))
		encodePost(&r.Out, &self, o.Numbering)
		return rpc.AcceptSuccess
	}
	// Entries that were listed before an error are sent. The client gets the error with the next page.
	if err != nil && p.n == 0 {
		r.Out.Buf = r.Out.Buf[:start]
		return s.failAttr(ctx, r, &o, err)
	}
	r.Out.Uint32(0)
	r.Out.Bool(!full && err == nil)
	return rpc.AcceptSuccess
}

// fill adds the entries after a cookie; full if there are more than fit.
func (p *page) fill(ctx context.Context, cookie uint64, self *fabric.Attr) (full bool, err error) {
	if cookie < cookieDot && !p.add(".", cookieDot, self) {
		return true, nil
	}
	if cookie < cookieDotDot {
		up := fabric.Attr{Ino: self.Parent}
		if a, err := p.o.FS.Lookup(ctx, p.o.Ino, ".."); err == nil {
			up = a
		}
		if up.Ino == 0 {
			up.Ino = self.Ino
		}
		if !p.add("..", cookieDotDot, &up) {
			return true, nil
		}
	}
	from := fabric.Pos{}
	if cookie >= uint64(fabric.FirstCookie) {
		from.After = fabric.Cookie(cookie)
	}
	for e, err := range p.o.FS.ReadDir(ctx, p.o.Ino, from) {
		if err != nil {
			return false, err
		}
		if !p.add(e.Name, uint64(e.Cookie), &e.Attr) {
			return true, nil
		}
	}
	return false, nil
}
