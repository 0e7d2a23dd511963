package hub

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// A directory's attributes cannot tell chmod from a rewrite that keeps the size and the mtime. So the hub commits the digest
// of each chunk before it first returns the chunk, and from then on returns only those bytes. A single chunk gets its digest
// only while the file has the imported ctime. After that, all chunks get theirs together, from one state of the file.

const (
	digestsPerCommand = 64 << 10
	// digestCommitWait is much shorter than the scan of a file that needs several commands. So no chunk is returned whose
	// digest was committed between two of those.
	digestCommitWait = 10 * time.Second
	probedChunks     = 16
	maxScans         = 1024
)

func chunksIn(size int64) int {
	return int((size + manifest.ExternalChunk - 1) / manifest.ExternalChunk)
}

// readDirectory fills p with whole chunks of a directory's file.
func (o *object) readDirectory(ctx context.Context, src directorySource, p []byte, off int64) error {
	first := off / manifest.ExternalChunk
	known := o.digests(first, chunksIn(int64(len(p))))
	if slices.Contains(known, 0) {
		err := src.Get(ctx, o.Key, o.ETag, off, p)
		switch {
		case !o.recordsDigests():
			return err
		case err == nil:
			return o.recordDigests(ctx, first, o.digestsOf(p))
		case !errors.Is(err, storage.ErrChanged):
			return err
		}
		all, err := o.digestWholeFile(ctx, src)
		if err != nil {
			return err
		}
		known = all[first:][:len(known)]
	}
	return o.readDigested(ctx, src, p, off, known)
}

func (o *object) readDigested(ctx context.Context, src directorySource, p []byte, off int64, want []uint64) error {
	if err := src.GetSimilar(ctx, o.Key, o.ETag, off, p); err != nil {
		return err
	}
	return o.compareDigests(want, o.digestsOf(p))
}

// probeDirectory fails if a file is known to have lost the object's bytes. It compares a few of the chunks that have a digest.
func (o *object) probeDirectory(ctx context.Context, src directorySource) error {
	err := src.Get(ctx, o.Key, o.ETag, 0, make([]byte, 1))
	if !errors.Is(err, storage.ErrChanged) || !o.recordsDigests() {
		return err
	}
	all := o.digests(0, chunksIn(o.Size))
	var digested []int
	for i, digest := range all {
		if digest != 0 {
			digested = append(digested, i)
		}
	}
	if len(digested) == 0 {
		return src.GetSimilar(ctx, o.Key, o.ETag, 0, make([]byte, 1))
	}
	buf := make([]byte, min(manifest.ExternalChunk, o.Size))
	for some := range slices.Chunk(digested, (len(digested)+probedChunks-1)/probedChunks) {
		off := int64(some[0]) * manifest.ExternalChunk
		if err := o.readDigested(ctx, src, buf[:min(int64(len(buf)), o.Size-off)], off, all[some[0]:][:1]); err != nil {
			return err
		}
	}
	return nil
}

func (o *object) recordsDigests() bool { return o.Root.IsZero() }

// digestsOf returns the digest of each chunk in p. None is zero.
func (o *object) digestsOf(p []byte) (digests []uint64) {
	for raw := range slices.Chunk(p, manifest.ExternalChunk) {
		ref := o.n.deps.Hasher.Chunk(raw)
		digests = append(digests, max(1, binary.BigEndian.Uint64(ref.Sum[:])))
	}
	return digests
}

func (o *object) digests(first int64, count int) (known []uint64) {
	if o.ownDigests != nil {
		return slices.Clone(o.ownDigests[first:][:count])
	}
	o.n.view(func(v kv.View) { known = namespace.ChunkDigests(v, o.tree.Object, first, count) })
	return known
}

func (o *object) compareDigests(known, found []uint64) error {
	for i, digest := range known {
		if digest != 0 && digest != found[i] {
			return o.errRewritten()
		}
	}
	return nil
}

func (o *object) errRewritten() error {
	return fmt.Errorf("%q has other bytes than were read before: %w", o.Key, storage.ErrChanged)
}

