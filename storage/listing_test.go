package storage

import (
	"errors"
	"testing"
)

func TestAListingIsWholeOnlyIfTheStoreSaysSo(t *testing.T) {
	page := func(ending Ending, token string, keys ...string) Page {
		p := Page{Ending: ending, Token: token}
		for _, key := range keys {
			p.Objects = append(p.Objects, SourceObject{Key: key})
		}
		return p
	}
	const whole, cut = "whole", "cut"
	for name, c := range map[string]struct {
		pages []Page
		want  string // whole, cut, or the next request's key and token
	}{
		"an empty bucket":           {[]Page{page(LastPage, "")}, whole},
		"two pages":                 {[]Page{page(Truncated, "1", "a"), page(LastPage, "", "b")}, whole},
		"a last page with a token":  {[]Page{page(Truncated, "1", "a"), page(LastPage, "1", "b")}, whole},
		"an empty page on the way":  {[]Page{page(Truncated, "1")}, "/1"},
		"no listing":                {[]Page{{}}, cut},
		"no listing on the way":     {[]Page{page(Truncated, "1", "a"), {}}, cut},
		"no token":                  {[]Page{page(Truncated, "", "a")}, cut},
		"no token and no keys":      {[]Page{page(Truncated, "")}, cut},
		"the same token":            {[]Page{page(Truncated, "1"), page(Truncated, "1")}, cut},
		"a cycle of tokens":         {[]Page{page(Truncated, "1"), page(Truncated, "2"), page(Truncated, "1")}, cut},
		"only a token":              {[]Page{page(Unstated, "1", "a")}, "/1"},
		"no word of the end":        {[]Page{page(Truncated, "1", "a"), page(Unstated, "", "b")}, "b/"},
		"no key after the last one": {[]Page{page(Unstated, "", "a"), page(Unstated, "")}, whole},
		"the same keys again":       {[]Page{page(Unstated, "", "a"), page(Unstated, "", "a")}, cut},
	} {
		var l Listing
		var err error
		for _, p := range c.pages {
			if err != nil || l.Whole {
				t.Errorf("%s: it ended early: %v", name, err)
			}
			err = l.Advance(p)
		}
		got := l.After + "/" + l.Token
		if l.Whole {
			got = whole
		} else if errors.Is(err, ErrCutListing) {
			got = cut
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s (%v)", name, got, c.want, err)
		}
	}
}
