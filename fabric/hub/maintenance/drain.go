package maintenance

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/pack"
)

// packLoad is how many bytes the collector stores at once, so that they fit into one pack.
const packLoad = 15 << 20

// Drain moves inline data that has been unchanged for DrainAfter into packs, keeping the files of a directory together.
// It recalls no rights; a file that changes meanwhile stays inline. more means that it stopped at MaxListed files.
func (c *Collector) Drain(ctx context.Context) (more bool, err error) {
	end, err := c.begin(&c.repairing)
	if err != nil {
		return false, err
	}
	defer end()
	var due []fabric.Ino
	var pins []storage.Ref // left by an interrupted drain
	c.view(func(v kv.View) {
		due = namespace.Drainable(v, c.cfg.DrainLeast, c.now()-fabric.Time(c.cfg.DrainAfter), c.cfg.MaxListed)
		pins = namespace.HubPins(v)
	})
	for part := range slices.Chunk(pins, c.cfg.Batch) {
		if _, err := c.propose(ctx, &namespace.Unpin{Session: namespace.Hub, Refs: part}); err != nil {
			return false, err
		}
	}
	for rest := due; len(rest) > 0; {
		n, err := c.drain(ctx, rest[:min(len(rest), storage.MaxBatch/2)])
		if err != nil {
			return false, err
		}
		rest = rest[n:]
	}
	if len(due) > 0 {
		c.deps.Slog.Info("small files moved into packs", "files", len(due))
	}
	return len(due) == c.cfg.MaxListed, nil
}

// drain fills one pack and returns how many of the files it has handled.
func (c *Collector) drain(ctx context.Context, inos []fabric.Ino) (n int, err error) {
	var op namespace.Drain
	var blobs []storage.Blob
	c.view(func(v kv.View) {
		seen := map[storage.Ref]bool{}
		for size := 0; n < len(inos) && size < packLoad; n++ {
			f, _ := namespace.GetInode(v, inos[n])
			if len(f.Content.Inline) == 0 {
				continue
			}
			chunk, root := manifest.Single(c.deps.Hasher, f.Content.Inline)
			op.Files = append(op.Files, namespace.Drained{Ino: f.Ino, Iver: f.Iver, Root: root.Ref})
			if !seen[root.Ref] {
				seen[root.Ref] = true
				blobs, size = append(blobs, chunk, root), size+len(chunk.Data)
			}
		}
	})
	if len(blobs) == 0 {
		return n, nil
	}
	if err := c.deps.Packs.PutFor(ctx, storage.Scrub, pack.Owner(namespace.Hub), blobs); err != nil {
		return 0, err
	}
	_, err = c.propose(ctx, &op)
	return n, err
}
