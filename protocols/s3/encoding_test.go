package s3

import (
	"cmp"
	"encoding/xml"
	"net/url"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

// oneKeyPage is a page of any kind of listing that has one key.
type oneKeyPage struct {
	Object                                           string `xml:"Contents>Key"`
	Version                                          string `xml:"Version>Key"`
	NextMarker, NextKeyMarker, NextContinuationToken string
	EncodingType                                     string
}

func TestEveryNameIsListedOnce(t *testing.T) {
	c := newSigningClient(t, false)
	portal, err := c.site.Portal("main")
	c.site.Must(err)
	names := []string{"a b+c%41", "c\x01", "c\r", "c1", "caf\xe9", "caf\xe9s", "caf\xea", "caf\uc000", "z ", "\xfcber", "\xfcbrig"}
	for _, name := range names {
		_, _, err := portal.As(fabric.Cred{}).Make(t.Context(), fabric.RootIno, name, fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
		c.site.Must(err)
	}
	// Without an encoding, a client sees the names as XML has changed them.
	var shown []string
	for _, name := range names {
		text, err := xml.Marshal(name)
		c.site.Must(cmp.Or(err, xml.Unmarshal(text, &name)))
		shown = append(shown, name)
	}
	for encoding, want := range map[string][]string{"url": names, "": shown} {
		for _, api := range []struct{ query, position string }{
			{"", "marker"}, {"delimiter=/", "marker"}, {"list-type=2", "continuation-token"}, {"versions=", "key-marker"},
		} {
			query, _ := url.ParseQuery(api.query + "&max-keys=1")
			decode := func(s string) string { return s }
			if encoding != "" {
				query.Set("encoding-type", encoding)
				decode = func(s string) string {
					plain, err := url.QueryUnescape(s)
					c.site.Must(err)
					return plain
				}
			}
			var got []string
			for range names {
				var page oneKeyPage
				_, text := c.send("GET", "/main?"+query.Encode(), "", "")
				c.site.Must(xml.Unmarshal([]byte(text), &page))
				if page.EncodingType != encoding {
					t.Fatalf("asked for the encoding %q: %s", encoding, text)
				}
				key := cmp.Or(page.Object, page.Version)
				got = append(got, decode(key))
				query.Set(api.position, cmp.Or(page.NextContinuationToken, decode(cmp.Or(page.NextMarker, page.NextKeyMarker, key))))
			}
			if !slices.Equal(got, want) {
				t.Errorf("%q with encoding %q: %q", api.query, encoding, got)
			}
		}
	}
}
