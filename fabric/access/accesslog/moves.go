package accesslog

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

const (
	// maxFollowed bounds the paths that one query follows.
	maxFollowed = 100_000
	// clockSkew is how far a node's clock may be behind that of the node which has recorded a rename.
	clockSkew = 5 * time.Second
)

// trail is the paths that a query's path, or a part of it, has had in one namespace. A path stays on it when the file moves
// on, because an exchange of two names is recorded as two renames.
type trail struct {
	since map[string]time.Time // by path
	below map[string][]string  // the paths by each directory above them
}

func newTrail(start string) *trail {
	t := &trail{since: map[string]time.Time{}, below: map[string][]string{}}
	t.add(start, time.Time{})
	return t
}

func (t *trail) add(p string, since time.Time) {
	if t.covers(p, since) {
		return
	}
	t.since[p] = since
	for dir := path.Dir(p); dir != "/" && dir != "."; dir = path.Dir(dir) {
		t.below[dir] = append(t.below[dir], p)
	}
}

// covers reports whether a path was at or below the trail at that time.
func (t *trail) covers(p string, at time.Time) bool {
	for ; p != "/" && p != "." && p != ""; p = path.Dir(p) {
		if since, ok := t.since[p]; ok && !at.Before(since) {
			return true
		}
	}
	return false
}

// follow extends the trail by a rename or link. Entries must come oldest first.
func (t *trail) follow(e *admin.AccessEntry) {
	from, to := pathsOf(e)
	if e.Refused != "" || to == "" {
		return
	}
	since := e.Time.Add(-clockSkew)
	if t.covers(from, e.Time) {
		t.add(to, since)
		return
	}
	for _, p := range t.below[from] {
		t.add(to+strings.TrimPrefix(p, from), since)
	}
}

// matches reports whether an entry concerns the trail, also by moving a directory above it. A path whose beginning is
// unknown matches, because it may be the one.
func (t *trail) matches(e *admin.AccessEntry) bool {
	from, to := pathsOf(e)
	for _, p := range []string{from, to} {
		movesParent := e.Action == fabric.ActionRename && len(t.below[p]) > 0
		if movesParent || t.covers(p, e.Time) || t.covers(livePath(p), e.Time) || strings.HasPrefix(p, "#") {
			return true
		}
	}
	return false
}

// findTrails follows a query's path through the renames and links of its period, by any user at any site.
func findTrails(ctx context.Context, stores []*Store, q admin.AccessQuery, now time.Time) (map[string]*trail, error) {
	trails := map[string]*trail{}
	for _, s := range stores {
		trails[s.Namespace] = newTrail(q.Path)
	}
	r, err := beginReading(ctx, stores, admin.AccessQuery{Since: q.Since, Until: q.Until}, now)
	if err != nil {
		return nil, err
	}
	r.onlyNewNames = true
	return trails, r.forEach(ctx, func(e *admin.AccessEntry) error {
		t := trails[e.Namespace]
		if t.follow(e); len(t.since) > maxFollowed {
			return &fabric.Error{
				Op: "access audit", Code: fabric.TooBig,
				Err: fmt.Errorf("files at that path got more than %d other paths: ask for a shorter period or a longer path", maxFollowed),
			}
		}
		return nil
	})
}
