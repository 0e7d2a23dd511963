package sick

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/plain"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

type sickness string

const (
	healthy        sickness = ""
	full           sickness = "full"
	slow           sickness = "slow"
	frozen         sickness = "frozen"
	failing        sickness = "failing"
	refusesReads   sickness = "refuses reads"
	refusesWrites  sickness = "refuses writes"
	refusesLists   sickness = "refuses lists"
	refusesDeletes sickness = "refuses deletes"
	refusesCallers sickness = "refuses callers"
	gone           sickness = "gone"
)

// slowBy is what each request to a slow disk or bucket takes.
const slowBy = time.Second

// fault is the sickness of one part. A nil fault is always healthy.
type fault struct {
	kind sickness
	ends atomic.Pointer[time.Time] // nil until it begins
}

// now returns the present sickness, and how long it holds up a request.
func (f *fault) now() (sickness, time.Duration) {
	if f == nil || f.ends.Load() == nil {
		return healthy, 0
	}
	left := time.Until(*f.ends.Load())
	if left <= 0 {
		return healthy, 0
	}
	return f.kind, map[sickness]time.Duration{slow: slowBy, frozen: left}[f.kind]
}

// onNetwork is a simnet.Port's Trouble.
func (f *fault) onNetwork(accepted bool) (time.Duration, error) {
	switch kind, delay := f.now(); {
	case kind == failing, kind == refusesCallers && accepted:
		return 0, syscall.ECONNRESET
	case kind == slow:
		return delay / 10, nil
	default:
		return delay, nil
	}
}

// onRequest is what a store does with a request. refusal is the sickness that refuses just this kind of request.
func (f *fault) onRequest(ctx context.Context, refusal sickness) error {
	switch kind, delay := f.now(); {
	case delay > 0 && !retry.Sleep(ctx, delay):
		return ctx.Err()
	case kind == full && refusal == refusesWrites:
		return storage.ErrNoSpace
	case kind == failing:
		return storage.ErrUnavailable
	case kind == refusal:
		return storage.ErrDenied
	case kind == gone:
		return storage.ErrInvalid
	}
	return nil
}

// disk returns dir with the fault. Only the operations that hangs selects can be slow or frozen.
func (f *fault) disk(dir disk.Dir, hangs func(disk.Op) bool) disk.Dir {
	return measuredDir{disk.Faulty(dir, func(op disk.Op, _ string) error {
		switch kind, delay := f.now(); {
		case delay > 0 && hangs(op):
			time.Sleep(delay)
		case kind == full && op == disk.OpWrite:
			return syscall.ENOSPC
		case kind == failing, kind == refusesReads && op == disk.OpRead, kind == refusesWrites && op == disk.OpWrite:
			return syscall.EIO
		case kind == gone:
			return syscall.ENOENT
		}
		return nil
	}), f}
}

// measuredDir has no free space while it is full, and otherwise plenty, whatever the machine has.
type measuredDir struct {
	anyDir
	fault *fault
}

type anyDir = disk.Dir

func (d measuredDir) Usage() (total, free int64, err error) {
	if kind, _ := d.fault.now(); kind == full {
		return 1 << 40, 0, nil
	}
	return 1 << 40, 1 << 39, nil
}

// sickBucket implements storage.Bucket.
type sickBucket struct {
	next  storage.Bucket
	check func(ctx context.Context, key string, refusal sickness) error
}

func (b sickBucket) Put(ctx context.Context, key string, body []byte) error {
	if err := b.check(ctx, key, refusesWrites); err != nil {
		return err
	}
	return b.next.Put(ctx, key, body)
}

func (b sickBucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	if err := b.check(ctx, key, refusesReads); err != nil {
		return err
	}
	return b.next.Get(ctx, key, off, p)
}

func (b sickBucket) Size(ctx context.Context, key string) (int64, error) {
	if err := b.check(ctx, key, refusesReads); err != nil {
		return 0, err
	}
	return b.next.Size(ctx, key)
}

func (b sickBucket) Delete(ctx context.Context, key string) error {
	if err := b.check(ctx, key, refusesDeletes); err != nil {
		return err
	}
	return b.next.Delete(ctx, key)
}

func (b sickBucket) List(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	if err := b.check(ctx, prefix, refusesLists); err != nil {
		return func(yield func(storage.Object, error) bool) { yield(storage.Object{}, err) }
	}
	return b.next.List(ctx, prefix, after)
}

func (b sickBucket) SignGet(_ context.Context, key string, _, _ int64, _ time.Duration) (string, error) {
	return "http://" + bucketAddr + "/" + key, nil
}

func (b sickBucket) PutChecksum() direct.Algorithm { return direct.CRC32C }

func (b sickBucket) SignPut(_ context.Context, o direct.Object, _ time.Duration) (direct.Upload, error) {
	return direct.Upload{URL: direct.URL("http://" + bucketAddr + "/" + o.Key)}, nil
}

// plainStore is the bucket of an import or an export. It takes only small objects, and ignores conditions.
type plainStore struct {
	fault    *fault
	objects  mem.Source
	metadata sync.Map
}

// request gives up after a minute, as the clients of real stores do.
func (s *plainStore) request(ctx context.Context, refusal sickness) error {
	bounded, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := s.fault.onRequest(bounded, refusal)
	if bounded.Err() != nil && ctx.Err() == nil {
		return storage.ErrUnavailable
	}
	return err
}

func (s *plainStore) List(ctx context.Context, prefix, after string) ([]storage.SourceObject, bool, error) {
	if err := s.request(ctx, refusesLists); err != nil {
		return nil, false, err
	}
	return s.objects.List(ctx, prefix, after)
}

func (s *plainStore) Get(ctx context.Context, key, etag string, off int64, p []byte) error {
	if err := s.request(ctx, refusesReads); err != nil {
		return err
	}
	return s.objects.Get(ctx, key, etag, off, p)
}

func (s *plainStore) Describe(ctx context.Context, key string) (plain.Object, error) {
	if err := s.request(ctx, refusesReads); err != nil {
		return plain.Object{}, err
	}
	page, _, _ := s.objects.List(ctx, key, "")
	if len(page) == 0 || page[0].Key != key {
		return plain.Object{}, storage.ErrNotExist
	}
	stored, _ := s.metadata.Load(key)
	metadata, _ := stored.(map[string]string)
	return plain.Object{SourceObject: page[0], Metadata: metadata}, nil
}

func (s *plainStore) Put(ctx context.Context, h plain.Header, body []byte) error {
	if err := s.request(ctx, refusesWrites); err != nil {
		return err
	}
	s.metadata.Store(h.Key, h.Metadata)
	s.objects.Put(h.Key, string(body), time.Now())
	return nil
}

func (s *plainStore) Begin(context.Context, plain.Header) (plain.Upload, error) {
	return nil, errors.ErrUnsupported
}

func (s *plainStore) Remove(ctx context.Context, key, _ string) error {
	if err := s.request(ctx, refusesDeletes); err != nil {
		return err
	}
	s.objects.Delete(key)
	return nil
}
