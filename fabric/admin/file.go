package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"unicode/utf8"

	"github.com/spokefs/spokefs/fabric"
)

// File is one entry of a directory listing.
type File struct {
	Name string      `json:"name"`
	Attr fabric.Attr `json:"attr"`
}

// fileJSON also carries the bytes of a name that is not UTF-8, which a JSON string would alter.
type fileJSON struct {
	Name    string      `json:"name"`
	Attr    fabric.Attr `json:"attr"`
	RawName []byte      `json:"raw_name,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (f File) MarshalJSON() ([]byte, error) {
	j := fileJSON{Name: f.Name, Attr: f.Attr}
	if !utf8.ValidString(f.Name) {
		j.RawName = []byte(f.Name)
	}
	return json.Marshal(j)
}

// UnmarshalJSON implements json.Unmarshaler.
func (f *File) UnmarshalJSON(p []byte) error {
	var j fileJSON
	err := json.Unmarshal(p, &j)
	*f = File{cmp.Or(string(j.RawName), j.Name), j.Attr}
	return err
}

// list answers with a page if the request has a limit.
func list(r *http.Request, n Node) ([]File, error) {
	query := r.URL.Query()
	portal, path := query.Get("portal"), query.Get("path")
	if !query.Has("limit") {
		return n.List(r.Context(), portal, path)
	}
	limit, err := strconv.Atoi(query.Get("limit"))
	if err != nil || limit < 1 {
		return nil, &fabric.Error{Op: "limit", Code: fabric.Invalid, Err: err}
	}
	return n.ListPage(r.Context(), portal, path, query.Get("from"), limit)
}

// List lists a directory of a portal, as root.
func (c *Client) List(ctx context.Context, portal, path string) ([]File, error) {
	return call[[]File](ctx, c, "GET /v1/list", url.Values{"portal": {portal}, "path": {path}}, nil)
}

// ListPage returns at most limit entries in the order of their names, from the given name on.
func (c *Client) ListPage(ctx context.Context, portal, path, from string, limit int) ([]File, error) {
	query := url.Values{"portal": {portal}, "path": {path}, "from": {from}, "limit": {strconv.Itoa(limit)}}
	return call[[]File](ctx, c, "GET /v1/list", query, nil)
}

// Renaming gives a file or directory of a portal another path in that portal.
type Renaming struct {
	Portal string `json:"portal"`
	Path   string `json:"path"`
	To     string `json:"to"`
}
