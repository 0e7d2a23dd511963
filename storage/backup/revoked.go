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

// TimeOf returns when the backup of that name began.
func TimeOf(name string) (time.Time, error) {
	return time.Parse(timeFormat, name[:min(len(name), len(timeFormat))])
}

// Revoke stores a revocation that took effect before now.
func Revoke(ctx context.Context, b storage.Bucket, now time.Time, r Revocation) error {
	p, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return b.Put(ctx, revoked+now.UTC().Format(timeFormat)+"-"+rand.Text(), p)
}

// RevokedSince returns the revocations that a backup begun at that time may lack.
func RevokedSince(ctx context.Context, b storage.Bucket, since time.Time) (all []Revocation, err error) {
	for o, err := range b.List(ctx, revoked, revoked+since.UTC().Format(timeFormat)) {
		if err != nil {
			return nil, fmt.Errorf("backup: list revocations: %w", err)
		}
		size, err := b.Size(ctx, o.Key) // a listing counts the overhead of encryption
		if err == nil && size > maxRevocation {
			err = storage.ErrCorrupt
		}
		var r Revocation
		if err == nil {
			p := make([]byte, size)
			if err = b.Get(ctx, o.Key, 0, p); err == nil {
				err = json.Unmarshal(p, &r)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("backup: %s: %w", o.Key, err)
		}
		all = append(all, r)
	}
	return all, nil
}
