package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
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
	Path             string // selects it and what is below it, also in snapshots; may be NAMESPACE:/PATH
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

var (
	accessFilters = strings.Fields("namespace site user protocol action path since until refused limit")
	accessActions = []string{
		fabric.ActionRead, fabric.ActionWrite, fabric.ActionList, fabric.ActionCreate, fabric.ActionDelete, fabric.ActionRename,
		fabric.ActionLink, fabric.ActionSetAttr, fabric.ActionLookup, fabric.ActionConnect, fabric.ActionGap,
	}
	// The forms in which commands print a path and a caller.
	printedPath = regexp.MustCompile(`(?s)^([a-z0-9-]+):(/.*)?$`)
	printedUID  = regexp.MustCompile(`^uid ?(\d+)$`)
)

// checkFilters refuses a filter that could match nothing, since an empty answer would say that nobody did it.
func (q *AccessQuery) checkFilters(v url.Values) error {
	var errs []error
	oneOf := func(what, got string, all []string) {
		if got != "" && !slices.Contains(all, got) {
			errs = append(errs, fmt.Errorf("%s must be one of %s, got %.80q", what, strings.Join(all, ", "), got))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(v)) {
		oneOf("a filter", name, accessFilters)
		if len(v[name]) > 1 {
			errs = append(errs, fmt.Errorf("the filter %.80q is given more than once", name))
		}
	}
	oneOf("protocol", q.Protocol, append(fabric.Protocols(), "admin"))
	oneOf("action", q.Action, accessActions)
	if !q.Until.IsZero() && !q.Since.Before(q.Until) {
		errs = append(errs, errors.New("since must be before until"))
	}
	if strings.ContainsAny(q.User, " ,") {
		errs = append(errs, fmt.Errorf("user must be one name, S3 access key or user ID, got %.80q", q.User))
	}
	return errors.Join(errs...)
}

// readPrintedForms accepts a path and a user ID in the form in which commands print them.
func (q *AccessQuery) readPrintedForms() error {
	q.User = printedUID.ReplaceAllString(q.User, "$1")
	parts := printedPath.FindStringSubmatch(q.Path)
	if parts == nil {
		return nil
	}
	if q.Namespace != "" && q.Namespace != parts[1] {
		return fmt.Errorf("the path is in namespace %.80q, and the query asks for %.80q", parts[1], q.Namespace)
	}
	q.Namespace, q.Path = parts[1], parts[2]
	return nil
}

// ParseAccessQuery is the inverse of AccessQuery.Values. It refuses a filter that it does not understand.
func ParseAccessQuery(v url.Values) (q AccessQuery, err error) {
	q = AccessQuery{
		Namespace: v.Get("namespace"), Site: v.Get("site"), User: v.Get("user"),
		Protocol: v.Get("protocol"), Action: v.Get("action"), Path: v.Get("path"),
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
	err = errors.Join(err, q.readPrintedForms())
	if err = errors.Join(err, q.checkFilters(v)); err != nil {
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
