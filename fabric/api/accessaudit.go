package api

import (
	"context"
	"io"

	"github.com/spokefs/spokefs/fabric/admin"
)

// The types of the access audit.
type (
	AccessQuery = admin.AccessQuery
	AccessEntry = admin.AccessEntry
	AccessPage  = admin.AccessPage
)

func (r resource) withAccessQuery(q AccessQuery) resource {
	for key, values := range q.Values() {
		r = r.with(key, values[0])
	}
	return r
}

// SearchAccesses returns the newest entries of the access audit that match.
func (c *Client) SearchAccesses(ctx context.Context, q AccessQuery) (AccessPage, error) {
	return get[AccessPage](ctx, c, at("/access-audit").withAccessQuery(q))
}

// ExportAccesses writes all entries that match as JSON lines, oldest first. It ignores the query's Limit.
func (c *Client) ExportAccesses(ctx context.Context, q AccessQuery, w io.Writer) error {
	q.Limit = 0
	return c.download(ctx, at("/access-audit/export").withAccessQuery(q), w)
}