// recordDigests commits the digests of consecutive chunks. It fails with ErrChanged if any has another.
func (o *object) recordDigests(ctx context.Context, first int64, digests []uint64) error {
	log := cmp.Or(o.n.deps.Anywhere, o.n.deps.Log)
	if len(digests) > digestsPerCommand { // a later command must not be the first to find a conflict
		if err := log.Barrier(ctx); err != nil {
			return storage.ErrUnavailable
		}
	}
	if err := o.compareDigests(o.digests(first, len(digests)), digests); err != nil {
		return err
	}
	if o.ownDigests != nil {
		copy(o.ownDigests[first:], digests)
		return nil
	}
	for some := range slices.Chunk(digests, digestsPerCommand) {
		ctx, cancel := context.WithTimeout(ctx, digestCommitWait)
		res, err := group.Propose(ctx, log, o.n.deps.Wall(), &namespace.RecordDigests{Object: o.tree.Object, First: first, Digests: some})
		cancel()
		if err == nil && res[0].Code == fabric.Exist {
			return o.errRewritten()
		}
		if err == nil && res[0].Code != fabric.OK { // the object was migrated or forgotten, as the next attempt will see
			err = res[0].Code
		}
		if err != nil {
			return fmt.Errorf("record the digests of %q: %v: %w", o.Key, err, storage.ErrUnavailable)
		}
		first += int64(len(some))
	}
	return nil
}

// digestWholeFile records and returns the digests of all chunks.
func (o *object) digestWholeFile(ctx context.Context, src directorySource) ([]uint64, error) {
	scan := o.n.scans.of(o.tree.Object)
	select {
	case scan.turn <- struct{}{}:
		defer func() { <-scan.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	err := scan.advance(ctx, o, src)
	if err == nil {
		err = o.recordDigests(ctx, 0, scan.digests)
	}
	if err == nil || errors.Is(err, storage.ErrChanged) {
		o.n.scans.remove(o.tree.Object)
	}
	return scan.digests, err
}

// fileScan reads a file twice. If both passes agree, the file had all those bytes at once, even if it is growing. The scan
// of a large file outlasts a request, so each request continues it.
type fileScan struct {
	turn      chan struct{} // capacity 1; guards the fields below
	digests   []uint64      // from the first pass
	confirmed int           // by the second pass
	failed    error         // wraps ErrChanged
}

func (s *fileScan) advance(ctx context.Context, o *object, src directorySource) error {
	var buf []byte
	for count := chunksIn(o.Size); s.confirmed < count && s.failed == nil; {
		first := len(s.digests)
		if first == count {
			first = s.confirmed
		}
		if buf == nil {
			buf = make([]byte, min(migrateRead, o.Size))
		}
		off := int64(first) * manifest.ExternalChunk
		p := buf[:min(migrateRead, o.Size-off)]
		if err := src.GetSimilar(ctx, o.Key, o.ETag, off, p); err != nil {
			return err
		}
		found := o.digestsOf(p)
		if len(s.digests) < count {
			s.failed = o.compareDigests(o.digests(int64(first), len(found)), found)
			s.digests = append(s.digests, found...)
		} else {
			s.failed = o.compareDigests(s.digests[first:][:len(found)], found)
			s.confirmed += len(found)
		}
	}
	return s.failed
}

// fileScans holds the unfinished scans of a node.
type fileScans struct {
	mu       sync.Mutex
	byObject map[storage.ObjectID]*fileScan
}

func (f *fileScans) of(id storage.ObjectID) *fileScan {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byObject[id] == nil {
		if f.byObject == nil || len(f.byObject) == maxScans { // most were given up, and the others start again
			f.byObject = map[storage.ObjectID]*fileScan{}
		}
		f.byObject[id] = &fileScan{turn: make(chan struct{}, 1)}
	}
	return f.byObject[id]
}

func (f *fileScans) remove(id storage.ObjectID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byObject, id)
}
