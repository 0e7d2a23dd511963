package remote

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
)

// listing is one pass over a directory.
type listing struct {
	*meta.Listing
	r       Resolver
	fetched bool // a page has come from the hub
}

// EachEntry calls yield for the entries of a directory from a position on, until yield returns false.
func (r Resolver) EachEntry(ctx context.Context, dir fabric.Ino, from fabric.Pos, yield func(*fabric.Entry) bool) error {
	l, err := r.list(ctx, dir, from)
	for err == nil {
		var page []fabric.Entry
		if page, err = l.next(ctx); err != nil || len(page) == 0 {
			break
		}
		for i := range page {
			if !yield(&page[i]) {
				return nil
			}
		}
	}
	return err
}

// list starts a listing. The caller has checked permissions.
func (r Resolver) list(ctx context.Context, dir fabric.Ino, from fabric.Pos) (*listing, error) {
	l := &listing{Listing: r.client.Meta.BeginListing(dir, from, r.MayBeStale()), r: r}
	if l.EOF {
		return l, nil
	}
	if l.MissingD {
		if _, err := r.Acquire(ctx, rights.Want{Ino: dir, Right: rights.R | rights.D}); err != nil {
			return nil, err
		}
	}
	l.Collect()
	return l, nil
}

// next returns the next page, which is empty at the end.
func (l *listing) next(ctx context.Context) (page []fabric.Entry, err error) {
	if page = l.CachedPage(); len(page) == 0 && !l.EOF {
		page, err = l.fetch(ctx)
	}
	if err != nil {
		return nil, err
	}
	return l.fillAttrs(ctx, page)
}

// fillAttrs fetches the attributes that a page lacks, in batches. Files that are held or gone stay without.
func (l *listing) fillAttrs(ctx context.Context, page []fabric.Entry) ([]fabric.Entry, error) {
	const batch = 1024
	r := l.r
	r.forStat = true
	var wants []rights.Want
	var where []int
	flush := func() error {
		if len(wants) == 0 {
			return nil
		}
		states, err := r.AcquireAll(ctx, wants)
		if err != nil {
			return err
		}
		for i, st := range states {
			if st.Ino != 0 {
				page[where[i]].Attr = st.Attr
			}
		}
		wants = wants[:0]
		where = where[:0]
		return nil
	}
	for i := range page {
		if page[i].Attr.Type != fabric.TypeNone {
			continue
		}
		wants = append(wants, rights.Want{Ino: page[i].Attr.Ino, Right: rights.R})
		where = append(where, i)
		if len(wants) == batch {
			if err := flush(); err != nil {
				return nil, err
			}
		}
	}
	return page, flush()
}

// laterPages is how many times larger the pages after the first are. Whoever reads on probably wants all, and each page
// costs a round trip.
const laterPages = 4

// fetch requests the next page from the hub and caches it.
func (l *listing) fetch(ctx context.Context) ([]fabric.Entry, error) {
	cl := l.r.client
	n := cl.Page
	if l.fetched {
		n *= laterPages
	}
	l.fetched = true
	return call(ctx, l.r, func(ctx context.Context, ss *Session) ([]fabric.Entry, error) {
		var grants []rights.Grant
		var page []namespace.Dirent
		var eof bool
		q, err := ask(ctx, ss, []fabric.Ino{l.Dir}, func() (reply []*fabric.Attr, err error) {
			grants, page, eof, err = ss.Hub.List(ctx, l.Dir, l.Pos, n)
			for i := range page {
				reply = append(reply, &page[i].Inode.Attr)
			}
			return reply, err
		})
		if err != nil {
			return nil, err
		}
		return q.StorePage(l.Listing, grants, page, eof), nil
	})
}

// ListAll caches all entries of a directory. It returns TooBig if that takes more than the given number of pages, and
// Unavailable if the entries are changing or cannot be cached.
func (cl *Client) ListAll(ctx context.Context, dir fabric.Ino, pages int) error {
	l, err := cl.Resolver().list(ctx, dir, fabric.Pos{})
	for ; err == nil && !l.EOF && l.Collects(); pages-- {
		if pages == 0 {
			return fabric.TooBig
		}
		_, err = l.fetch(ctx)
	}
	if err == nil && !cl.Meta.IsComplete(dir) {
		return fabric.Unavailable
	}
	return err
}
