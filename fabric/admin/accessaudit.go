package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// AccessEntry is one line of the access audit: a use of a path, or a gap.
type AccessEntry struct {
	Time      time.Time `json:"time"` // by the node's clock; of a gap, its beginning
	Namespace string    `json:"namespace,omitempty"`
	Site      string    `json:"site,omitempty"`
	Node      string    `json:"node,omitempty"`
	Portal    string    `json:"portal,omitempty"`
	Protocol  string    `json:"protocol,omitempty"` // or "admin" for the admin API and socket
	User      string    `json:"user,omitempty"`     // a user's name or an S3 access key
	UID       *uint32   `json:"uid,omitempty"`
	Client    string    `json:"client,omitempty"`   // its address
	Action    string    `json:"action"`             // read, write, list, create, delete, rename, link, setattr, lookup, connect or gap
	Path      string    `json:"path,omitempty"`     // in the namespace
	To        string    `json:"to,omitempty"`       // the new path of a rename or link
	RawPath   []byte    `json:"raw_path,omitempty"` // if the path is not UTF-8
	RawTo     []byte    `json:"raw_to,omitempty"`
	Inode     uint64    `json:"inode,omitempty"`
	Refused   string    `json:"refused,omitempty"`   // why
	Uncertain bool      `json:"uncertain,omitempty"` // the change may or may not have been made

	// Of a gap:
	Until  time.Time `json:"until,omitzero"`
	Reason string    `json:"reason,omitempty"`
	Lost   int64     `json:"lost,omitempty"` // the number of entries, if it is known
}

// AccessQuery selects entries of the access audit. Zero fields select all. A gap is selected by its namespace, site
// and time alone.
type AccessQuery struct {
	Namespace, Site  string
	Since, Until     time.Time // Until is excluded
	User             string    // a name, an S3 access key or a user ID
	Protocol, Action string
	Path             string // selects it and what is below it
	Refused          bool   // only refusals
	Limit            int    // of a search: default 100, at most MaxAccessPage
}

// MaxAccessPage is the largest AccessQuery.Limit.
const MaxAccessPage = 1000

// AccessPage has the newest entries that match a query, newest first.
type AccessPage struct {
	Entries []AccessEntry `json:"entries"`
	More    bool          `json:"more"` // ask again, until the time of the last entry
}

// Values returns the query as URL parameters.
func (q AccessQuery) Values() url.Values {
	v := url.Values{}
	for key, value := range map[string]string{
		"namespace": q.Namespace, "site": q.Site, "user": q.User, "protocol": q.Protocol, "action": q.Action, "path": q.Path,
	} {
		if value != "" {
			v.Set(key, value)
		}
	}
	for key, t := range map[string]time.Time{"since": q.Since, "until": q.Until} {
		if !t.IsZero() {
			v.Set(key, t.UTC().Format(time.RFC3339Nano))
		}
	}
	if q.Refused {
		v.Set("refused", "true")
	}
	if q.Limit != 0 {
		v.Set("limit", strconv.Itoa(q.Limit))
	}
	return v
}

// ParseAccessQuery is the inverse of AccessQuery.Values.
func ParseAccessQuery(v url.Values) (q AccessQuery, err error) {
	q = AccessQuery{
		Namespace: v.Get("namespace"), Site: v.Get("site"), User: v.Get("user"), Protocol: v.Get("protocol"), Action: v.Get("action"), Path: v.Get("path"),
	}
	parseTime := func(key string) (t time.Time) {
		if text := v.Get(key); text != "" && t.UnmarshalText([]byte(text)) != nil {
			err = errors.Join(err, fmt.Errorf("%s must be a time such as 2026-03-01T12:00:00Z, got %.80q", key, text))
		}
		return t
	}
	q.Since, q.Until = parseTime("since"), parseTime("until")
	var bad error
	if q.Refused, bad = strconv.ParseBool(cmp.Or(v.Get("refused"), "false")); bad != nil {
		err = errors.Join(err, fmt.Errorf("refused must be true or false, got %.80q", v.Get("refused")))
	}
	if q.Limit, bad = strconv.Atoi(cmp.Or(v.Get("limit"), "100")); bad != nil || q.Limit < 1 || q.Limit > MaxAccessPage {
		err = errors.Join(err, fmt.Errorf("limit must be from 1 to %d, got %.80q", MaxAccessPage, v.Get("limit")))
	}
	if err != nil {
		return q, &fabric.Error{Op: "access audit", Code: fabric.Invalid, Err: err}
	}
	return q, nil
}

type accessExporter interface {
	ExportAccesses(ctx context.Context, q AccessQuery, w io.Writer) error
}

func exportAccesses(w http.ResponseWriter, r *http.Request, n accessExporter) {
	out := &trackingWriter{w: w}
	q, err := ParseAccessQuery(r.URL.Query())
	if err == nil {
		w.Header().Set("Content-Type", "application/x-ndjson")
		err = n.ExportAccesses(r.Context(), q, out)
	}
	out.finish(err)
}

// ExportAccesses writes all entries of the access audit that match as JSON lines, oldest first.
func (c *Client) ExportAccesses(ctx context.Context, q AccessQuery, w io.Writer) error {
	return c.do(ctx, "GET /v1/access-audit/export", q.Values(), nil, w)
}
