package shipping

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// standbyBucket is the bucket of [hub.standby]. Nothing is copied there before attach has proved that it is a second bucket,
// and no other hub's.
type standbyBucket struct {
	*env

	stored storage.Bucket // nil if the hub has no standby
	copier *replica.Copier

	attaching chan struct{} // a lock that can be given up on
	attached  atomic.Pointer[replica.Replica]
	ours      atomic.Bool  // its owner was found to be this hub
	failures  atomic.Int64 // of the fence's looks at it, in a row

	overdueRecords atomic.Int32 // writes that putRecord has given up, and that have not returned
}

// open makes no request, since a hub must start without its standby.
func (b *standbyBucket) open(ctx context.Context) (err error) {
	if !b.cfg.Standby.Enabled() {
		return nil
	}
	if b.stored, err = b.deps.OpenBucket(ctx, b.cfg.Standby.Bucket); err != nil {
		return fmt.Errorf("hub.standby.bucket: %w", err)
	}
	b.copier = replica.NewCopier(b.node.Bucket.Stored, b.stored, b.encrypted(), b.deps.Memory)
	b.attaching = make(chan struct{}, 1)
	return nil
}

func (b *standbyBucket) encrypted() bool { return b.cfg.Encryption.Enabled() }

// checkOwner returns ErrNotExist for a bucket that no hub has claimed, and ErrDenied for another hub's.
func (b *standbyBucket) checkOwner(ctx context.Context) error {
	if b.ours.Load() {
		return nil
	}
	owner, err := pack.OwnerOf(ctx, b.stored)
	if err == nil && owner != b.node.Bucket.Owned.Cluster {
		err = fmt.Errorf("hub.standby.bucket belongs to another hub, cluster %q: %w", owner, storage.ErrDenied)
	}
	b.ours.Store(err == nil)
	return err
}

// attach prepares the bucket for the hub's streams, and does so again if it was emptied. The node must have the system state.
func (b *standbyBucket) attach(ctx context.Context) (r replica.Replica, _ error) {
	b.ours.Store(false)
	known := b.attached.Load()
	err := b.checkOwner(ctx)
	if err == nil && known != nil {
		return *known, nil
	}
	if err != nil && !errors.Is(err, storage.ErrNotExist) {
		return r, err
	}
	select {
	case b.attaching <- struct{}{}:
		defer func() { <-b.attaching }()
	case <-ctx.Done():
		return r, ctx.Err()
	}
	if newer := b.attached.Load(); newer != known {
		return *newer, nil
	}
	r = replica.Replica{Stored: b.stored, Promotions: b.node.System.Promotions()}
	if err := b.prepare(ctx, r); err != nil {
		return r, err
	}
	if r.Plain, err = hubbucket.Unlock(ctx, b.cfg.Encryption, b.stored, b.deps); err != nil {
		return r, err
	}
	b.attached.Store(&r)
	return r, nil
}

// prepare claims the bucket last, because a standby waits for that.
func (b *standbyBucket) prepare(ctx context.Context, r replica.Replica) error {
	if err := b.checkSeparate(ctx); err != nil {
		return err
	}
	if err := hubbucket.CheckConditionalWrites(ctx, b.stored); errors.Is(err, hubbucket.ErrOverwrites) {
		return errors.New("the store of hub.standby.bucket ignores If-None-Match on PUT, which a standby needs")
	} else if err != nil {
		return err
	}
	if err := (replica.Promotion{Bucket: b.node.Bucket.Owned, Number: r.Next().Number}).Record(ctx, replica.Possible); err != nil {
		return err
	}
	for n := range r.Promotions { // this also stops an earlier hub whose bucket it is
		if err := (replica.Promotion{Bucket: b.stored, Number: n + 1}).Record(ctx, replica.Claimed); err != nil {
			return err
		}
	}
	if err := b.copier.SyncKeys(ctx, r.Next()); err != nil {
		return err
	}
	return pack.Own(ctx, b.stored, "", b.node.Bucket.Owned.Cluster)
}

// checkSeparate refuses the hub's own bucket under another name, from which a residency rule would delete a namespace.
func (b *standbyBucket) checkSeparate(ctx context.Context) error {
	key := hubbucket.ProbePrefix + rand.Text()
	if err := b.stored.Put(ctx, key, []byte("standby\n")); err != nil {
		return err
	}
	defer b.stored.Delete(ctx, key) // a leftover probe is harmless
	same, err := hubbucket.Exists(ctx, b.node.Bucket.Stored, key)
	if same {
		return errors.New("hub.standby.bucket is the hub's own bucket")
	}
	return err
}

// Records returns the hub's bucket for records of access changes. Each is also put into the standby's bucket, ahead of the
// streams. A failure there is only a warning, so that an outage of the standby keeps nobody from withdrawing access.
func (sh *Service) Records() storage.Bucket {
	b := sh.standby
	if b.stored == nil {
		return b.node.Bucket.Plain
	}
	return recordBucket{b.node.Bucket.Plain, b}
}

// farRecordTime is how long a change of access waits for the standby's bucket.
const farRecordTime = 10 * time.Second

type recordBucket struct {
	storage.Bucket
	standby *standbyBucket
}

// Put writes to both buckets at once, because the standby needs the record most when the hub's own bucket hangs.
func (b recordBucket) Put(ctx context.Context, key string, body []byte) error {
	far := make(chan error, 1)
	go func() { far <- b.standby.putRecord(ctx, key, body) }()
	ownErr := b.Bucket.Put(ctx, key, body)
	if err := <-far; err != nil {
		const text = "a change of access has not reached the standby; a promotion before it catches up would undo it"
		b.standby.slog.Error(text, "err", err)
		notice.Send(ctx, text)
	}
	return ownErr
}

func (b *standbyBucket) putRecord(ctx context.Context, key string, body []byte) error {
	if b.failures.Load() > 1 || b.overdueRecords.Load() > 0 { // clients that change ACLs must not each wait for a bucket that is down
		return storage.ErrUnavailable
	}
	ctx, cancel := context.WithTimeout(ctx, farRecordTime)
	defer cancel()
	done := make(chan error, 1)
	go func() { // a bucket in a frozen directory ignores ctx
		r, err := b.attach(ctx) // this node may lead no group
		if err == nil {
			err = r.Plain.Put(ctx, key, body)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		b.overdueRecords.Add(1)
		go func() {
			<-done
			b.overdueRecords.Add(-1)
		}()
	}
	return ctx.Err()
}
