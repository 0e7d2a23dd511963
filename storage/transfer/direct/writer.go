package direct

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/internal/hedge"
	"github.com/spokefs/spokefs/internal/percore"
	"github.com/spokefs/spokefs/storage"
)

const (
	// minPack is the least bytes of chunks that get a pack of their own. The hub lets smaller uploads share one.
	minPack = 4 << 20
	// maxChunkBytes limits the bytes of a pack's chunks.
	maxChunkBytes = 16 << 20
	// MaxPack limits the stored bytes of a pack. It allows for the chunks' index and their encryption.
	MaxPack = maxChunkBytes + 1<<20
	// packsPerCore is how many connections to S3 move what a core prepares.
	packsPerCore = 4
)

// Registry is the hub's side of a direct write. It belongs to one session.
type Registry interface {
	// Begin registers a new pack.
	Begin(ctx context.Context) (Pack, error)
	// Sign returns the request that stores a registered pack.
	Sign(ctx context.Context, o Object) (Upload, error)
	// End indexes a stored pack, and pins its chunks for the session. size is that of its plain text.
	End(ctx context.Context, key string, size int64) error
}

// Pack is a pack that the hub has registered.
type Pack struct {
	Key      string
	Checksum Algorithm
	// In an encrypted bucket, Secret encrypts this object and no other, and SecretID names the data key that it comes from.
	Secret   []byte
	SecretID uint64
}

// Writer writes packs to the bucket for one spoke node. It is safe for concurrent use.
type Writer struct {
	access
	deps      Deps
	encrypted chan struct{} // a semaphore for encrypted copies
	running   atomic.Int64  // Puts
	packs     hedge.Hedger
}

// NewWriter returns a Writer that takes no namespace's chunks until Allow is called.
func NewWriter(deps Deps) *Writer {
	return &Writer{
		access: access{
			bucket: newClient(deps), log: deps.Log,
			failedLine: "direct write to the bucket failed; writing through the hub", worksLine: "direct writes to the bucket work again",
		},
		deps: deps, encrypted: make(chan struct{}, packsForTheCores()),
	}
}

func packsForTheCores() int { return packsPerCore * percore.Cores() }

// MatchesTheCores reports whether so many Puts are running that a usual store takes all that this node can prepare.
func (w *Writer) MatchesTheCores() bool { return w.running.Load() >= int64(packsForTheCores()) }

// Takes reports whether the caller should now try Put for these blobs. A node with a limit on uploads writes through the hub, where
// each chunk waits for its turn.
func (w *Writer) Takes(namespace string, blobs []storage.Blob) bool {
	isLimited := w.deps.Limiter != nil && w.deps.Limiter.Status().Upload > 0
	return w.isGranted(namespace) && makesAPack(blobs) && !isLimited && w.allows(time.Now())
}

// makesAPack reports whether blobs are enough whole chunks. Only the hub can check manifest nodes and apply deltas.
func makesAPack(blobs []storage.Blob) bool {
	size := storage.SizeOf(blobs)
	return size >= minPack && size <= maxChunkBytes && !slices.ContainsFunc(blobs, func(b storage.Blob) bool {
		return b.Kind != storage.Chunk || !b.Form.IsStored()
	})
}

func lengthOf(parts [][]byte) (n int64) {
	for _, p := range parts {
		n += int64(len(p))
	}
	return n
}

// Put stores chunks as one pack, and reports whether the hub has indexed it. If not, the caller must send them to the hub. Put does not
// use their data after it has returned.
func (w *Writer) Put(ctx context.Context, hub Registry, chunks []storage.Blob) (stored bool) {
	began := time.Now()
	w.running.Add(1)
	defer w.running.Add(-1)
	switch sent, err := w.putHedged(ctx, hub, w.deps.Build(chunks)); {
	case err == nil:
		w.bytes.Add(int64(storage.SizeOf(chunks)))
		w.succeed(began)
		return true
	case ctx.Err() == nil && (sent || !isHubBusy(err)): // a pack that was sent in vain counts, whatever the cause
		w.fail(began, err)
	}
	return false
}

// putHedged is put, but also writes a second pack if the first is slow. The hub collects the one that loses.
func (w *Writer) putHedged(ctx context.Context, hub Registry, parts [][]byte) (sent bool, _ error) {
	first := func(ctx context.Context) (err error) {
		sent, err = w.put(ctx, hub, parts)
		return err
	}
	second := func(ctx context.Context) bool {
		_, err := w.put(ctx, hub, parts)
		return err == nil
	}
	_, err := w.packs.Do(ctx, int(lengthOf(parts)), nil, first, second)
	return sent, err
}

// put reports as sent a pack that is in the bucket, even if the hub has not indexed it.
func (w *Writer) put(ctx context.Context, hub Registry, parts [][]byte) (sent bool, _ error) {
	pack, err := hub.Begin(ctx)
	if err != nil {
		return false, err
	}
	if pack.Secret == nil {
		err = w.store(ctx, hub, pack, parts)
	} else {
		err = w.storeEncrypted(ctx, hub, pack, parts)
	}
	if err != nil {
		return false, err
	}
	return true, hub.End(ctx, pack.Key, lengthOf(parts))
}

func (w *Writer) storeEncrypted(ctx context.Context, hub Registry, pack Pack, parts [][]byte) error {
	select {
	case w.encrypted <- struct{}{}:
		defer func() { <-w.encrypted }()
	case <-ctx.Done():
		return ctx.Err()
	}
	object, err := w.deps.Encrypt(pack.Secret, pack.SecretID, parts...)
	if err != nil {
		return err
	}
	defer bufpool.Put(object)
	return w.store(ctx, hub, pack, [][]byte{*object})
}

// store sends an object to the bucket, which verifies its checksum.
func (w *Writer) store(ctx context.Context, hub Registry, pack Pack, parts [][]byte) error {
	sum := pack.Checksum.New()
	if sum == nil {
		return fmt.Errorf("the hub asks for the unknown checksum %q", pack.Checksum)
	}
	for _, p := range parts {
		sum.Write(p)
	}
	upload, err := hub.Sign(ctx, Object{Key: pack.Key, Size: lengthOf(parts), Algorithm: pack.Checksum, Sum: sum.Sum(nil)})
	if err != nil {
		return err
	}
	return w.bucket.put(ctx, upload, parts)
}
