package meta

import (
	"maps"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Listing is one pass over a directory. It comes from the cache if the directory is completely cached. Otherwise its pages come
// from the hub, and complete the cache.
type Listing struct {
	Dir fabric.Ino
	Pos fabric.Pos // of the next page
	EOF bool       // no further page comes from the hub

	whole     *entryList // if not nil, the pages from Pos on come from it
	cachedDir *directory // the directory's cache before the first page, or nil
	partial   *partialListing
}

// partialListing collects the pages of a directory from its start on. It belongs to the directory rather than to
// one call, because an NFS client takes each part of a listing in a call of its own.
type partialListing struct {
	seen       map[string]entry
	upTo       fabric.Cookie
	ownChanges uint64 // directory.ownChanges at the start
}

// Collects reports whether the listing's pages can complete the cache.
func (l *Listing) Collects() bool { return l.cachedDir != nil }

// BeginListing starts a listing. Unless it is at EOF, the caller must get D if that is missing, and then call Collect.
func (c *Cache) BeginListing(dir fabric.Ino, from fabric.Pos) (l *Listing, missingD bool) {
	l = &Listing{Dir: dir, Pos: from}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.useCachedLocked(l)
	return l, !c.table.valid(dir, rights.D)
}

// Collect lets a listing begin or continue the directory's partial listing, if its position allows that.
func (c *Cache) Collect(l *Listing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.table.dir(l.Dir)
	if d == nil || l.Pos.ByName {
		return
	}
	if p := d.partial; p == nil || p.ownChanges != d.ownChanges || l.Pos.After > p.upTo {
		if l.Pos.After >= fabric.FirstCookie {
			return
		}
		d.partial = &partialListing{seen: map[string]entry{}, ownChanges: d.ownChanges}
		c.table.recountDir(d)
	}
	l.cachedDir = d
	l.partial = d.partial
}

// useCachedLocked takes the rest of a listing from the cache if the directory is complete and no name in it is changing.
func (c *Cache) useCachedLocked(l *Listing) {
	if d := c.table.dir(l.Dir); d != nil && d.complete && c.inflight.dirs[l.Dir] == 0 && !c.sess.rights.Suspended(l.Dir) {
		l.whole = d.list(l.Pos.ByName)
		l.EOF = true
	}
}

// CachedPage returns the next page of a listing, with attributes where R is valid. If there is none and the listing is not at
// EOF, the page must come from the hub.
func (c *Cache) CachedPage(l *Listing) []fabric.Entry {
	if !l.EOF { // the change that forced the listing to the hub may be over by now
		c.mu.Lock()
		c.useCachedLocked(l)
		c.mu.Unlock()
	}
	if l.whole == nil {
		return nil
	}
	var names []namedEntry
	for e := range l.whole.from(l.Pos) {
		if len(names) >= c.cfg.Page && e.cookie != names[len(names)-1].cookie { // only one page, because the caller may stop early
			break
		}
		names = append(names, e)
	}
	if len(names) == 0 {
		return nil
	}
	last := names[len(names)-1]
	l.Pos.After = last.cookie
	l.Pos.At = last.name + "\x00"
	return c.visibleEntries(l.Dir, names)
}

// visibleEntries converts cached names to entries, with attributes where R is valid.
func (c *Cache) visibleEntries(dir fabric.Ino, names []namedEntry) []fabric.Entry {
	out := make([]fabric.Entry, 0, len(names))
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range names {
		a := fabric.Attr{Ino: e.ino}
		if n := c.table.inodes[e.ino]; n != nil && n.valid() && c.inflight.attrs[e.ino] == 0 && c.table.valid(e.ino, rights.R) {
			a = c.table.attrOf(n)
			c.table.noteName(e.ino, dir, e.name)
		}
		out = append(out, fabric.Entry{Name: e.name, Cookie: e.cookie, Attr: a})
	}
	return out
}

// StorePage caches a page from the hub, advances the listing, and returns the entries as clients see them.
func (c *Cache) StorePage(ss *Session, l *Listing, grants []rights.Grant, page []namespace.Dirent, eof bool) []fabric.Entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range grants {
		c.acceptGrantLocked(ss, g)
	}
	unpublished := unpublishedIn(grants)
	after := l.Pos.After
	out := make([]fabric.Entry, 0, len(page))
	for i := range page {
		e := &page[i]
		attr := e.Inode.Attr
		if e.Inode.Type != fabric.TypeNone {
			attr = shownAttr(c.table.store(ss, &e.Inode), unpublished[e.Inode.Ino])
			c.table.noteName(e.Inode.Ino, l.Dir, e.Name)
		}
		out = append(out, fabric.Entry{Name: e.Name, Cookie: e.Cookie, Attr: attr})
		l.Pos.After, l.Pos.At = e.Cookie, e.Name+"\x00"
	}
	l.EOF = eof
	c.collectLocked(l, after, page)
	return out
}

// collectLocked adds the page that follows a cookie to the directory's partial listing. After the last page the
// directory is complete, provided that no page is missing, D was held without a break and no change of our own came
// in between.
func (c *Cache) collectLocked(l *Listing, after fabric.Cookie, page []namespace.Dirent) {
	d := c.table.dir(l.Dir)
	p := l.partial
	if d == nil || d != l.cachedDir || d.partial != p {
		return
	}
	gap := after >= fabric.FirstCookie && after > p.upTo // an earlier page arrived while the lease had lapsed
	if gap || d.ownChanges != p.ownChanges || len(p.seen)+len(page) > c.cfg.Entries {
		d.partial = nil
		c.table.recountDir(d)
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
	c.table.recountDir(d)
	c.table.trimEntries()
}

// Complete reports whether all entries of a directory are cached under D.
func (c *Cache) Complete(dir fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.table.dir(dir)
	return d != nil && d.complete
}
