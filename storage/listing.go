package storage

import (
	"errors"
	"fmt"
)

// ErrCutListing means that a store has not listed all its keys, or has not said so. It is a temporary failure.
var ErrCutListing = errors.New("the store's listing is incomplete")

// Page is a store's reply to one request of a listing.
type Page struct {
	Objects []SourceObject
	Ending  Ending
	Token   string // for the next page
}

// Ending is what a reply says about the keys that follow it.
type Ending uint8

// The endings.
const (
	NoListing Ending = iota // the reply is no whole listing in the store's protocol, such as an empty body or a proxy's page
	LastPage                // none follow
	Truncated               // more follow
	Unstated                // it is a listing, but says neither
)

// Listing follows the pages of one listing, and decides when it is whole. Callers delete what a listing lacks, so that is
// only when the store has said so, or has listed no key after the last one.
type Listing struct {
	// After and Token are those of the next request.
	After, Token string
	Whole        bool

	tokens map[string]bool // that it has followed
	last   string          // the last key
}

// Advance moves past a page. If that cannot be trusted, it fails with ErrCutListing and changes nothing.
func (l *Listing) Advance(p Page) error {
	switch {
	case p.Ending == NoListing:
		return fmt.Errorf("%w: the reply is not a list of objects, or is cut off", ErrCutListing)
	case p.Ending == Unstated && len(p.Objects) > 0 && p.Objects[0].Key <= l.After:
		return fmt.Errorf("%w: the store neither says where it ends nor continues it after a key", ErrCutListing)
	case p.Ending == Truncated && p.Token == "":
		return fmt.Errorf("%w: the reply is truncated, but has no token for the next page", ErrCutListing)
	case p.Ending != LastPage && l.tokens[p.Token]:
		return fmt.Errorf("%w: the store repeats the token of an earlier page", ErrCutListing)
	}
	for _, o := range p.Objects {
		l.last = max(l.last, o.Key)
	}
	switch {
	case p.Ending == LastPage, p.Token == "" && len(p.Objects) == 0:
		l.Whole = true
	case p.Token == "":
		l.After, l.Token, l.tokens = l.last, "", nil
	default:
		if l.tokens == nil {
			l.tokens = map[string]bool{}
		}
		l.Token, l.tokens[p.Token] = p.Token, true
	}
	return nil
}
