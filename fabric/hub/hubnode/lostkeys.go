package hubnode

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/fsck"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/internal/longlock"
	"github.com/spokefs/spokefs/storage/crypt"
)

// keyChecker notices that an encrypted bucket has lost data keys, while this node still has them in memory.
type keyChecker struct {
	*env
	bucket *hubBucket

	checking longlock.Mutex // keeps an older result from replacing a newer one
	lost     atomic.Pointer[[]string]
}

// readKeysEvery is after how many listings of the keys their objects are read too: about once an hour.
const readKeysEvery = 240

// watch checks the keys until ctx ends. Every node does, because each may know keys that no other has used.
func (k *keyChecker) watch(ctx context.Context) {
	if _, encrypted := k.bucket.Plain.(*crypt.Bucket); !encrypted {
		return
	}
	rounds := 0
	k.jobs.Run(ctx, jobs.Job{Name: "check the encryption keys"}, jobs.Schedule{
		Leads: func() bool { return true }, Every: 3 * hubbucket.WatchEvery,
		Round: func(ctx context.Context) error {
			rounds++
			return k.check(ctx, rounds%readKeysEvery == 0)
		},
	})
}

// check brings problem up to date. Unless read is set, it may miss a damaged object of the right size.
func (k *keyChecker) check(ctx context.Context, read bool) error {
	b, encrypted := k.bucket.Plain.(*crypt.Bucket)
	if !encrypted {
		return nil
	}
	if err := k.checking.Acquire(ctx); err != nil {
		return err
	}
	defer k.checking.Unlock()
	known := k.problem() != ""
	lost, err := b.LostKeys(ctx, read || known)
	if err != nil {
		return err
	}
	k.lost.Store(&lost)
	if len(lost) > 0 && !known {
		k.slog.Error(k.problem(), "keys", lost)
	}
	return nil
}

// readProblem is problem after a check that reads the keys.
func (k *keyChecker) readProblem(ctx context.Context) (string, error) {
	err := k.check(ctx, true)
	return k.problem(), err
}

// problem describes what the last check has found, or returns "". It names no key, since tenants may see it.
func (k *keyChecker) problem() string {
	lost := k.lost.Load()
	if lost == nil || len(*lost) == 0 {
		return ""
	}
	return fmt.Sprintf("%d encryption keys under keys/ in the bucket are missing or damaged: do not stop hub node %s, "+
		"which has them in memory; run 'spokefs fsck --repair' there to write them back", len(*lost), k.cfg.Name)
}

// fsck reports lost keys, and with repair writes them back.
func (k *keyChecker) fsck(ctx context.Context, repair bool) []admin.Problem {
	return fsck.Collect("", func(note fsck.Note) error {
		err := k.check(ctx, true)
		found := maintenance.Finding{What: k.problem()}
		if err != nil || found.What == "" {
			return err
		}
		defer func() { note(found) }()
		if !repair {
			return nil
		}
		if err := k.bucket.Plain.(*crypt.Bucket).RestoreKeys(ctx); err != nil {
			return err
		}
		found.Repaired = "wrote the keys back"
		k.slog.Warn("fsck has written lost encryption keys back to the bucket")
		return k.check(ctx, true)
	})
}
