package accesslog

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage"
)

// Nodes record nothing while a portal's audit is off, so the hub marks when that begins and ends. A mark is written
// before its change, which may then fail. The portal's present state decides whether its last pause still lasts.

// marksDir sorts after the batches. A mark's key is PORTAL/TIME_off or PORTAL/TIME_on below it.
const marksDir = "marks-v1/"

const markTime = "20060102T150405.000000000"

// mark says that a portal's audit has stopped, or that the portal has stopped being without one.
type mark struct {
	at  time.Time
	off bool
}

// MarkOff records that an audited portal is about to lose its audit, or to be removed.
func (s *Store) MarkOff(ctx context.Context, portal string, now time.Time) error {
	return s.putMark(ctx, portal, now, "off")
}

// MarkOn records that a portal without an audit is about to get one, or to be removed. It does nothing unless the portal
// has had one before.
func (s *Store) MarkOn(ctx context.Context, portal string, now time.Time) error {
	marks, err := s.marks(ctx, portal+"/")
	if err != nil || len(marks) == 0 {
		return err
	}
	return s.putMark(ctx, portal, now, "on")
}

func (s *Store) putMark(ctx context.Context, portal string, now time.Time, state string) error {
	err := s.Bucket.Put(ctx, s.Prefix+marksDir+portal+"/"+now.UTC().Format(markTime)+"_"+state, []byte(state))
	if err != nil && !errors.Is(err, storage.ErrExist) {
		return &fabric.Error{Op: "mark the change in the access audit", Code: fabric.Unavailable, Err: err}
	}
	return nil
}

// marks returns the marks whose keys have a prefix, by portal and oldest first.
func (s *Store) marks(ctx context.Context, prefix string) (map[string][]mark, error) {
	all := map[string][]mark{}
	for o, err := range s.Bucket.List(ctx, s.Prefix+marksDir+prefix, "") {
		if err != nil {
			return nil, &fabric.Error{Op: "list the access audit", Code: fabric.Unavailable, Err: err}
		}
		portal, rest, _ := strings.Cut(strings.TrimPrefix(o.Key, s.Prefix+marksDir), "/")
		when, state, _ := strings.Cut(rest, "_")
		if at, err := time.Parse(markTime, when); err == nil {
			all[portal] = append(all[portal], mark{at, state == "off"})
		}
	}
	return all, nil
}

// pauses returns a gap for each period in which a portal was served without the audit that it once had.
func (s *Store) pauses(ctx context.Context, now time.Time) (gaps []admin.AccessEntry, err error) {
	all, err := s.marks(ctx, "")
	for _, portal := range slices.Sorted(maps.Keys(all)) {
		marks := all[portal]
		if s.Unaudited[portal] {
			marks = append(marks, mark{at: now})
		}
		for i, from := range marks {
			end := i // the last of the marks "on" that follow
			for from.off && end+1 < len(marks) && !marks[end+1].off {
				end++
			}
			if end > i {
				gaps = append(gaps, admin.AccessEntry{
					Time: from.at, Until: marks[end].at, Namespace: s.Namespace, Portal: portal,
					Action: fabric.ActionGap, Reason: "the portal's audit was turned off",
				})
			}
		}
	}
	return gaps, err
}
