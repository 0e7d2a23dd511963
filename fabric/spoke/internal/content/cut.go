package content

import (
	"context"
	"math"
	"time"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/earlier"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/manifest"
)

// An upload is a pipeline. The caller's goroutine reads and cuts blocks (this file), many cores hash and compress them
// (seal.go), and a Sink sends several batches at once.

// Inline returns a version of up to fabric.MaxInline bytes as content that can be published.
func (s *Store) Inline(ctx context.Context, v *Version) (namespace.Content, error) {
	c := namespace.Content{Size: v.Size, Used: v.Size, Inline: make([]byte, v.Size)}
	return c, s.Read(ctx, v, c.Inline, 0, storage.Upload, nil)
}

// Cut turns a version into chunks and manifest nodes, and returns once out has stored them. Unless whole is set, it leaves out the
// chunks of the base that can stay.
func (s *Store) Cut(ctx context.Context, v *Version, whole bool, out Sink) (namespace.Content, error) {
	all := whole || v.Base.Inline != nil || v.Base.Root.External() // no manifest node can name such a base
	c := chunker{s: s, ctx: ctx, v: v, src: s.source(ctx), all: all, out: out}
	c.site = s.newOfferer()
	c.matcher = s.newMatcher(v)
	if v.Over.bytes() >= minAdopted {
		c.adopter = &adopter{s: s}
	}
	base := v.Base
	if all {
		base = namespace.Content{}
	}
	err := c.run()
	c.cacheBefore(math.MaxInt64) // after an error too
	if err != nil {
		return namespace.Content{}, err
	}
	tree, err := manifest.Splice(s.hasher, c.src, base.Root, base.Size, v.Size, c.extents)
	if err != nil {
		return namespace.Content{}, err
	}
	if err := s.cacheNodes(tree.Nodes); err != nil {
		return namespace.Content{}, err
	}
	c.site.finish(tree.Nodes)
	if err := c.out.Finish(tree.Nodes); err != nil {
		return namespace.Content{}, err
	}
	uploaded := namespace.Content{Size: tree.Size, Used: tree.Used, Root: tree.Root}
	s.recent.Forget(earlier.File{Root: base.Root, Size: base.Size}) // or a file that changes often would displace all others
	s.rememberWritten(&uploaded, s.outcomeOf(c.matcher))
	return uploaded, nil
}

// cacheNodes caches the nodes of a manifest that was built here.
func (s *Store) cacheNodes(nodes []storage.Blob) error {
	for _, n := range nodes {
		raw, err := s.hasher.Verify(n, nil)
		if err != nil {
			return err
		}
		s.cache.AddAll([]storage.Blob{{Ref: n.Ref, Kind: storage.Node, Form: storage.Raw, Data: raw}})
	}
	return nil
}

// chunker cuts the changed parts of a version into chunks. Its blocks are sealed in parallel, but the Sink gets them in the order
// of their offsets.
type chunker struct {
	s         *Store
	ctx       context.Context
	v         *Version
	src       manifest.Source // of the base's manifest nodes
	all       bool            // nothing of the base can stay
	out       Sink
	site      *offerer          // nil unless the chunks are offered to the site
	adopter   *adopter          // nil for a small upload
	matcher   *matcher          // nil unless deltas may pay
	unoffered []placedChunk     // sealed, oldest first
	sealing   []*block          // cut and not yet passed to out, oldest first
	extents   []manifest.Extent // the chunks and holes that take the place of the base's
}

type placedChunk struct {
	ref storage.Ref
	chunkPlace
}

// run cuts each dirty range, from the start of the chunk that it is in to where the cuts meet
// those of the base again.
func (c *chunker) run() error {
	if c.all || c.v.Base.Root.IsZero() {
		_, err := c.cutRegion(0)
		return err
	}
	for at := int64(0); at < c.v.Size; {
		p := c.v.Over.after(at)
		if p == nil || p.Off >= c.v.Size {
			break
		}
		start, err := c.chunkStart(max(p.Off, at))
		if err != nil {
			return err
		}
		if at, err = c.cutRegion(max(start, at)); err != nil {
			return err
		}
	}
	return nil
}

