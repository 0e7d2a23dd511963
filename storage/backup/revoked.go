package backup

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/storage"
)

const (
	revoked = Prefix + "revoked/"
	// timeFormat begins the names of backups and revocations, so that they sort by time.
	timeFormat = "20060102T150405.000Z"
	// maxRevocation bounds a record, in bytes.
	maxRevocation = 4 << 10
)

// Revocation records that a spoke or an S3 key lost its access, so that restoring an earlier backup does not
// give it back.
type Revocation struct {
	Spoke string `json:"spoke,omitempty"`
	Key   string `json:"key,omitempty"`
}

// TimeOf returns the time in a name. It is when the backup began, or later if a clock was ahead before.
func TimeOf(name string) (time.Time, error) {
	return time.Parse(timeFormat, name[:min(len(name), len(timeFormat))])
}

// Revoke stores a revocation that took effect before now.
func Revoke(ctx context.Context, b storage.Bucket, now time.Time, r Revocation) error {
	p, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return putRecord(ctx, b, revoked, now, p)
}

func putRecord(ctx context.Context, b storage.Bucket, prefix string, now time.Time, p []byte) error {
	return b.Put(ctx, prefix+now.UTC().Format(timeFormat)+"-"+rand.Text(), p)
}

// RevokedSince returns the revocations that a backup begun at that time may lack.
func RevokedSince(ctx context.Context, b storage.Bucket, since time.Time) (all []Revocation, err error) {
	err = readRecords(ctx, b, revoked, since, maxRevocation, func(p []byte) error {
		all = append(all, Revocation{})
		return json.Unmarshal(p, &all[len(all)-1])
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// readRecords calls use with each record under prefix from that time on, oldest first.
func readRecords(ctx context.Context, b storage.Bucket, prefix string, since time.Time, limit int64, use func([]byte) error) error {
	for o, err := range b.List(ctx, prefix, prefix+since.UTC().Format(timeFormat)) {
		if err != nil {
			return fmt.Errorf("backup: list %s: %w", prefix, err)
		}
		size, err := b.Size(ctx, o.Key) // a listing counts the overhead of encryption
		if err == nil && size > limit {
			err = storage.ErrCorrupt
		}
		if err == nil {
			p := make([]byte, size)
			if err = b.Get(ctx, o.Key, 0, p); err == nil {
				err = use(p)
			}
		}
		if err != nil {
			return fmt.Errorf("backup: %s: %w", o.Key, err)
		}
	}
	return nil
}
