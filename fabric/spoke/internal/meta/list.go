package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// Listing is one pass over a directory. Unless it begins at EOF, the caller must get D if that is missing, and then call Collect.
type Listing struct {
	names.Listing
	MissingD bool

	c *Cache
}

// BeginListing starts a listing. With mayBeStale, it may come from what was cached at the end of the lease.
func (c *Cache) BeginListing(dir fabric.Ino, from fabric.Pos, mayBeStale bool) *Listing {
	l := &Listing{Dir: dir, Pos: from, c: c}
	c.mu.Lock()
	defer c.mu.Unlock()
	if mayBeStale {
		c.names.UseAtLapse(&l.Listing)
	}
	if !l.EOF {
		c.names.UseCached(&l.Listing)
		l.MissingD = !c.names.Valid(dir, rights.D)
	}
	return l
}

// Collect lets the pages from the hub complete the cache, if the listing's position allows that.
func (l *Listing) Collect() {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	l.c.names.Collect(&l.Listing)
}

// CachedPage returns the next page, with attributes where R is valid. If there is none and the listing is not at EOF, the page must
// come from the hub.
func (l *Listing) CachedPage() []fabric.Entry {
	c := l.c
	if !l.EOF { // the change that forced the listing to the hub may be over by now
		c.mu.Lock()
		c.names.UseCached(&l.Listing)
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

// IsComplete reports whether all entries of a directory are cached under D.
func (c *Cache) IsComplete(dir fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.Dir(dir).IsComplete()
}