// chunkStart returns the start of the base's chunk that has the byte before off. So an append cuts the last chunk again, which
// ends only because the file ended there.
func (c *chunker) chunkStart(off int64) (int64, error) {
	probe := min(off, c.v.Base.Size) - 1
	if probe < 0 {
		return 0, nil
	}
	start := off
	err := manifest.Walk(c.src, c.v.Base.Root, c.v.Base.Size, probe, 1, func(e manifest.Extent) bool {
		if !e.Ref.IsZero() {
			start = probe - int64(e.At)
		}
		return false
	})
	return max(start, 0), err
}

// isBaseBoundary reports whether a chunk of the base begins at off, from its first byte on.
func (c *chunker) isBaseBoundary(off int64) (bool, error) {
	if off >= c.v.Base.Size {
		return false, nil
	}
	begins := false
	err := manifest.Walk(c.src, c.v.Base.Root, c.v.Base.Size, off, 1, func(e manifest.Extent) bool {
		begins = !e.Ref.IsZero() && e.At == 0
		return false
	})
	return begins, err
}

// isUnchangedAfter reports whether the overlay has nothing between off and the next chunk's possible end.
func (c *chunker) isUnchangedAfter(off int64) bool {
	p := c.v.Over.after(off)
	return p == nil || p.Off > off+int64(c.s.cfg.Chunking.Max) || p.Off >= c.v.Size
}

// holeMin is the least hole that is kept as one, in bytes; shorter ones are zeros in a chunk.
const holeMin = 64 << 10

// maxBlock is the size of a block in bytes, unless chunks are larger. Much larger ones would not stay in the CPU's cache.
const maxBlock = 1 << 20

// cutRegion cuts from off on. It returns the offset from which the base's chunks can stay, or else the size.
func (c *chunker) cutRegion(off int64) (int64, error) {
	defer c.abandon()
	cutter := c.s.hasher.Cutter(c.s.cfg.Chunking)
	for ended := false; !ended; {
		c.grow(off)
		if n := c.holeLen(off); n >= holeMin {
			if err := c.collect(0); err != nil {
				return 0, err
			}
			c.extents = append(c.extents, manifest.Extent{Off: off, Len: n})
			off += n
		}
		if off >= c.v.Size {
			break
		}
		b, err := c.read(off)
		if err != nil {
			return 0, err
		}
		if off, ended, err = c.cut(b, cutter); err != nil {
			return 0, err
		}
		b.match = c.matcher.matchOf(c.v, b)
		c.sealing = append(c.sealing, b)
		if ended {
			c.s.seal(b)
		} else {
			c.s.sealInBackground(b)
		}
		if err := c.collect(c.maxSealing()); err != nil {
			return 0, err
		}
	}
	return min(off, c.v.Size), c.collect(0)
}

// growMargin is how far before its end a version tries to grow. Writes over NFS arrive a little out of order, and the
// version can grow only as long as none of them falls into what has been cut.
const growMargin = 16 << 20

// growWait is how long an upload that has caught up with the writer waits for more.
const growWait = 20 * time.Millisecond

// grow lets the version grow if off is near its end. While earlier batches keep the link busy, it costs nothing to wait
// for the writer.
func (c *chunker) grow(off int64) {
	if c.v.Grow == nil || c.v.Size-off >= growMargin {
		return
	}
	mayGrowLater := c.v.Grow(off)
	hasCaughtUp := c.v.Size-off <= c.blockSize()
	if mayGrowLater && hasCaughtUp && c.out.IsBusy() {
		time.Sleep(growWait)
		c.v.Grow(off)
	}
}

func (c *chunker) blockSize() int64 { return max(maxBlock, 4*int64(c.s.cfg.Chunking.Max)) }

