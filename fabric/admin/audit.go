package admin

import (
	"encoding/json"
	"net/url"
	"strconv"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// The outcomes of an AuditEntry.
const (
	AuditOK      = "ok"
	AuditFailed  = "failed"
	AuditRefused = "refused"
	AuditStarted = "started" // it is still running, or the node stopped before it recorded the result
)

// AuditEntry is one administrative change or refusal.
type AuditEntry struct {
	ID        string          `json:"id"` // sorts by time
	Time      time.Time       `json:"time"`
	Node      string          `json:"node"`            // that received the request
	User      string          `json:"user,omitempty"`  // "local:NAME" for the admin socket; empty if unknown
	Token     string          `json:"token,omitempty"` // its name
	From      string          `json:"from,omitempty"`  // the client's address, or its process
	Action    string          `json:"action"`
	Namespace string          `json:"namespace,omitempty"`
	Tenant    string          `json:"tenant,omitempty"`  // whose admins may read it
	Target    string          `json:"target,omitempty"`  // the node that the request named
	Details   json.RawMessage `json:"details,omitempty"` // the arguments, without secrets
	Outcome   string          `json:"outcome"`
	Error     string          `json:"error,omitempty"`
	Count     int             `json:"count,omitempty"` // of a summary: the refusals that have no entry of their own
}

// AuditQuery selects entries. Zero fields select all.
type AuditQuery struct {
	User      string
	Namespace string
	Tenant    string
	Refused   bool // only refusals
	Since     time.Time
	Before    string // an entry's ID, such as AuditPage.Next
	Limit     int    // default 100, at most 1000
}

// AuditPage is a part of the audit log, newest entry first.
type AuditPage struct {
	Items []AuditEntry `json:"items"`
	Next  string       `json:"next,omitempty"` // continues with older entries; empty on the last page
	// Unreachable names the hub nodes whose latest entries may be missing.
	Unreachable []string `json:"unreachable,omitempty"`
}

// Values returns the query as URL parameters.
func (q AuditQuery) Values() url.Values {
	v := url.Values{}
	set := func(key, value string, given bool) {
		if given {
			v.Set(key, value)
		}
	}
	set("user", q.User, q.User != "")
	set("namespace", q.Namespace, q.Namespace != "")
	set("tenant", q.Tenant, q.Tenant != "")
	set("refused", "true", q.Refused)
	set("since", q.Since.Format(time.RFC3339Nano), !q.Since.IsZero())
	set("after", q.Before, q.Before != "")
	set("limit", strconv.Itoa(q.Limit), q.Limit != 0)
	return v
}

// ParseAuditQuery is the inverse of AuditQuery.Values.
func ParseAuditQuery(v url.Values) (q AuditQuery, err error) {
	q = AuditQuery{User: v.Get("user"), Namespace: v.Get("namespace"), Tenant: v.Get("tenant"), Before: v.Get("after")}
	if v.Has("refused") {
		q.Refused, err = strconv.ParseBool(v.Get("refused"))
	}
	if v.Has("since") && err == nil {
		q.Since, err = time.Parse(time.RFC3339Nano, v.Get("since"))
	}
	if v.Has("limit") && err == nil {
		q.Limit, err = strconv.Atoi(v.Get("limit"))
	}
	if err != nil {
		return q, &fabric.Error{Op: "audit", Code: fabric.Invalid, Err: err}
	}
	return q, nil
}
