package spoke

import (
	"context"
	"maps"
	"sort"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/prefetch"
)

// listing is one walk over a directory. It answers from what is known under D if that is all,
// else from pages of the hub, which it learns.
type listing struct {
	s       *Spoke
	dir     fabric.Ino
	pos     fabric.Pos
	known   []listed // what is left of a complete directory as it was at the start; nobody changes it
	eof     bool
	under   *directory // what was known under D before the first page, nil if nothing
	partial *partialListing
}

// partialListing collects the pages of a directory from its start on. It belongs to the directory rather than to
// one call, because an NFS client takes each part of a listing in a call of its own.
type partialListing struct {
	seen    map[string]entry
	upTo    fabric.Cookie
	changes uint64 // of our own in the directory, at the start
}

// eachEntry calls yield for the entries of a directory from a place on, until it returns false.
func (s *Spoke) eachEntry(ctx context.Context, dir fabric.Ino, from fabric.Pos, yield func(*fabric.Entry) bool) error {
	l, err := s.list(ctx, dir, from)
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
func (s *Spoke) list(ctx context.Context, dir fabric.Ino, from fabric.Pos) (*listing, error) {
	if l := s.staleListing(ctx, dir, from); l != nil {
		return l, nil
	}
	l := &listing{s: s, dir: dir, pos: from}
	s.mu.Lock()
	if l.fromKnown() {
		s.mu.Unlock()
		return l, nil
	}
	held := s.valid(dir, rights.D)
	s.mu.Unlock()
	if !held {
		if _, err := s.acquire(ctx, rights.Want{Ino: dir, Right: rights.R | rights.D}); err != nil {
			return nil, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.dir(dir); d != nil && !from.ByName {
		if p := d.partial; p != nil && p.changes == d.changes && from.After <= p.upTo {
			l.under, l.partial = d, p
		} else if from.After < fabric.FirstCookie {
			d.partial = &partialListing{seen: map[string]entry{}, changes: d.changes}
			l.under, l.partial = d, d.partial
		}
	}
	return l, nil
}

// fromKnown takes the rest of a listing from what is known, if that is all and none of it is changing. mu is held.
func (l *listing) fromKnown() bool {
	s := l.s
	d := s.dir(l.dir)
	if d == nil || !d.complete || s.flights.dirs[l.dir] != 0 || s.sess.held.Suspended(l.dir) {
		return false
	}
	l.known, l.eof = d.after(l.pos), true
	return true
}

// after gives the entries of a complete directory from a place on. mu is held.
func (d *directory) after(from fabric.Pos) []listed {
	d.sort()
	if from.ByName {
		i := sort.Search(len(d.byName), func(i int) bool { return d.byName[i].name >= from.At })
		return d.byName[i:]
	}
	i := sort.Search(len(d.byCookie), func(i int) bool { return d.byCookie[i].cookie > from.After })
	return d.byCookie[i:]
}

// shownOf gives entries as a listing shows them. Attributes are there as far as R covers them.
func (s *Spoke) shownOf(dir fabric.Ino, names []listed) []fabric.Entry {
	out := make([]fabric.Entry, 0, len(names))
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range names {
		a := fabric.Attr{Ino: e.ino}
		if n := s.inodes[e.ino]; n != nil && n.known && s.flights.attrs[e.ino] == 0 && s.valid(e.ino, rights.R) {
			a = s.attrOf(n)
			n.parent, n.kind = dir, prefetch.KindOf(e.name)
		}
		out = append(out, fabric.Entry{Name: e.name, Cookie: e.cookie, Attr: a})
	}
	return out
}

// sort makes the orders of a directory's entries. mu is held.
func (d *directory) sort() {
	if d.byCookie != nil {
		return
	}
	for name, e := range d.entries {
		if e.ino != 0 {
			d.byCookie = append(d.byCookie, listed{name, e})
		}
	}
	d.byName = append([]listed(nil), d.byCookie...)
	sort.Slice(d.byCookie, func(i, j int) bool { return d.byCookie[i].cookie < d.byCookie[j].cookie })
	sort.Slice(d.byName, func(i, j int) bool { return d.byName[i].name < d.byName[j].name })
}

// next gives the next page; empty at the end.
func (l *listing) next(ctx context.Context) ([]fabric.Entry, error) {
	if !l.eof { // it may have begun at the hub for the sake of one change, which is over
		l.s.mu.Lock()
		l.fromKnown()
		l.s.mu.Unlock()
	}
	var page []fabric.Entry
	var err error
	switch n := min(len(l.known), l.s.cfg.Page); {
	case n > 0: // a page at a time: who asks for the next one may be another call
		page, l.known = l.s.shownOf(l.dir, l.known[:n]), l.known[n:]
	case l.eof:
		return nil, nil
	default:
		if page, err = l.fetch(ctx); err != nil || len(page) == 0 {
			return nil, err
		}
	}
	return l.attributes(ctx, page)
}

// attributes fetches those that a page lacks, a batch at a time.
func (l *listing) attributes(ctx context.Context, page []fabric.Entry) ([]fabric.Entry, error) {
	const batch = 1024
	var wants []rights.Want
	var where []int
	flush := func() error {
		if len(wants) == 0 {
			return nil
		}
		states, err := l.s.acquireAll(ctx, wants)
		if err != nil {
			return err
		}
		for i, st := range states {
			if st.Ino != 0 {
				page[where[i]].Attr = st.Attr
			}
		}
		wants, where = wants[:0], where[:0]
		return nil
	}
	for i := range page {
		if page[i].Attr.Type != fabric.TypeNone {
			continue
		}
		wants, where = append(wants, rights.Want{Ino: page[i].Attr.Ino, Right: rights.R}), append(where, i)
		if len(wants) == batch {
			if err := flush(); err != nil {
				return nil, err
			}
		}
	}
	return page, flush()
}

// fetch asks the hub for a page and learns it.
func (l *listing) fetch(ctx context.Context) ([]fabric.Entry, error) {
	type answer struct {
		page []namespace.Dirent
		eof  bool
		ss   *session
		got  []rights.Grant
	}
	s := l.s
	a, err := call(ctx, s, func(ctx context.Context, ss *session) (answer, error) {
		grants, page, eof, err := ss.link.Hub.List(ctx, l.dir, l.pos, s.cfg.Page)
		return answer{page, eof, ss, grants}, err
	})
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range a.got {
		s.grant(a.ss, g)
	}
	out := make([]fabric.Entry, 0, len(a.page))
	for i := range a.page {
		e := &a.page[i]
		attr := e.Inode.Attr
		if e.Inode.Type != fabric.TypeNone {
			attr = s.learn(a.ss, &e.Inode)
			s.noteNameLocked(e.Inode.Ino, l.dir, e.Name)
		}
		out = append(out, fabric.Entry{Name: e.Name, Cookie: e.Cookie, Attr: attr})
		l.pos.After, l.pos.At = e.Cookie, e.Name+"\x00"
	}
	l.eof = a.eof
	l.collectLocked(a.page)
	return out, nil
}

// collectLocked adds a page to the directory's partial listing. After the last page the directory is complete,
// provided that D was held without a break and no change of our own came in between.
func (l *listing) collectLocked(page []namespace.Dirent) {
	d, p := l.s.dir(l.dir), l.partial
	if d == nil || d != l.under || d.partial != p {
		return
	}
	if d.changes != p.changes || len(p.seen)+len(page) > l.s.cfg.Entries {
		d.partial = nil
		return
	}
	for _, e := range page {
		p.seen[e.Name] = entry{ino: e.Inode.Ino, cookie: e.Cookie}
		p.upTo = max(p.upTo, e.Cookie)
	}
	if l.eof {
		maps.Copy(p.seen, d.entries) // what was pushed meanwhile may be newer than its page
		d.entries, d.complete, d.partial = p.seen, true, nil
		d.byCookie, d.byName = nil, nil
	}
	l.s.boundEntries(len(page))
}
