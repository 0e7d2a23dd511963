package nfs

import (
	"cmp"
	"context"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
)

// listing is a READDIR reply that is being built.
type listing struct {
	c       *compound
	want    bitmap
	limit   int // of the length of c.out
	entries int
}

// numberAttrs are all that is known of an entry whose attributes are unavailable. The client asks for the rest if it
// needs them, so a file that another site holds does not hold up the listing.
var numberAttrs = bitmapOf(v4.FATTR4_FILEID, v4.FATTR4_MOUNTED_ON_FILEID)

// add appends an entry of o's portal if it fits.
func (l *listing) add(ctx context.Context, o *object, e *fabric.Entry) (fits bool, err error) {
	out, want := &l.c.out, l.want
	if e.Attr.Type == fabric.TypeNone {
		want = want.and(numberAttrs)
	}
	start := len(out.p)
	out.boolean(true)
	out.u64(uint64(e.Cookie))
	out.name(e.Name)
	if err := l.c.putAttrs(ctx, out, o, &e.Attr, want); err != nil || len(out.p) > l.limit {
		out.p = out.p[:start]
		return false, err
	}
	l.entries++
	return true, nil
}

// fill adds the entries after a cookie; full if there are more than fit.
func (l *listing) fill(ctx context.Context, after fabric.Cookie) (full bool, err error) {
	dir := &l.c.current
	if dir.root {
		return l.fillFromRoot(ctx, after)
	}
	for e, err := range dir.fs.ReadDir(ctx, dir.ino, fabric.Pos{After: after}) {
		if err != nil {
			return false, err
		}
		if fits, err := l.add(ctx, &dir.object, &e); !fits {
			return err == nil, err
		}
	}
	return false, nil
}

func (c *compound) readdir(ctx context.Context) error {
	after := fabric.Cookie(c.in.u64())
	c.in.u64() // cookies never expire, so the verifier is ignored
	c.in.u32() // a hint for the size of the names alone
	size, want := min(c.in.u32(), uint32(c.s.cfg.MaxList)), c.in.bitmap()
	if err := cmp.Or(c.needHandle(), checkReadable(want)); err != nil {
		return err
	}
	if after != 0 && after < fabric.FirstCookie {
		return fabric.BadCookie
	}
	const trailer = 8
	l := listing{c: c, want: want, limit: len(c.out.p) + int(size) - trailer}
	c.out.u64(0) // the verifier
	full, err := l.fill(ctx, after)
	switch {
	case l.entries > 0: // the client gets an error with the next page
	case err != nil:
		return err
	case full || len(c.out.p) > l.limit:
		return status(v4.NFS4ERR_TOOSMALL)
	}
	c.out.boolean(false)
	c.out.boolean(!full && err == nil)
	return nil
}
