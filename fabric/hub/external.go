package hub

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
)

// fetch fetches blobs from packs and from imported objects. The hub reads the latter from their source, because spokes
// have no credentials.
func (n *Namespace) fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	if !slices.ContainsFunc(refs, storage.Ref.External) {
		return n.deps.Packs.Fetch(ctx, how, refs)
	}
	return func(yield func(storage.Blob, error) bool) {
		for b, err := range n.deps.Packs.Fetch(ctx, how, slices.DeleteFunc(slices.Clone(refs), storage.Ref.External)) {
			if !yield(b, err) || b.Ref.IsZero() {
				return
			}
		}
		n.fetchExternal(ctx, how, slices.DeleteFunc(slices.Clone(refs), func(r storage.Ref) bool { return !r.External() }), yield)
	}
}

// fetchExternal yields external blobs in order, and reads Config.SourceReads of them at a time.
func (n *Namespace) fetchExternal(ctx context.Context, how transfer.Request, refs []storage.Ref, yield func(storage.Blob, error) bool) {
	for some := range slices.Chunk(refs, n.cfg.SourceReads) {
		blobs := make([]storage.Blob, len(some))
		errs := make([]error, len(some))
		var wg sync.WaitGroup
		for i, ref := range some {
			wg.Go(func() { blobs[i], errs[i] = n.externalBlob(ctx, how, ref) })
		}
		began := time.Now() // an export without a hub has no other clock
		wg.Wait()
		how.Spent.Add(bottleneck.Bucket, time.Since(began))
		for i := range some {
			if !yield(blobs[i], errs[i]) {
				return
			}
		}
	}
}

// fetchExternalRange is FetchRange under an external root. It fails with ErrInvalid if the range has more than MaxBatch
// blobs.
func (n *Namespace) fetchExternalRange(
	ctx context.Context, how transfer.Request, root storage.Ref, off, length int64,
) iter.Seq2[storage.Blob, error] {
	o, err := n.object(ctx, root)
	if err != nil {
		return failed(err)
	}
	var nodes, chunks []storage.Ref
	noting := func(ref storage.Ref) (manifest.Node, error) {
		nodes = append(nodes, ref)
		return o.tree.Node(ref)
	}
	err = manifest.Walk(noting, root, o.Size, off, length, func(e manifest.Extent) bool {
		chunks = append(chunks, e.Ref)
		return len(chunks) <= storage.MaxBatch
	})
	if err != nil || len(chunks) > storage.MaxBatch {
		return failed(storage.ErrInvalid)
	}
	return n.fetch(ctx, how, append(nodes, chunks...))
}

// externalBlob computes a manifest node or reads a chunk. The blob has its Ref even after an error.
func (n *Namespace) externalBlob(ctx context.Context, how transfer.Request, ref storage.Ref) (storage.Blob, error) {
	o, err := n.object(ctx, ref)
	if err != nil {
		return storage.Blob{Ref: ref}, err
	}
	if slicing.IsPiece(ref) {
		return o.piece(ctx, how.Class, ref, how.Slices[ref])
	}
	off, ok := o.tree.Offset(ref)
	if !ok {
		return storage.Blob{Ref: ref}, storage.ErrInvalid
	}
	var raw []byte
	kind := storage.Chunk
	if ref.Address().Height > 0 {
		kind = storage.Node
		raw, err = o.node(ctx, how.Class, ref)
	} else {
		raw, err = o.chunk(ctx, how.Class, ref, off)
	}
	if errors.Is(err, storage.ErrChanged) {
		n.reportOutdated(ref.Address().Object, how.Class)
	}
	if err != nil {
		return storage.Blob{Ref: ref}, err
	}
	return n.deps.Hasher.SealExternal(ref, kind, raw), nil
}

// piece returns the slice of a piece that the fetch asks for.
func (o *object) piece(ctx context.Context, c storage.Class, ref storage.Ref, wanted slicing.Mask) (storage.Blob, error) {
	off, ok := slicing.PieceOffset(ref, o.Size)
	if !ok || wanted == 0 {
		return storage.Blob{Ref: ref}, storage.ErrInvalid
	}
	read := ref
	start := off
	if o.from.OfDirectory() { // its files are checked in whole chunks
		start -= off % manifest.ExternalChunk
		whole := storage.Address{Object: o.tree.Object, Index: uint32(start / manifest.ExternalChunk)}
		read = whole.Ref(uint32(min(manifest.ExternalChunk, o.Size-start)))
	}
	raw, err := o.chunk(ctx, c, read, start)
	if errors.Is(err, storage.ErrChanged) {
		o.n.reportOutdated(ref.Address().Object, c)
	}
	if err != nil {
		return storage.Blob{Ref: ref}, err
	}
	return o.n.deps.Hasher.SliceKey().Cut(ref, raw[off-start:][:ref.Len], wanted), nil
}

// node computes a manifest node of the object. A spoke that opens a file of several chunks fetches the root, to learn of a
// change before its client has read anything. One that clones a file fetches the root in the class Upload, and must
// learn of any failure.
func (o *object) node(ctx context.Context, c storage.Class, ref storage.Ref) ([]byte, error) {
	cloning := c == storage.Upload
	isRootAtSource := ref == o.tree.Root() && o.Root.IsZero()
	checksAtOpen := o.Size > manifest.ExternalChunk
	needsProbe := cloning || checksAtOpen
	if isRootAtSource && needsProbe {
		err := o.read(ctx, c, nil, 0)
		failsClone := cloning && err != nil
		if failsClone || errors.Is(err, storage.ErrChanged) {
			return nil, err
		}
	}
	node, err := o.tree.Node(ref)
	return node.Bytes(), err
}

