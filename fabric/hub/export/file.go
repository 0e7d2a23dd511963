package export

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// file is a file, directory or symbolic link on its way to the target. A link's content is its target.
type file struct {
	namespace.Inode
	run      *Run
	key      string
	verify   bool        // the object's bytes must be read and compared
	progress func(int64) // counts bytes that are done
	md5      []byte      // of the content, once it is known
}

// withRange lends up to n bytes of the content from off.
func (f *file) withRange(ctx context.Context, off, n int64, use func([]byte) error) error {
	return withBuffer(ctx, min(n, f.Size-off), func(p []byte) error {
		if err := f.read(ctx, p, off); err != nil {
			return err
		}
		return use(p)
	})
}

// equals compares the content with an object of the same size.
func (f *file) equals(ctx context.Context, readObject func(p []byte, off int64) error) (same bool, err error) {
	same = true
	for off := int64(0); off < f.Size && same && err == nil; off += pieceSize {
		n := min(pieceSize, f.Size-off)
		err = withBuffer(ctx, 2*n, func(p []byte) error {
			if err := f.read(ctx, p[:n], off); err != nil {
				return err
			}
			err := readObject(p[n:], off)
			same = bytes.Equal(p[:n], p[n:])
			return err
		})
	}
	return same, err
}

// read fills p, which must be zero, from an offset of the content.
func (f *file) read(ctx context.Context, p []byte, off int64) error {
	switch {
	case f.Type == fabric.TypeSymlink:
		copy(p, f.Target[off:])
		return nil
	case f.Content.Inline != nil:
		copy(p, f.Content.Inline[off:])
		return nil
	}
	var refs []storage.Ref
	uses := map[storage.Ref][]manifest.Extent{}
	err := f.extents(ctx, off, int64(len(p)), func(e manifest.Extent) bool {
		if uses[e.Ref] == nil {
			refs = append(refs, e.Ref)
		}
		uses[e.Ref] = append(uses[e.Ref], e)
		return true
	})
	if err != nil {
		return err
	}
	return f.fetch(ctx, refs, func(ref storage.Ref, raw []byte) {
		for _, e := range uses[ref] {
			copy(p[e.Off-off:][:e.Len], raw[e.At:])
		}
	})
}

// nextData returns the first offset from off that is not in a hole, or the size.
func (f *file) nextData(ctx context.Context, off int64) (int64, error) {
	if f.Content.Inline != nil || f.Used >= f.Size {
		return min(off, f.Size), nil
	}
	next := f.Size
	err := f.extents(ctx, off, f.Size-off, func(e manifest.Extent) bool {
		next = e.Off
		return false
	})
	return next, err
}

// extents yields those of a range that are not holes.
func (f *file) extents(ctx context.Context, off, n int64, yield func(manifest.Extent) bool) error {
	nodes := func(ref storage.Ref) (manifest.Node, error) {
		var node []byte
		if err := f.fetch(ctx, []storage.Ref{ref}, func(_ storage.Ref, raw []byte) { node = slices.Clone(raw) }); err != nil {
			return manifest.Node{}, err
		}
		return manifest.Decode(node)
	}
	return manifest.Walk(nodes, f.Content.Root, f.Size, off, n, func(e manifest.Extent) bool { return e.Ref.IsZero() || yield(e) })
}

// fetch calls use with the verified bytes of each blob, which are valid until it returns.
func (f *file) fetch(ctx context.Context, refs []storage.Ref, use func(storage.Ref, []byte)) error {
	missing := len(refs)
	for batch := range slices.Chunk(refs, storage.MaxBatch) {
		for b, err := range f.run.Fetch(ctx, batch) {
			var raw []byte
			if err == nil {
				raw, err = f.run.Hasher.Verify(b, nil)
			}
			if err != nil {
				return unreadable(err)
			}
			use(b.Ref, raw)
			missing--
		}
	}
	if missing > 0 { // they would pass for holes
		return fmt.Errorf("%d blobs were not fetched: %w", missing, storage.ErrUnavailable)
	}
	return nil
}

// unreadable makes a fileError of a failed read that another attempt would not repair.
func unreadable(err error) error {
	for _, lasting := range []error{storage.ErrChanged, storage.ErrArchived, storage.ErrCorrupt, storage.ErrNotExist} {
		if errors.Is(err, lasting) {
			return fileError{fmt.Errorf("it cannot be read: %w", err)}
		}
	}
	return err
}
