package replica

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
)

// ownLogs begins the keys of the streams in a hub's own bucket. It lies among the backups, so that their data key encrypts it.
const ownLogs = backup.Prefix + "log/"

func ownLogPrefix(generation uint64) string { return fmt.Sprintf("%s%010d/", ownLogs, generation) }

// OwnLog returns the streams that one generation of a hub keeps in its own bucket, so that a restore loses only seconds. The
// Replica sees nothing else of that bucket, so its Shipper cannot delete a pack.
func OwnLog(plain storage.Bucket, generation uint64) Replica {
	streams := prefixed{plain, ownLogPrefix(generation)}
	return Replica{Stored: streams, Plain: streams, own: true}
}

// ForOwnLog makes a Shipper write to an OwnLog. The packs are in that bucket already, so it copies none.
func (s *Shipper) ForOwnLog(log Replica) *Shipper {
	s.Replica, s.Group, s.Copier = log, withoutPacks{s.Group}, NewCopier(unlisted{}, unlisted{}, false, 0)
	return s
}

// A quiet stream of an OwnLog gets a base only after so many segments, or after this time. Replaying those few costs less.
const (
	quietSegments = 32
	quietTime     = 24 * time.Hour
)

// TidyOwnLog is Tidy for an OwnLog. It makes no request for a quiet stream.
func (s *Shipper) TidyOwnLog(ctx context.Context) error {
	if s.head.Load().isQuiet(s.Now()) {
		return nil
	}
	const neverSweep = math.MaxInt64
	return s.Tidy(ctx, neverSweep)
}

func (h *Header) isQuiet(now time.Time) bool {
	saved, _ := backup.TimeOf(h.Base.Name)
	isRecent := now.Sub(saved).Abs() < quietTime
	return h.Number == h.Base.Next || h.Number < h.Base.Next+quietSegments && isRecent
}

type withoutPacks struct{ Group }

func (withoutPacks) PacksOf([]byte) []storage.Object { return nil }

func (withoutPacks) WatchPacks() func() []string { return func() []string { return nil } }

// OwnLogGenerations returns the generations that have streams in a hub's own bucket, oldest first.
func OwnLogGenerations(ctx context.Context, plain storage.Bucket) (all []uint64, _ error) {
	for after := ""; ; {
		key, err := firstKey(ctx, plain, ownLogs, after)
		if err != nil || key == "" {
			return all, err
		}
		name, _, _ := strings.Cut(strings.TrimPrefix(key, ownLogs), "/")
		if generation, err := strconv.ParseUint(name, 10, 64); err == nil {
			all = append(all, generation)
		}
		after = max(key, ownLogs+name+"/~") // no stream's name begins with that
	}
}

func firstKey(ctx context.Context, b storage.Bucket, prefix, after string) (string, error) {
	for o, err := range b.List(ctx, prefix, after) {
		return o.Key, err
	}
	return "", nil
}

// DeleteOwnLogs deletes the streams of the generations before one.
func DeleteOwnLogs(ctx context.Context, plain storage.Bucket, before uint64) error {
	if before == 0 {
		return nil
	}
	generations, err := OwnLogGenerations(ctx, plain)
	for _, generation := range generations {
		if err == nil && generation < before {
			_, err = deleteAll(ctx, plain, ownLogPrefix(generation))
		}
	}
	return err
}