// read reads the next block. It ends at a hole, and soon after the dirty range.
func (c *chunker) read(off int64) (*block, error) {
	n := min(c.blockSize(), c.v.Size-off)
	if !c.all {
		n = min(n, c.dirtyEnd(off, n)-off+int64(c.s.cfg.Chunking.Max))
	}
	n = c.dataLen(off, n)
	need := Need{Held: int64(len(c.sealing)) * c.blockSize(), Next: n, Left: c.v.Size - off, Block: c.blockSize()}
	if err := c.out.Reserve(need, func() error { return c.collect(0) }); err != nil {
		return nil, err
	}
	b := &block{off: off, buf: bufpool.Get(int(n))}
	return b, c.s.Read(c.ctx, c.v, *b.buf, off, storage.Upload, nil)
}

// dirtyEnd returns the end of the last write in n bytes at off, or off if there is none.
func (c *chunker) dirtyEnd(off, n int64) int64 {
	end := off
	c.v.Over.Spans(off, off+n, func(sp Span) bool {
		if sp.Piece != nil {
			end = sp.Off + sp.Len
		}
		return true
	})
	return end
}

// cut finds the chunks of a block and returns the offset after the last. Bytes beyond it belong to the next block.
// ended reports that the region ends there.
func (c *chunker) cut(b *block, cutter *chunk.Cutter) (off int64, ended bool, err error) {
	off = b.off
	for rest := *b.buf; len(rest) > 0; {
		cutter.Reset()
		n, whole := cutter.Next(rest)
		end := off + int64(n)
		goesOnInNextBlock := !whole && end < c.v.Size && c.holeLen(end) < holeMin
		if goesOnInNextBlock {
			break
		}
		b.places = append(b.places, c.adopter.place(c.v, off, int64(n)))
		b.chunks = append(b.chunks, rest[:n])
		rest, off = rest[n:], end
		if off >= c.v.Size {
			return off, true, nil
		}
		if !c.all && c.isUnchangedAfter(off) {
			ended, err = c.isBaseBoundary(off)
			if ended || err != nil {
				return off, ended, err
			}
		}
	}
	return off, false, nil
}

// dataLen returns how many bytes from off come before a hole that is worth keeping, and at most want.
func (c *chunker) dataLen(off, want int64) int64 {
	const step = 256 << 10
	for at := off + step; at < off+want; at += step {
		if c.holeLen(at) >= holeMin {
			return at - off
		}
	}
	return want
}

// maxSealing returns how many blocks may be cut and not yet passed on: one for each core, but only a part of the upload
// window. A chunker that ran far ahead of the link would catch up with the writer, and so end the flush early.
func (c *chunker) maxSealing() int {
	return min(cap(c.s.sealers), max(2, int(c.out.Window()/4/c.blockSize())))
}

// collect passes the sealed blocks on in order. It waits for the others until at most keep are left.
func (c *chunker) collect(keep int) error {
	for len(c.sealing) > keep || len(c.sealing) > 0 && c.sealing[0].isSealed() {
		b := c.sealing[0]
		c.sealing[0], c.sealing = nil, c.sealing[1:]
		b.wait()
		off := b.off
		for i, blob := range b.blobs {
			c.extents = append(c.extents, manifest.Extent{Off: off, Len: int64(blob.Ref.Len), Ref: blob.Ref})
			if b.match != nil {
				c.s.places.Put(blob.Ref, earlier.Place{Match: b.match, Off: off})
			}
			off += int64(blob.Ref.Len)
			c.unoffered = append(c.unoffered, placedChunk{blob.Ref, b.places[i]})
		}
		if err := c.out.Add(Sealed{Blobs: b.blobs, Uncached: b.uncached, Buffer: b.buf}); err != nil {
			return err
		}
		c.cacheBefore(off - adoptAfter)
	}
	return nil
}

// cacheBefore completes the caching of the chunks before off as far as that is due, and then offers them to the site.
func (c *chunker) cacheBefore(off int64) {
	c.adopter.commitBefore(off)
	for ; len(c.unoffered) > 0 && c.unoffered[0].isCached(); c.unoffered = c.unoffered[1:] {
		c.site.add(c.unoffered[0].ref)
	}
}

// abandon waits for the blocks that a failure has left, because the cache may be closed next.
func (c *chunker) abandon() {
	for _, b := range c.sealing {
		b.wait()
	}
	c.sealing = nil
}
