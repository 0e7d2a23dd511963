package accesslog

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

const (
	// MaxBatches is the most batches that one query may cover.
	MaxBatches = 500_000
	// readAtOnce batches are read together.
	readAtOnce = 8
	// maxHeld bounds the entries that an export holds back to sort them. Beyond it, they come out of order.
	maxHeld = 200_000
)

// filter selects entries.
type filter struct {
	admin.AccessQuery
	trails       map[string]*trail // by namespace; nil if every path matches
	onlyNewNames bool              // only renames and links
}

// matches reports whether an entry of a store is selected.
func (f *filter) matches(e *admin.AccessEntry, s *Store) bool {
	if !f.Until.IsZero() && !e.Time.Before(f.Until) {
		return false
	}
	if e.Action == fabric.ActionGap {
		return !e.Until.Before(f.Since)
	}
	return !e.Time.Before(f.Since) && (!f.Refused || e.Refused != "") &&
		(f.Protocol == "" || f.Protocol == e.Protocol) && (f.Action == "" || f.Action == e.Action) &&
		f.matchesUser(e, s) && (!f.onlyNewNames || e.To != "") && (f.trails == nil || f.trails[s.Namespace].matches(e))
}

// matchesUser finds a user by ID in the entries of protocols that have no names.
func (f *filter) matchesUser(e *admin.AccessEntry, s *Store) bool {
	if f.User == "" || f.User == e.User {
		return true
	}
	if e.UID == nil {
		return false
	}
	uid, known := s.UIDs[f.User]
	return f.User == strconv.FormatUint(uint64(*e.UID), 10) || known && e.User == "" && uid == *e.UID
}

// livePath takes ".snapshot/NAME" out of a path.
func livePath(p string) string {
	before, rest, past := strings.Cut(p, "/"+fabric.SnapshotDir+"/")
	if !past {
		return p
	}
	_, rest, _ = strings.Cut(rest, "/")
	return path.Join("/", before, rest)
}

// reading is a query whose batches have been listed.
type reading struct {
	filter
	objects []object            // sorted by their beginning
	gaps    []admin.AccessEntry // between the batches
	// misspelling is the query's error, unless an entry shows that its filters mean something.
	misspelling error
}

// wildcards are valid in names, but more often a mistake in a query.
const wildcards = "*?["

// findMisspelling returns an error for a filter that is unlikely to match anything, so that an empty result does not pass
// for "nobody did".
func findMisspelling(stores []*Store, q admin.AccessQuery) error {
	refuse := func(format, filter string) error {
		return &fabric.Error{Op: "access audit", Code: fabric.Invalid, Err: fmt.Errorf(format, filter)}
	}
	switch {
	case strings.ContainsAny(q.Path, wildcards):
		return refuse("no entry matches the path %.200q, in which wildcards have no meaning; a directory selects all below it", q.Path)
	case slices.ContainsFunc(stores, func(s *Store) bool { return s.UserUnknown }):
		return refuse("no user or S3 key is known as %.80q, and no entry matches that name", q.User)
	}
	return nil
}

// confirmFilters drops the misspelling if an entry was selected for what the query says.
func (r *reading) confirmFilters(e *admin.AccessEntry) {
	from, to := pathsOf(e)
	if e.Action != fabric.ActionGap && (!strings.ContainsAny(r.Path, wildcards) || strings.ContainsAny(from+to, wildcards)) {
		r.misspelling = nil
	}
}

func beginReading(ctx context.Context, stores []*Store, q admin.AccessQuery, now time.Time) (*reading, error) {
	q.Path = path.Join("/", q.Path)
	r := &reading{AccessQuery: q, misspelling: findMisspelling(stores, q)}
	if q.Path != "/" {
		var err error
		if r.trails, err = findTrails(ctx, stores, q, now); err != nil {
			return nil, err
		}
	}
	horizon := now
	if !q.Until.IsZero() && q.Until.Add(silence).Before(now) {
		horizon = q.Until.Add(silence)
	}
	for _, s := range stores {
		first := len(r.objects)
		if err := r.list(ctx, s); err != nil {
			return nil, err
		}
		gaps, err := s.pauses(ctx, now)
		if err != nil {
			return nil, err
		}
		gaps = append(gaps, findGaps(r.objects[first:], horizon)...)
		r.gaps = append(r.gaps, slices.DeleteFunc(gaps, func(e admin.AccessEntry) bool { return !r.matches(&e, s) })...)
	}
	r.objects = slices.DeleteFunc(r.objects, func(o object) bool {
		return o.Until.Before(q.Since) || !q.Until.IsZero() && !o.From.Before(q.Until)
	})
	slices.SortStableFunc(r.objects, func(a, b object) int { return a.From.Compare(b.From) })
	return r, nil
}

