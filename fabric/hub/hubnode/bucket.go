package hubnode

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// hubBucket opens the hub's bucket, and counts the requests to it.
type hubBucket struct {
	*env
	hubbucket.Layers
	stored *countingBucket // Layers.Stored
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
	b.Owned = t
	b.Rollbacks = &hubbucket.Rollbacks{Bucket: t, Generation: t.Generation}
	b.stored = newCountingBucket(t, b.deps.Meter, b.slog)
	b.Stored = b.stored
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
	b.Plain, err = hubbucket.Unlock(ctx, b.cfg.Encryption, b.stored, b.deps.Host)
	return err
}
