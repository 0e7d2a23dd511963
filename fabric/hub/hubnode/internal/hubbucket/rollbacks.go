package hubbucket

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spokefs/spokefs/internal/longlock"
	"github.com/spokefs/spokefs/storage"
)

// ErrRolledBack means that the hub lacks changes that it once had, and that no operator has accepted the loss.
var ErrRolledBack = errors.New("the hub has gone back in time")

// Evidence names something that has changes which the hub lacks. It is part of an object's key.
type Evidence string

// Restored is the evidence that a restore leaves.
const Restored Evidence = "restore"

// NewerBackup returns the evidence of a backup.
func NewerBackup(name string) Evidence { return Evidence("backup-" + name) }

// NewerStandby returns the evidence of a stream whose last entry was appended at some time.
func NewerStandby(stream string, appended int64) Evidence {
	return Evidence(fmt.Sprintf("standby-%s-%d", stream, appended))
}

// NewerLog is NewerStandby for a stream in the hub's own bucket.
func NewerLog(stream string, appended int64) Evidence {
	return Evidence(fmt.Sprintf("log-%s-%d", stream, appended))
}

func (e Evidence) describe() string {
	switch kind, name, _ := strings.Cut(string(e), "-"); kind {
	case "backup":
		return "the backup " + name + " has changes that it lacks"
	case "standby":
		return "the standby is ahead of it"
	case "log":
		return "its log in the bucket has changes that it lacks"
	}
	return "it was restored from a backup"
}

const confirmedSuffix = ".confirmed"

// Rollbacks records the evidence that a hub has gone back in time, and which of it an operator has confirmed. The record
// is in the bucket, because the hub's disks may go back again. It only grows, so any node may write it at any time.
type Rollbacks struct {
	Bucket     storage.Bucket
	Generation uint64

	listing longlock.Mutex // keeps an older listing from replacing a newer one
	pending atomic.Pointer[[]Evidence]
}

func (r *Rollbacks) prefix() string { return fmt.Sprintf("claims/rollback-%d-", r.Generation) }

func (r *Rollbacks) put(ctx context.Context, name string) error {
	if known, err := Exists(ctx, r.Bucket, r.prefix()+name); known || err != nil {
		return err
	}
	return r.Bucket.Put(ctx, r.prefix()+name, []byte("rollback\n"))
}

// Record adds evidence. Evidence that was confirmed stays so.
func (r *Rollbacks) Record(ctx context.Context, e Evidence) error { return r.put(ctx, string(e)) }

// Refresh reads the record for Unconfirmed.
func (r *Rollbacks) Refresh(ctx context.Context) error {
	if err := r.listing.Acquire(ctx); err != nil {
		return err
	}
	defer r.listing.Unlock()
	var pending []Evidence
	for o, err := range r.Bucket.List(ctx, r.prefix(), "") {
		if err != nil {
			return err
		}
		name, confirmed := strings.CutSuffix(strings.TrimPrefix(o.Key, r.prefix()), confirmedSuffix)
		if confirmed {
			pending = slices.DeleteFunc(pending, func(e Evidence) bool { return e == Evidence(name) })
		} else {
			pending = append(pending, Evidence(name))
		}
	}
	r.pending.Store(&pending)
	return nil
}

// Unconfirmed returns ErrRolledBack with a reason if the last Refresh found unconfirmed evidence. It makes no request.
func (r *Rollbacks) Unconfirmed() error {
	pending := r.pending.Load()
	if pending == nil || len(*pending) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrRolledBack, (*pending)[len(*pending)-1].describe())
}

// Confirm accepts all evidence so far.
func (r *Rollbacks) Confirm(ctx context.Context) error {
	if err := r.Refresh(ctx); err != nil {
		return err
	}
	for _, e := range *r.pending.Load() {
		if err := r.put(ctx, string(e)+confirmedSuffix); err != nil {
			return err
		}
	}
	return r.Refresh(ctx)
}