// list adds the batches of the period, and those just before and after it, which show whether it has gaps.
func (r *reading) list(ctx context.Context, s *Store) error {
	after := ""
	if !r.Since.IsZero() {
		after = s.KeyAt(r.Since.Add(-silence))
	}
	for listed, err := range s.Bucket.List(ctx, s.Prefix, after) {
		if err != nil {
			return &fabric.Error{Op: "list the access audit", Code: fabric.Unavailable, Err: err}
		}
		o, ok := s.parseKey(listed.Key)
		switch {
		case !ok || r.Site != "" && o.site != r.Site:
		case !r.Until.IsZero() && o.From.After(r.Until.Add(silence)):
			return nil
		case len(r.objects) == MaxBatches:
			return &fabric.Error{
				Op: "access audit", Code: fabric.TooBig,
				Err: fmt.Errorf("the period has more than %d batches: ask for a shorter one, or for one site", MaxBatches),
			}
		default:
			r.objects = append(r.objects, o)
		}
	}
	return nil
}

// read appends the matching entries of some batches.
func (r *reading) read(ctx context.Context, objects []object, entries []admin.AccessEntry) ([]admin.AccessEntry, error) {
	parts := make([][]admin.AccessEntry, len(objects))
	g, ctx := errgroup.WithContext(ctx)
	for i := range objects {
		g.Go(func() (err error) {
			parts[i], err = objects[i].read(ctx, &r.filter)
			return err
		})
	}
	err := g.Wait()
	found := slices.Concat(parts...)
	for i := 0; i < len(found) && r.misspelling != nil; i++ {
		r.confirmFilters(&found[i])
	}
	return append(entries, found...), err
}

func sortByTime(entries []admin.AccessEntry) {
	slices.SortStableFunc(entries, func(a, b admin.AccessEntry) int { return a.Time.Compare(b.Time) })
}

// Search returns the newest entries that match. It reads batches from the newest back, until the page is certain.
func Search(ctx context.Context, stores []*Store, q admin.AccessQuery, now time.Time) (page admin.AccessPage, err error) {
	if q.Since.IsZero() {
		q.Since = cmp.Or(q.Until, now).Add(-24 * time.Hour)
	}
	r, err := beginReading(ctx, stores, q, now)
	if err != nil {
		return page, err
	}
	slices.SortStableFunc(r.objects, func(a, b object) int { return a.Until.Compare(b.Until) })
	found, limit := r.gaps, cmp.Or(q.Limit, 100)
	for rest := r.objects; len(rest) > 0; {
		n := max(0, len(rest)-readAtOnce)
		if found, err = r.read(ctx, rest[n:], found); err != nil {
			return page, err
		}
		sortByTime(found)
		found, rest = found[max(0, len(found)-limit-1):], rest[:n]
		if len(found) > limit && n > 0 && found[0].Time.After(rest[n-1].Until) {
			break
		}
	}
	if r.misspelling != nil {
		return page, r.misspelling
	}
	sortByTime(found)
	slices.Reverse(found)
	if page.More = len(found) > limit; page.More {
		// The next page begins before the last entry's time, so entries with one time must stay together.
		cut := slices.IndexFunc(found, func(e admin.AccessEntry) bool { return e.Time.Equal(found[limit].Time) })
		found = found[:cmp.Or(cut, limit)]
	}
	page.Entries = append([]admin.AccessEntry{}, found...)
	return page, nil
}

// Export writes the entries that match as JSON lines, oldest first.
func Export(ctx context.Context, stores []*Store, q admin.AccessQuery, now time.Time, w io.Writer) error {
	r, err := beginReading(ctx, stores, q, now)
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(w, 64<<10)
	lines := json.NewEncoder(out)
	if err := r.forEach(ctx, func(e *admin.AccessEntry) error { return lines.Encode(e) }); err != nil {
		return err
	}
	if r.misspelling != nil {
		return r.misspelling
	}
	return out.Flush()
}

// forEach calls use with the entries that match, oldest first.
func (r *reading) forEach(ctx context.Context, use func(*admin.AccessEntry) error) (err error) {
	for held, rest := r.gaps, r.objects; len(held)+len(rest) > 0; {
		n := min(len(rest), readAtOnce)
		if held, err = r.read(ctx, rest[:n], held); err != nil {
			return err
		}
		sortByTime(held)
		for rest = rest[n:]; len(held) > 0 &&
			(len(rest) == 0 || held[0].Time.Before(rest[0].From) || len(held) > maxHeld); held = held[1:] {
			if err := use(&held[0]); err != nil {
				return err
			}
		}
	}
	return nil
}
