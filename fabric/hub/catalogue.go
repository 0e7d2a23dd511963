package hub

import (
	"context"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/catalogue"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/manifest"
)

// The sizes of a catalogue's chunks, in bytes. Nodes fetch the tables whole, and inline content as they read it.
const (
	tableChunk = 256 << 10
	dataChunk  = 64 << 10
)

// WriteCatalogue writes the catalogue of a directory in the snapshot that was taken at the given time. It fails like
// namespace.AddCatalogue, or with TooBig if the directory has too many entries. Calls must not overlap.
func (n *Namespace) WriteCatalogue(ctx context.Context, dir fabric.Ino, taken fabric.Time) error {
	op := &namespace.AddCatalogue{Dir: dir, Taken: taken}
	var code fabric.Code
	var root namespace.Inode
	n.view(func(v kv.View) {
		code = op.Refusal(v)
		root, _ = namespace.GetInode(v, dir)
	})
	switch {
	case code != fabric.OK:
		return code
	case root.Type != fabric.TypeDir:
		return fabric.NotDir
	case n.deps.Hasher == nil:
		return fabric.Unsupported
	}
	// The session's pins keep the chunks until the op does, and end with it after a failure.
	return n.withSession(ctx, "(catalogue)", func(ctx context.Context, s *Session) error {
		blobs := make(chan []storage.Blob)
		both, writing := errgroup.WithContext(ctx)
		both.Go(func() error { return s.upload(writing, blobs) })
		both.Go(func() error {
			defer close(blobs)
			w := catalogueWriter{n: n, ctx: writing, op: op, out: blobs}
			return w.write(root)
		})
		if err := both.Wait(); err != nil {
			return err
		}
		op.Session = s.id
		return s.commitExclusive(ctx, []rights.Intent{{Ino: namespace.SnapshotHeader(dir.Snapshot())}}, op)
	})
}

// catalogueWriter turns a directory of a snapshot into blobs.
type catalogueWriter struct {
	n   *Namespace
	ctx context.Context
	op  *namespace.AddCatalogue
	out chan<- []storage.Blob
}

// write sends the catalogue's blobs, children first, and sets the op's Root and Size.
func (w *catalogueWriter) write(root namespace.Inode) error {
	newPart := func(size int) *chunkWriter { return &chunkWriter{hasher: w.n.deps.Hasher, size: size, send: w.send} }
	parts := []*chunkWriter{newPart(tableChunk)} // the head, and then the sections
	var sections [catalogue.Sections]io.Writer
	for s := range catalogue.Sections {
		part := newPart(tableChunk)
		if s == catalogue.Data {
			part.size = dataChunk
		}
		sections[s] = part
		parts = append(parts, part)
	}
	head, err := catalogue.Write(root, w.list, catalogue.MaxEntries, sections)
	if err != nil {
		return err
	}
	if _, err := parts[0].Write(head); err != nil {
		return err
	}
	builder := manifest.NewBuilder(w.n.deps.Hasher)
	for _, part := range parts {
		if err := part.flush(); err != nil {
			return err
		}
		for _, ref := range part.refs {
			if err := builder.Add(ref, 0, int64(ref.Len)); err != nil {
				return err
			}
			w.op.Size += int64(ref.Len)
		}
	}
	tree := builder.Done()
	w.op.Root = tree.Root
	return w.send(tree.Nodes...)
}

// list implements catalogue.List. Each page has a view of its own, since the snapshot changes only by going away.
func (w *catalogueWriter) list(dir fabric.Ino, from fabric.Pos) (page []namespace.Dirent, err error) {
	state, done := w.n.deps.State.View()
	defer done()
	v := namespace.WithPast(namespace.ReadingAhead(state))
	if code := w.op.Refusal(v); code != fabric.OK {
		return nil, code
	}
	if from.ByName {
		page, _ = namespace.ListByName(v, dir, from.At, w.n.cfg.MaxPage)
		return page, w.ctx.Err()
	}
	page, _ = namespace.ListByCookie(v, dir, from.After, w.n.cfg.MaxPage)
	for i := range page {
		var ok bool
		page[i].Inode, ok = namespace.GetInode(v, page[i].Inode.Ino)
		if !ok {
			return nil, &fabric.Error{Op: "read entry " + page[i].Name, Ino: dir, Code: fabric.Corrupt}
		}
	}
	return page, w.ctx.Err()
}

func (w *catalogueWriter) send(blobs ...storage.Blob) error {
	select {
	case w.out <- blobs:
		return nil
	case <-w.ctx.Done():
		return w.ctx.Err()
	}
}

// chunkWriter cuts what is written into chunks of one size.
type chunkWriter struct {
	hasher  *chunk.Hasher
	size    int // of a chunk, in bytes
	send    func(...storage.Blob) error
	pending []byte        // the start of the next chunk
	refs    []storage.Ref // the chunks so far
}

// Write implements io.Writer.
func (w *chunkWriter) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		part := p[n:min(len(p), n+w.size-len(w.pending))]
		w.pending = append(w.pending, part...)
		n += len(part)
		if len(w.pending) == w.size {
			err = w.flush()
		}
	}
	return n, err
}

func (w *chunkWriter) flush() error {
	if len(w.pending) == 0 {
		return nil
	}
	b := w.hasher.Seal(storage.Chunk, w.pending, nil)
	w.pending = nil // the blob may refer to it
	w.refs = append(w.refs, b.Ref)
	return w.send(b)
}
