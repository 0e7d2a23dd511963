package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// series writes the versions of something, since no object is ever overwritten. Each key is a time and the writer's name.
// The zero value is ready.
type series struct {
	written []string // the keys that are not deleted yet, oldest first
	listed  bool     // written is complete
}

const timeDigits = 20

func timeKey(at time.Time) string { return fmt.Sprintf("%0*d", timeDigits, at.UnixNano()) }

// writerOf returns what follows the time in a key.
func writerOf(key string) string { return key[min(timeDigits, len(key)):] }

// add writes a version, and deletes all others of that writer but the one that a reader may just have found.
func (s *series) add(ctx context.Context, b storage.Bucket, at time.Time, writer string, body []byte) error {
	if !s.listed {
		found, err := newestKeys(ctx, b, at)
		if err != nil {
			return err
		}
		found = slices.DeleteFunc(found, func(key string) bool { return writerOf(key) != writer })
		s.written = slices.Compact(slices.Sorted(slices.Values(append(found, s.written...))))
	}
	key := timeKey(at) + writer
	err := b.Put(ctx, key, body)
	if s.listed = err == nil; err != nil { // the object may have arrived all the same
		return err
	}
	s.written = append(slices.DeleteFunc(s.written, func(k string) bool { return k == key }), key)
	old := max(len(s.written)-2, 0)
	if err := deleteKeys(ctx, b, s.written[:old]); err != nil {
		return err
	}
	s.written = s.written[old:]
	return nil
}

// newestKeys returns the keys of the last versions. A bucket with versioning keeps a marker for each deleted one, and a
// listing must step over those. So it begins shortly before the time near, and reaches further back only if it finds nothing.
func newestKeys(ctx context.Context, b storage.Bucket, near time.Time) (keys []string, _ error) {
	if near.IsZero() {
		return keysOf(ctx, b, "")
	}
	for _, back := range []time.Duration{time.Minute, time.Hour, 24 * time.Hour, 30 * 24 * time.Hour} {
		for o, err := range b.List(ctx, "", timeKey(near.Add(-back))) {
			if err != nil {
				return nil, err
			}
			keys = append(keys, o.Key)
		}
		if len(keys) > 0 {
			return keys, nil
		}
	}
	return keysOf(ctx, b, "")
}
