package backup

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// The names of backups and records begin with a time, and that is their order. A name's time is therefore later than that
// of all names before it, even if a clock was ahead when those were made.

// NextTime returns the time for the name of a new backup or record: now, or just after the latest name if that is later.
func NextTime(ctx context.Context, b storage.Bucket, now time.Time) (time.Time, error) {
	next := now
	for _, prefix := range []string{manifests, revoked, accessPrefix, settingsPrefix} {
		for o, err := range b.List(ctx, prefix, prefix+next.UTC().Format(timeFormat)) {
			if err != nil {
				return now, fmt.Errorf("backup: list %s: %w", prefix, err)
			}
			at, err := TimeOf(strings.TrimPrefix(o.Key, prefix))
			if after := at.Add(time.Millisecond); err == nil && after.After(next) {
				next = after
			}
		}
	}
	return next, nil
}

// RecordsFrom returns the time from which on records came after the backup.
func (m Manifest) RecordsFrom() time.Time {
	if named, err := TimeOf(m.name); err == nil && named.After(m.Taken) {
		return named
	}
	return m.Taken
}
