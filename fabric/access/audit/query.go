package audit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage/disk"
)

const defaultLimit, maxLimit = 100, 1000

// Query reads a page from the segments that this node has.
func (l *Log) Query(q admin.AuditQuery) (page admin.AuditPage, err error) {
	if q.Limit = cmp.Or(q.Limit, defaultLimit); q.Limit < 1 || q.Limit > maxLimit {
		return page, &fabric.Error{Op: "audit", Code: fabric.Invalid,
			Err: fmt.Errorf("limit must be from 1 to %d, got %d", maxLimit, q.Limit)}
	}
	dir, all, err := l.segments()
	if err != nil {
		return page, err
	}
	found := []admin.AuditEntry{} // the newest matches so far, and one more than the page takes
	for _, s := range all {
		latest := s.created().Add(segmentAge) // no entry in this or an older segment is later
		if latest.Before(q.Since) || len(found) > q.Limit && latest.Before(found[q.Limit].Time) {
			break
		}
		text, err := disk.ReadFile(dir, s.Name)
		if err != nil {
			return page, err
		}
		for line := range bytes.Lines(text) {
			var e admin.AuditEntry
			if json.Unmarshal(line, &e) == nil && matches(&q, &e) { // a crash may have left half a line
				found = append(found, e)
			}
		}
		found = latestVersions(found)
		found = found[:min(len(found), q.Limit+1)]
	}
	if page.Items = found; len(found) > q.Limit {
		page.Items, page.Next = found[:q.Limit], found[q.Limit-1].ID
	}
	return page, nil
}

func matches(q *admin.AuditQuery, e *admin.AuditEntry) bool {
	return (q.User == "" || e.User == q.User) && (q.Namespace == "" || e.Namespace == q.Namespace) &&
		(q.Tenant == "" || e.Tenant == q.Tenant) &&
		(!q.Refused || e.Outcome == admin.AuditRefused) && !e.Time.Before(q.Since) && (q.Before == "" || e.ID < q.Before)
}

// latestVersions sorts entries, newest first, and drops the start of each change whose result is among them.
func latestVersions(all []admin.AuditEntry) []admin.AuditEntry {
	unfinished := func(e admin.AuditEntry) int {
		if e.Outcome == admin.AuditStarted {
			return 1
		}
		return 0
	}
	slices.SortFunc(all, func(a, b admin.AuditEntry) int { return cmp.Or(cmp.Compare(b.ID, a.ID), unfinished(a)-unfinished(b)) })
	return slices.CompactFunc(all, func(a, b admin.AuditEntry) bool { return a.ID == b.ID })
}
