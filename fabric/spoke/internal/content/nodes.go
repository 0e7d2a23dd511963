package content

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// nodeCache keeps decoded manifest nodes. When it is full it starts again empty, which costs one read of the
// disk cache for each node still in use.
type nodeCache struct {
	limit int        // bytes
	mu    sync.Mutex // guards what follows
	bytes int
	nodes map[storage.Ref]manifest.Node
}

func (c *nodeCache) get(ref storage.Ref) (manifest.Node, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, ok := c.nodes[ref]
	return n, ok
}

// decode decodes a node and remembers it.
func (c *nodeCache) decode(ref storage.Ref, raw []byte) (manifest.Node, error) {
	n, err := manifest.Decode(raw)
	if err != nil {
		return n, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes == nil || c.bytes >= c.limit {
		c.nodes, c.bytes = map[storage.Ref]manifest.Node{}, 0
	}
	const entry = 128 // bytes that the map needs for one node
	c.bytes += entry + int(ref.Len)
	c.nodes[ref] = n
	return n, nil
}

// source returns manifest nodes from memory, the disk cache or the hub.
func (s *Store) source(ctx context.Context) manifest.Source {
	return func(ref storage.Ref) (manifest.Node, error) {
		if n, ok := s.nodes.get(ref); ok {
			return n, nil
		}
		raw := make([]byte, ref.Len)
		if n, err := s.cache.ReadAt(ctx, ref, raw, 0); err != nil || n != len(raw) {
			return manifest.Node{}, fmt.Errorf("node %v: %w", ref, err)
		}
		return s.nodes.decode(ref, raw)
	}
}

var errNotLocal = errors.New("manifest node is not cached")

// localNode is a manifest.Source that never uses the network.
func (s *Store) localNode(ref storage.Ref) (manifest.Node, error) {
	if n, ok := s.nodes.get(ref); ok {
		return n, nil
	}
	raw, _ := s.cache.Peek(ref)
	if raw == nil {
		return manifest.Node{}, errNotLocal
	}
	return s.nodes.decode(ref, raw)
}

// hasNode reports whether a manifest node can be read without the network.
func (s *Store) hasNode(ref storage.Ref) bool {
	_, ok := s.nodes.get(ref)
	return ok || s.cache.Has(ref)
}
