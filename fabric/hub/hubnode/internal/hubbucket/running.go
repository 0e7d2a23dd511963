package hubbucket

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/storage"
)

// A copy of the data directory of a hub of one node passes every test of ownership. Each of the two would delete packs that the
// other needs. So such a hub leaves a claim in the bucket while it runs.

// ErrRunsElsewhere means that another process runs the same hub.
var ErrRunsElsewhere = errors.New("the hub already runs on another machine or in another directory")

func (t *Owned) runningPrefix() string { return fmt.Sprintf("claims/running-%d-", t.Generation) }

// ClaimRun records that the hub runs under a data directory's LockID, until release is called. If another claim is there, it
// waits up to AnswerTime for that hub to answer, and returns ErrRunsElsewhere if it does.
func (t *Owned) ClaimRun(ctx context.Context, lockID string) (release func(context.Context) error, _ error) {
	sum := sha256.Sum256([]byte(lockID))
	own := fmt.Sprintf("%s%x", t.runningPrefix(), sum[:8])
	claims, err := ReadClaims(ctx, t.Bucket)
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(claims)), func(key string) bool {
		return key == own || !strings.HasPrefix(key, t.runningPrefix())
	})
	if len(others) > 0 {
		alive, err := AskForHub(ctx, t.Bucket)
		if alive {
			return nil, ErrRunsElsewhere
		}
		if err != nil {
			return nil, err
		}
	}
	if err := t.Bucket.Put(ctx, own, []byte("running\n")); err != nil && !errors.Is(err, storage.ErrExist) {
		return nil, err
	}
	for _, key := range others {
		t.Bucket.Delete(ctx, key) // a leftover only delays the next start
	}
	return func(ctx context.Context) error { return t.Bucket.Delete(ctx, own) }, nil
}
