package hubnode

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// hubBucket is the hub's bucket in three layers, each on top of the one before. They do not change once open has proved that
// the bucket is this hub's. Content and metadata are written only through plain.
type hubBucket struct {
	*env

	owned  *hubbucket.Owned
	stored *countingBucket // as stored, possibly encrypted
	plain  storage.Bucket  // decrypted

	rollbacks *hubbucket.Rollbacks
}

// open opens the bucket and verifies that it is this hub's and can be decrypted. Only a new hub claims a bucket.
func (b *hubBucket) open(ctx context.Context, joined bool) error {
	raw, err := b.deps.OpenBucket(ctx, b.cfg.Bucket)
	if err != nil {
		return err
	}
	t := &hubbucket.Owned{Bucket: raw}
	if t.Cluster, err = b.clusterID(); err != nil {
		return err
	}
	if t.Generation, err = datadir.ReadNumber(b.dir, datadir.GenerationFile); err != nil {
		return err
	}
	b.owned = t
	b.rollbacks = &hubbucket.Rollbacks{Bucket: t, Generation: t.Generation}
	b.stored = newCountingBucket(t, b.deps.Meter, b.slog)
	_, err = b.dir.Stat("system")
	isNew := err != nil && !joined
	claimed, err := hubbucket.Exists(ctx, raw, pack.OwnerKey)
	if err != nil {
		return err
	}
	if claimed || !isNew {
		err := t.VerifyOwner(ctx)
		if isNew && errors.Is(err, storage.ErrDenied) {
			return fmt.Errorf("%w; a new node of that hub needs 'spokefs hub join', 'hub restore' or 'hub standby'", err)
		}
		if err != nil {
			return err
		}
	}
	if !b.cfg.Bucket.AllowOverwrites {
		if err := hubbucket.CheckConditionalWrites(ctx, raw); errors.Is(err, hubbucket.ErrOverwrites) || err != nil && !claimed {
			return err
		} else if err != nil { // a full bucket can still be read
			b.slog.Warn("cannot test the bucket's conditional writes", "err", err)
		}
	}
	if !claimed {
		if err := hubbucket.InitEncryption(ctx, b.cfg.Encryption, b.stored, b.deps.Host); err != nil {
			return err
		}
		if err := pack.Own(ctx, b.stored, "", t.Cluster); err != nil {
			return err
		}
	}
	b.plain, err = hubbucket.Unlock(ctx, b.cfg.Encryption, b.stored, b.deps.Host)
	return err
}
