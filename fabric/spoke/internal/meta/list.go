package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// BeginListing starts a listing. Unless it is at EOF, the caller must get D if that is missing, and then call Collect.
func (c *Cache) BeginListing(dir fabric.Ino, from fabric.Pos) (l *names.Listing, missingD bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l = &names.Listing{Dir: dir, Pos: from}
	c.names.UseCached(l)
	return l, !c.names.Valid(dir, rights.D)
}

// Collect lets a listing begin or continue the directory's partial listing, if its position allows that.
func (c *Cache) Collect(l *names.Listing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.Collect(l)
}

// CachedPage returns the next page of a listing, with attributes where R is valid. If there is none and the listing is not at
// EOF, the page must come from the hub.
func (c *Cache) CachedPage(l *names.Listing) []fabric.Entry {
	if !l.EOF { // the change that forced the listing to the hub may be over by now
		c.mu.Lock()
		c.names.UseCached(l)
		c.mu.Unlock()
	}
	page := l.NextCached(c.cfg.Page)
	if len(page) > 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.names.FillAttrs(l.Dir, page)
	}
	return page
}

// StorePage caches a page from the hub, advances the listing, and returns the entries as clients see them.
func (c *Cache) StorePage(ss *Session, l *names.Listing, grants []rights.Grant, page []namespace.Dirent, eof bool) []fabric.Entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	ss.acceptLocked(grants...)
	return c.names.StorePage(ss.state.Session, l, grants, page, eof)
}

// Complete reports whether all entries of a directory are cached under D.
func (c *Cache) Complete(dir fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.Dir(dir).IsComplete()
}
