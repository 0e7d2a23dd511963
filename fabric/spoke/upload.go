package spoke

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/manifest"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// storer makes blobs durable at the hub; last says that these are the last of a file.
type storer func(ctx context.Context, blobs []storage.Blob, last bool) error

// upload makes a version storable: inline if it is small, else chunks and nodes at the hub. It waits for what it
// has to fetch of the base, as it does for what it has to store.
func (s *Spoke) upload(ctx context.Context, v *version, store storer) (c namespace.Content, err error) {
	err = s.refetch(ctx, 0, func() (err error) {
		c, err = s.uploadOnce(ctx, v, store)
		return err
	})
	return c, err
}

func (s *Spoke) uploadOnce(ctx context.Context, v *version, store storer) (namespace.Content, error) {
	if v.size <= fabric.MaxInline {
		c := namespace.Content{Size: v.size, Used: v.size, Inline: make([]byte, v.size)}
		return c, s.read(ctx, v, c.Inline, 0, storage.Upload)
	}
	c, err := s.chunks(ctx, v, store, v.whole || v.base.Inline != nil || v.base.Root.External()) // nothing of it is in chunks, or none of them may be there
	if errors.Is(err, storage.ErrInvalid) && !v.base.Root.IsZero() {
		// The base was replaced by another site long ago, and is collected: nothing may lean on it.
		c, err = s.chunks(ctx, v, store, true)
	}
	return c, err
}