// chunk reads a chunk or a piece of the object. Like a chunk of a pack, it is cached when it is read for the second time.
func (o *object) chunk(ctx context.Context, c storage.Class, ref storage.Ref, off int64) ([]byte, error) {
	raw := make([]byte, ref.Len)
	cache := o.n.deps.Cache
	if cache != nil && cache.Has(ref) {
		filled := cache.ReadCached(ref, raw)
		if filled {
			return raw, nil
		}
	}
	if err := o.read(ctx, c, raw, off); err != nil {
		return raw, err
	}
	isMigrated := !o.Root.IsZero()
	if cache == nil || isMigrated {
		return raw, nil
	}
	isRepeat := o.n.sourceReads.note(ref)
	if isRepeat {
		cache.Add(ref, storage.Chunk, raw)
	}
	return raw, nil
}

// recentReads remembers roughly the last million chunks that were read from sources, in 4 MiB.
type recentReads struct {
	allocate sync.Once
	slots    []atomic.Uint32 // each has a tag of the last chunk that fell into it
}

// note records a read, and reports whether it remembers an earlier one.
func (r *recentReads) note(ref storage.Ref) (isRepeat bool) {
	r.allocate.Do(func() { r.slots = make([]atomic.Uint32, 1<<20) })
	at := ref.Address()
	slot := binary.BigEndian.Uint32(at.Object[:]) + at.Index // an object's ID is a hash
	tag := binary.BigEndian.Uint32(at.Object[4:]) + at.Index + uint32(at.Height)
	return r.slots[slot%uint32(len(r.slots))].Swap(tag) == tag
}

// object is an imported object that can be read.
type object struct {
	namespace.Object
	n    *Namespace
	from namespace.ImportSpec // without a Bucket if the import has ended
	tree manifest.External
	// ownDigests takes the place of the recorded digests while an object is copied that has no record yet.
	ownDigests []uint64
}

// object returns the object that an external Ref belongs to, or ErrChanged if a listing has found it changed or gone.
func (n *Namespace) object(ctx context.Context, ref storage.Ref) (*object, error) {
	id := ref.Address().Object
	o := &object{n: n}
	known := false
	find := func(v kv.View) {
		o.Object, known = namespace.GetObject(v, id)
		job, _ := namespace.GetImport(v, o.Import)
		o.from = job.ImportSpec
		o.tree = manifest.External{Object: id, Size: o.Size}
	}
	n.view(find)
	if !known && n.deps.Anywhere != nil { // this node may lag
		if err := n.deps.Anywhere.Barrier(ctx); err != nil {
			return nil, storage.ErrUnavailable
		}
		n.view(find)
	}
	if !known {
		return nil, storage.ErrChanged
	}
	return o, nil
}

// read fills p with whole chunks of the object. If p is nil, it only checks that the object can be read. It reads from packs
// if the object was migrated and is still there, and from the source otherwise. It logs failures, because a spoke learns
// only their kind and the user only an errno.
func (o *object) read(ctx context.Context, c storage.Class, p []byte, off int64) error {
	err := o.readQuietly(ctx, c, p, off)
	if err != nil && ctx.Err() == nil {
		o.n.deps.Slog.Warn("cannot read imported object", "bucket", o.from.Bucket, "key", o.from.Prefix+o.Key, "err", err)
	}
	return err
}

func (o *object) readQuietly(ctx context.Context, c storage.Class, p []byte, off int64) error {
	probe := p == nil
	if probe {
		p = make([]byte, 1)
	}
	err := storage.ErrChanged
	if !o.Root.IsZero() {
		err = o.readMigrated(ctx, c, p, off)
	}
	if err == nil || o.from.Bucket == "" { // an import that has ended has no source
		return err
	}
	src, err := o.n.deps.Source(o.from.Bucket)
	dir, isDirectory := src.(directorySource)
	switch {
	case err != nil:
		return err
	case !isDirectory:
		return o.readBucket(ctx, c, src, p, off)
	case probe:
		err = o.probeDirectory(ctx, dir)
	default:
		err = o.readDirectory(ctx, dir, p, off)
	}
	if errors.Is(err, storage.ErrChanged) {
		err = cmp.Or(o.n.checkMounted(ctx, &o.from, namespace.ObjectChange{Key: o.Key}), err)
	}
	return err
}

// readBucket hedges the reads that a stream may wait for.
func (o *object) readBucket(ctx context.Context, c storage.Class, src storage.Source, p []byte, off int64) error {
	get := func(ctx context.Context, p []byte) error { return src.Get(ctx, o.from.Prefix+o.Key, o.ETag, off, p) }
	if c != storage.Demand && c != storage.ReadAhead {
		return get(ctx, p)
	}
	return o.n.sourceGets.Read(ctx, p, get)
}

func (o *object) readMigrated(ctx context.Context, c storage.Class, p []byte, off int64) error {
	raw := map[storage.Ref][]byte{}
	for b, err := range o.n.deps.Packs.FetchRange(ctx, transfer.Request{Class: c}, o.Root, off, int64(len(p))) {
		if err != nil {
			return err
		}
		data, err := o.n.deps.Hasher.Verify(b, nil)
		if err != nil {
			return err
		}
		raw[b.Ref] = slices.Clone(data)
	}
	nodes := func(ref storage.Ref) (manifest.Node, error) { return manifest.Decode(raw[ref]) }
	err := manifest.Walk(nodes, o.Root, o.Size, off, int64(len(p)), func(e manifest.Extent) bool {
		data, ok := raw[e.Ref]
		if ok {
			p = p[copy(p[:e.Len], data[e.At:]):]
		}
		return ok
	})
	if err == nil && len(p) > 0 {
		err = fmt.Errorf("missing chunk under %s: %w", o.Root, storage.ErrUnavailable)
	}
	return err
}
