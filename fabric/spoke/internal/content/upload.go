package content

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/manifest"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// Putter makes blobs durable at the hub. last reports whether they are the last blobs of a file.
type Putter func(ctx context.Context, blobs []storage.Blob, last bool) error

// Upload turns a version into content that can be published: inline if it is small, otherwise chunks and
// manifest nodes stored at the hub.
func (s *Store) Upload(ctx context.Context, v *Version, store Putter) (namespace.Content, error) {
	if v.Size <= fabric.MaxInline {
		c := namespace.Content{Size: v.Size, Used: v.Size, Inline: make([]byte, v.Size)}
		return c, s.Read(ctx, v, c.Inline, 0, storage.Upload, nil)
	}
	c, err := s.chunks(ctx, v, store, v.Whole || v.Base.Inline != nil || v.Base.Root.External()) // nothing of it is in chunks, or none of them may be there
	if errors.Is(err, storage.ErrInvalid) && !v.Base.Root.IsZero() {
		// The base was replaced by another site long ago, and is collected: nothing may lean on it.
		c, err = s.chunks(ctx, v, store, true)
	}
	return c, err
}

// chunks uploads what of a version is not in its base, or all of it.
func (s *Store) chunks(ctx context.Context, v *Version, store Putter, all bool) (namespace.Content, error) {
	c := chunker{s: s, ctx: ctx, v: v, src: s.source(ctx), all: all, store: store}
	base := v.Base
	if all {
		base = namespace.Content{}
	}
	if err := c.run(); err != nil {
		return namespace.Content{}, err
	}
	tree, err := manifest.Splice(s.hasher, c.src, base.Root, base.Size, v.Size, c.extents)
	if err != nil {
		return namespace.Content{}, err
	}
	for _, n := range tree.Nodes {
		raw, err := s.hasher.Verify(n, nil)
		if err != nil {
			return namespace.Content{}, err
		}
		s.cache.Add(n.Ref, storage.Node, raw) // like its chunks: what was written here is read without the hub
		if err := c.add(n); err != nil {
			return namespace.Content{}, err
		}
	}
	if err := c.send(true); err != nil {
		return namespace.Content{}, err
	}
	return namespace.Content{Size: tree.Size, Used: tree.Used, Root: tree.Root}, nil
}

// chunker cuts the changed parts of a version into chunks and uploads them in batches.
type chunker struct {
	s       *Store
	ctx     context.Context
	v       *Version
	src     manifest.Source
	all     bool // nothing of the base can stay
	store   Putter
	extents []manifest.Extent
	batch   []storage.Blob
	bytes   int
}

// run cuts each dirty range, from the start of the chunk that it is in to where the cuts meet
// those of the base again.
func (c *chunker) run() error {
	if c.all || c.v.Base.Root.IsZero() {
		_, err := c.region(0)
		return err
	}
	at := int64(0)
	for i := range c.v.Over {
		p := &c.v.Over[i]
		if p.End() <= at || p.Off >= c.v.Size {
			continue
		}
		start, err := c.chunkStart(max(p.Off, at))
		if err != nil {
			return err
		}
		if at, err = c.region(max(start, at)); err != nil {
			return err
		}
	}
	return nil
}

// chunkStart is where the base's chunk that has the byte before off begins: an append goes on
// with the last one, whose end was the file's and no cut.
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

// boundary says whether a chunk of the base begins at off, from its first byte on.
func (c *chunker) boundary(off int64) (bool, error) {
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

// clean says whether the overlay has nothing between off and the next chunk's possible end.
func (c *chunker) clean(off int64) bool {
	for i := range c.v.Over {
		p := &c.v.Over[i]
		if p.End() > off {
			return p.Off > off+int64(c.s.cfg.Chunking.Max) || p.Off >= c.v.Size
		}
	}
	return true
}

// holeMin is the least hole that is kept as one, in bytes; shorter ones are zeros in a chunk.
const holeMin = 64 << 10

// region cuts from off on and gives the place where the base is good again, or the end.
func (c *chunker) region(off int64) (int64, error) {
	cutter := c.s.hasher.Cutter(c.s.cfg.Chunking)
	max := int64(c.s.cfg.Chunking.Max)
	buf := make([]byte, 0, min(max, c.v.Size))
	start := off // of buf
	for {
		if len(buf) == 0 {
			if n := c.hole(start); n >= holeMin {
				c.extents = append(c.extents, manifest.Extent{Off: start, Len: n})
				start += n
				cutter.Reset()
			}
			if start >= c.v.Size {
				return c.v.Size, nil
			}
		}
		want := min(max, c.v.Size-start) - int64(len(buf))
		if n := c.data(start+int64(len(buf)), want); n < want {
			want = n
		}
		if want > 0 {
			at := len(buf)
			buf = buf[:int64(at)+want]
			if err := c.s.Read(c.ctx, c.v, buf[at:], start+int64(at), storage.Upload, nil); err != nil {
				return 0, err
			}
		}
		cutter.Reset()
		n, _ := cutter.Next(buf)
		if err := c.chunk(start, buf[:n]); err != nil {
			return 0, err
		}
		start += int64(n)
		buf = buf[:copy(buf, buf[n:])]
		if start >= c.v.Size {
			return c.v.Size, nil
		}
		if !c.all && c.clean(start) {
			good, err := c.boundary(start)
			if err != nil {
				return 0, err
			}
			if good {
				return start, nil
			}
		}
	}
}

// data is how far from off there is no hole worth keeping, want at the most.
func (c *chunker) data(off, want int64) int64 {
	const step = 256 << 10
	for at := off; at < off+want; at += step {
		if c.hole(at) >= holeMin {
			return at - off
		}
	}
	return want
}

// chunk takes one chunk: it is named now and uploaded with its batch.
func (c *chunker) chunk(off int64, raw []byte) error {
	b := c.s.hasher.Seal(storage.Chunk, raw, nil)
	if b.Form == storage.Raw {
		b.Data = append([]byte(nil), b.Data...)
	}
	c.s.cache.Add(b.Ref, storage.Chunk, raw)
	c.extents = append(c.extents, manifest.Extent{Off: off, Len: int64(len(raw)), Ref: b.Ref})
	return c.add(b)
}

func (c *chunker) add(b storage.Blob) error {
	c.batch = append(c.batch, b)
	c.bytes += len(b.Data)
	if c.bytes < c.s.cfg.UploadBatch && len(c.batch) < storage.MaxBatch {
		return nil
	}
	return c.send(false)
}

// send uploads a batch.
func (c *chunker) send(last bool) error {
	if len(c.batch) == 0 {
		return nil
	}
	batch, bytes := c.batch, c.bytes
	c.batch, c.bytes = nil, 0
	err := c.store(c.ctx, batch, last)
	if err == nil && c.v.Sent != nil {
		c.v.Sent.Add(int64(bytes))
	}
	return err
}