// chunks uploads what of a version is not in its base, or all of it.
func (s *Spoke) chunks(ctx context.Context, v *version, store storer, all bool) (namespace.Content, error) {
	c := cutting{s: s, ctx: ctx, v: v, src: s.source(ctx), all: all, store: store}
	base := v.base
	if all {
		base = namespace.Content{}
	}
	if err := c.run(); err != nil {
		return namespace.Content{}, err
	}
	tree, err := manifest.Splice(s.hasher, c.src, base.Root, base.Size, v.size, c.extents)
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

// cutting cuts the changed parts of a version into chunks and uploads them in batches.
type cutting struct {
	s       *Spoke
	ctx     context.Context
	v       *version
	src     manifest.Source
	all     bool // nothing of the base can stay
	store   storer
	extents []manifest.Extent
	batch   []storage.Blob
	bytes   int
}

// run cuts each dirty range, from the start of the chunk that it is in to where the cuts meet
// those of the base again.
func (c *cutting) run() error {
	if c.all || c.v.base.Root.IsZero() {
		_, err := c.region(0)
		return err
	}
	at := int64(0)
	for i := range c.v.over {
		p := &c.v.over[i]
		if p.end() <= at || p.off >= c.v.size {
			continue
		}
		start, err := c.chunkStart(max(p.off, at))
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
func (c *cutting) chunkStart(off int64) (int64, error) {
	probe := min(off, c.v.base.Size) - 1
	if probe < 0 {
		return 0, nil
	}
	start := off
	err := manifest.Walk(c.src, c.v.base.Root, c.v.base.Size, probe, 1, func(e manifest.Extent) bool {
		if !e.Ref.IsZero() {
			start = probe - int64(e.At)
		}
		return false
	})
	return max(start, 0), err
}

// boundary says whether a chunk of the base begins at off, from its first byte on.
func (c *cutting) boundary(off int64) (bool, error) {
	if off >= c.v.base.Size {
		return false, nil
	}
	begins := false
	err := manifest.Walk(c.src, c.v.base.Root, c.v.base.Size, off, 1, func(e manifest.Extent) bool {
		begins = !e.Ref.IsZero() && e.At == 0
		return false
	})
	return begins, err
}

// clean says whether the overlay has nothing between off and the next chunk's possible end.
func (c *cutting) clean(off int64) bool {
	for i := range c.v.over {
		p := &c.v.over[i]
		if p.end() > off {
			return p.off > off+int64(c.s.info.Chunking.Max) || p.off >= c.v.size
		}
	}
	return true
}

// holeMin is the least hole that is kept as one, in bytes; shorter ones are zeros in a chunk.
const holeMin = 64 << 10

// region cuts from off on and gives the place where the base is good again, or the end.
func (c *cutting) region(off int64) (int64, error) {
	cutter := c.s.hasher.Cutter(chunk.Params(c.s.info.Chunking))
	max := int64(c.s.info.Chunking.Max)
	buf := make([]byte, 0, min(max, c.v.size))
	start := off // of buf
	for {
		if len(buf) == 0 {
			if n := c.hole(start); n >= holeMin {
				c.extents = append(c.extents, manifest.Extent{Off: start, Len: n})
				start += n
				cutter.Reset()
			}
			if start >= c.v.size {
				return c.v.size, nil
			}
		}
		want := min(max, c.v.size-start) - int64(len(buf))
		if n := c.data(start+int64(len(buf)), want); n < want {
			want = n
		}
		if want > 0 {
			at := len(buf)
			buf = buf[:int64(at)+want]
			if err := c.s.read(c.ctx, c.v, buf[at:], start+int64(at), storage.Upload); err != nil {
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
		if start >= c.v.size {
			return c.v.size, nil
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

// hole is how much of a hole begins at off.
func (c *cutting) hole(off int64) (n int64) {
	c.v.over.spans(off, c.v.size, func(sp span) bool {
		if sp.piece != nil {
			if sp.piece.hole {
				n += sp.n
			}
			return sp.piece.hole
		}
		h := c.baseHole(sp.off, sp.n)
		n += h
		return h == sp.n
	})
	return n
}

// baseHole is how much of a hole begins at off of the base, n at the most.
func (c *cutting) baseHole(off, n int64) (got int64) {
	b := &c.v.base
	if off >= b.Size {
		return n
	}
	if b.Inline != nil {
		return 0 // its bytes are data, whatever they are
	}
	manifest.Walk(c.src, b.Root, b.Size, off, n, func(e manifest.Extent) bool {
		if e.Ref.IsZero() {
			got += e.Len
		}
		return e.Ref.IsZero()
	})
	if off+got >= b.Size {
		got = n
	}
	return got
}

// data is how far from off there is no hole worth keeping, want at the most.
func (c *cutting) data(off, want int64) int64 {
	const step = 256 << 10
	for at := off; at < off+want; at += step {
		if c.hole(at) >= holeMin {
			return at - off
		}
	}
	return want
}

// chunk takes one chunk: it is named now and uploaded with its batch.
func (c *cutting) chunk(off int64, raw []byte) error {
	b := c.s.hasher.Seal(storage.Chunk, raw, nil)
	if b.Form == storage.Raw {
		b.Data = append([]byte(nil), b.Data...)
	}
	c.s.cache.Add(b.Ref, storage.Chunk, raw)
	c.extents = append(c.extents, manifest.Extent{Off: off, Len: int64(len(raw)), Ref: b.Ref})
	return c.add(b)
}

func (c *cutting) add(b storage.Blob) error {
	c.batch = append(c.batch, b)
	c.bytes += len(b.Data)
	if c.bytes < c.s.cfg.UploadBatch && len(c.batch) < storage.MaxBatch {
		return nil
	}
	return c.send(false)
}

// send uploads a batch.
func (c *cutting) send(last bool) error {
	if len(c.batch) == 0 {
		return nil
	}
	batch, bytes := c.batch, c.bytes
	c.batch, c.bytes = nil, 0
	err := c.store(c.ctx, batch, last)
	if err == nil && c.v.sent != nil {
		c.v.sent.Add(int64(bytes))
	}
	return err
}

// atOnce is the storer for a file that somebody waits for.
func (s *Spoke) atOnce(ctx context.Context, blobs []storage.Blob, _ bool) error {
	return s.store(ctx, blobs)
}

// store uploads what the hub does not have of blobs, again while it cannot.
func (s *Spoke) store(ctx context.Context, blobs []storage.Blob) error {
	var pause time.Duration
	for {
		err := s.put(ctx, blobs)
		if err == nil {
			s.taken.Add(1)
		}
		if err == nil || !errors.Is(err, storage.ErrUnavailable) && fabric.CodeOf(err) != fabric.Unavailable {
			return err
		}
		if !backoff(ctx, &pause) {
			return err
		}
	}
}

func (s *Spoke) put(ctx context.Context, blobs []storage.Blob) error {
	ss, err := s.session(ctx)
	if err != nil {
		return err
	}
	return storage.PutMissing(ctx, ss.link.Blobs, blobs)
}
