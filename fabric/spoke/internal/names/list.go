package names

import (
	"maps"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Listing is one pass over a directory. It comes from the table if the directory is completely cached. Otherwise its pages come
// from the hub, and complete the table.
type Listing struct {
	Dir fabric.Ino
	Pos fabric.Pos // of the next page
	EOF bool       // no further page comes from the hub

	whole     *EntryList // if not nil, the pages from Pos on come from it
	cachedDir *Dir       // the directory's cache before the first page, or nil
	partial   *partialListing
}

// partialListing collects the pages of a directory from its start on. It belongs to the directory rather than to
// one call, because an NFS client takes each part of a listing in a call of its own.
type partialListing struct {
	seen       map[string]entry
	upTo       fabric.Cookie
	ownChanges uint64 // Dir.ownChanges at the start
}

// Collects reports whether the listing's pages can complete the table.
func (l *Listing) Collects() bool { return l.cachedDir != nil }

// UseCached takes the rest of a listing from the table if the directory is complete and no name in it is changing.
func (t *Table) UseCached(l *Listing) {
	d := t.Dir(l.Dir)
	if d.IsComplete() && !t.isDirChanging(l.Dir) {
		l.useWhole(d)
	}
}

func (l *Listing) useWhole(d *Dir) {
	l.whole = d.list(l.Pos.ByName)
	l.EOF = true
}

// Collect lets a listing begin or continue the directory's partial listing, if its position allows that.
func (t *Table) Collect(l *Listing) {
	d := t.Dir(l.Dir)
	if d == nil || l.Pos.ByName {
		return
	}
	continues := d.partial != nil && d.partial.ownChanges == d.ownChanges && l.Pos.After <= d.partial.upTo
	if !continues {
		if l.Pos.After >= fabric.FirstCookie {
			return
		}
		d.partial = &partialListing{seen: map[string]entry{}, ownChanges: d.ownChanges}
		t.recountDir(d)
	}
	l.cachedDir = d
	l.partial = d.partial
}

// NextCached advances a listing that comes from the table by about size names, and returns them with only their inodes' numbers.
// It may sort the directory, and does not use the table, so the caller should not hold the table's lock.
func (l *Listing) NextCached(size int) (page []fabric.Entry) {
	if l.whole == nil {
		return nil
	}
	l.whole.Sort()
	page = make([]fabric.Entry, 0, min(size, l.whole.tree.Len()))
	for name, b := range l.whole.From(l.Pos) {
		if len(page) >= size && b.Cookie != page[len(page)-1].Cookie { // only one page, because the caller may stop early
			break
		}
		page = append(page, fabric.Entry{Name: name, Cookie: b.Cookie, Attr: fabric.Attr{Ino: b.Ino}})
	}
	if len(page) > 0 {
		last := &page[len(page)-1]
		l.advance(last.Name, last.Cookie)
	}
	return page
}

func (l *Listing) advance(name string, cookie fabric.Cookie) {
	l.Pos.After = cookie
	l.Pos.At = name + "\x00"
}

// FillAttrs completes those entries of a page from NextCached on which R is valid.
func (t *Table) FillAttrs(dir fabric.Ino, page []fabric.Entry) {
	for i := range page {
		ino := page[i].Attr.Ino
		n := t.inodes[ino]
		if n.IsValid() && t.changing.attrs[ino] == 0 && t.Valid(ino, rights.R) {
			page[i].Attr = t.AttrOf(n)
			t.NoteName(ino, dir, page[i].Name)
		}
	}
}

// StorePage caches a page from the hub, advances the listing, and returns the entries as clients see them.
func (t *Table) StorePage(ss *Session, l *Listing, grants []rights.Grant, page []namespace.Dirent, eof bool) []fabric.Entry {
	unpublished := unpublishedIn(grants)
	after := l.Pos.After
	out := make([]fabric.Entry, 0, len(page))
	for i := range page {
		e := &page[i]
		attr := e.Inode.Attr
		if e.Inode.Type != fabric.TypeNone {
			attr = shownAttr(t.store(ss, &e.Inode), unpublished[e.Inode.Ino])
			t.NoteName(e.Inode.Ino, l.Dir, e.Name)
		}
		out = append(out, fabric.Entry{Name: e.Name, Cookie: e.Cookie, Attr: attr})
	}
	if len(out) > 0 {
		last := &out[len(out)-1]
		l.advance(last.Name, last.Cookie)
	}
	l.EOF = eof
	t.collectPage(l, after, page)
	return out
}

// collectPage adds the page that follows a cookie to the directory's partial listing. After the last page the
// directory is complete, provided that no page is missing, D was held without a break and no change of our own came
// in between.
func (t *Table) collectPage(l *Listing, after fabric.Cookie, page []namespace.Dirent) {
	d := t.Dir(l.Dir)
	p := l.partial
	if d == nil || d != l.cachedDir || d.partial != p {
		return
	}
	gap := after >= fabric.FirstCookie && after > p.upTo // an earlier page arrived while the lease had lapsed
	if gap || d.ownChanges != p.ownChanges || len(p.seen)+len(page) > t.cfg.Entries {
		d.partial = nil
		t.recountDir(d)
		return
	}
	for _, e := range page {
		p.seen[e.Name] = entry{ino: e.Inode.Ino, cookie: e.Cookie}
		p.upTo = max(p.upTo, e.Cookie)
	}
	if l.EOF {
		maps.Copy(p.seen, d.entries) // what was pushed meanwhile may be newer than its page
		d.entries = p.seen
		d.complete = true
		d.partial = nil
		d.byCookie, d.byName = nil, nil
	}
	t.recountDir(d)
	t.trimEntries()
}
