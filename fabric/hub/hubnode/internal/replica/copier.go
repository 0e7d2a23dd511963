package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
)

const (
	// copyMemory bounds the bytes of the objects that one call of width 1 copies at once, and copiers their number.
	copyMemory = 256 << 20
	copiers    = 64
	// worthAsking is the size from which a round trip costs less than sending an object twice.
	worthAsking = 1 << 20
	// keyPrefix begins the objects with the data keys (docs/internals/formats/encryption.md).
	keyPrefix = "keys/"
)

// Copier copies objects from a hub's bucket to its replica as they are stored, without decrypting them. A node's shippers
// share one.
type Copier struct {
	from, to  storage.Bucket
	encrypted bool
	unit      int64 // copyMemory, or less on a small machine
	widest    int64
	memory    *semaphore.Weighted // for all calls together: that of the widest one
	copied    atomic.Int64
	dataKeys  sync.Map // the objects below keyPrefix that the replica is known to have
}

// NewCopier returns a Copier between two buckets as they are stored, on a machine with so many bytes of memory or 0.
func NewCopier(from, to storage.Bucket, encrypted bool, machine int64) *Copier {
	most, unit := widest(machine), budget.Divide(machine).Copies
	return &Copier{
		from: from, to: to, encrypted: encrypted, unit: unit, widest: most, memory: semaphore.NewWeighted(most * unit),
	}
}

// Copied returns the bytes that it has copied.
func (c *Copier) Copied() int64 { return c.copied.Load() }

// errAbsent means that the hub's own bucket lacks an object.
var errAbsent = errors.New("it is not in the hub's bucket")

// copyObject takes the object's size from each of the budgets.
func (c *Copier) copyObject(ctx context.Context, key string, budgets ...*semaphore.Weighted) error {
	size, err := c.from.Size(ctx, key)
	if err != nil {
		return readError(key, err)
	}
	if size >= worthAsking {
		if there, err := exists(ctx, c.to, key); there || err != nil {
			return err
		}
	}
	share := min(size, c.unit)
	for _, b := range budgets {
		if err := b.Acquire(ctx, share); err != nil {
			return err
		}
		defer b.Release(share)
	}
	body := bufpool.Get(int(size))
	if storage.ReleasesBodies(c.to) {
		defer bufpool.Put(body)
	}
	if err := c.from.Get(ctx, key, 0, *body); err != nil {
		return readError(key, err)
	}
	// A key is written once, so other bytes under it mean damage, and that may as well be the hub's.
	if err := c.to.Put(ctx, key, *body); err != nil && !errors.Is(err, storage.ErrExist) {
		return err
	}
	c.copied.Add(size)
	return nil
}

func readError(key string, err error) error {
	if errors.Is(err, storage.ErrNotExist) {
		err = errAbsent
	}
	return fmt.Errorf("read %s: %w", key, err)
}

// copyAll copies objects and their data keys. absent decides about an object that the hub's bucket lacks.
func (c *Copier) copyAll(ctx context.Context, width int64, keys iter.Seq[string], absent func(key string) error) error {
	work, working := errgroup.WithContext(ctx)
	work.SetLimit(int(width) * copiers)
	own := semaphore.NewWeighted(width * c.unit)
	some := false
	for key := range keys {
		if working.Err() != nil {
			break
		}
		some = true
		work.Go(func() error {
			err := c.copyObject(working, key, own, c.memory)
			if errors.Is(err, errAbsent) {
				return absent(key)
			}
			return err
		})
	}
	if err := cmp.Or(work.Wait(), ctx.Err()); err != nil || !some {
		return err
	}
	return c.copyNewKeys(ctx)
}

// Mirror copies the objects with a prefix, after some key, that the replica lacks. If odd is not nil, it gets the keys that
// the replica alone has, and those whose sizes differ.
func (c *Copier) Mirror(ctx context.Context, prefix, after string, odd func(key string, alone bool)) error {
	var listErr error
	missing := func(yield func(string) bool) {
		listErr = compare(c.from.List(ctx, prefix, after), c.to.List(ctx, prefix, after), yield, odd)
	}
	err := c.copyAll(ctx, 1, missing, func(string) error { return nil }) // deleted since it was listed
	return cmp.Or(err, listErr)
}

// compare walks two listings in step, and reports their differences, until missing returns false.
func compare(ours, theirs iter.Seq2[storage.Object, error], missing func(string) bool, odd func(string, bool)) error {
	next, stop := iter.Pull2(theirs)
	defer stop()
	their, theirErr, more := next()
	pass := func(alone, differs bool) {
		if differs && odd != nil {
			odd(their.Key, alone)
		}
		their, theirErr, more = next()
	}
	for our, err := range ours {
		for err == nil && theirErr == nil && more && their.Key < our.Key {
			pass(true, true)
		}
		switch {
		case err != nil || theirErr != nil:
			return cmp.Or(err, theirErr)
		case more && their.Key == our.Key:
			pass(false, their.Size != our.Size)
		case !missing(our.Key):
			return nil
		}
	}
	for theirErr == nil && more {
		pass(true, true)
	}
	return theirErr
}

// copyNewKeys copies the data keys that it has not copied before.
func (c *Copier) copyNewKeys(ctx context.Context) error {
	if !c.encrypted {
		return nil
	}
	keys, err := keysOf(ctx, c.from, keyPrefix)
	if err != nil {
		return err
	}
	return c.copyKeys(ctx, keys)
}

// copyKeys copies tenants' keys before the others, because a standby cannot start with a key that it cannot unwrap.
func (c *Copier) copyKeys(ctx context.Context, keys []string) error {
	for _, tenants := range []bool{true, false} {
		for _, key := range keys {
			ofTenant, _ := path.Match(keyPrefix+"tenant.*/*/*", key)
			if _, known := c.dataKeys.Load(key); known || ofTenant != tenants {
				continue
			}
			if err := c.copyObject(ctx, key, c.memory); err != nil {
				return err
			}
			c.dataKeys.Store(key, nil)
		}
	}
	return nil
}

// SyncKeys gives the replica the hub's data keys. It deletes the copies that the hub has wrapped anew, so that a retired
// master key opens nothing there either.
func (c *Copier) SyncKeys(ctx context.Context, next Promotion) error {
	if !c.encrypted {
		return nil
	}
	theirs, err := keysOf(ctx, c.to, keyPrefix)
	if err != nil {
		return err
	}
	ours, err := keysOf(ctx, c.from, keyPrefix)
	if err != nil {
		return err
	}
	names := map[string]bool{}
	for _, key := range ours {
		names[path.Dir(key)] = true
		if _, there := slices.BinarySearch(theirs, key); there {
			c.dataKeys.Store(key, nil)
		} else {
			c.dataKeys.Delete(key)
		}
	}
	if err := next.Check(ctx); err != nil {
		return err
	}
	if err := c.copyKeys(ctx, ours); err != nil {
		return err
	}
	return deleteKeys(ctx, c.to, slices.DeleteFunc(theirs, func(key string) bool {
		_, current := slices.BinarySearch(ours, key)
		return current || !names[path.Dir(key)]
	}))
}
