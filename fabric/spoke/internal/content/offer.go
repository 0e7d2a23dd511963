package content

import (
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// offerer tells the site about the blobs of one upload. A nil offerer does nothing.
//
// A chunk's owner depends on its manifest node, and the manifest is made last. By then the start of a large file may have
// left the cache, so the offerer builds the same manifest nodes as it goes.
type offerer struct {
	s       *Store
	builder *manifest.Builder
	offered map[storage.Ref]bool // manifest nodes
}

func (s *Store) newOfferer() *offerer {
	if s.cfg.Offer == nil {
		return nil
	}
	return &offerer{s: s, builder: manifest.NewBuilder(s.hasher), offered: map[storage.Ref]bool{}}
}

// add takes the next chunk, which is cached.
func (o *offerer) add(ref storage.Ref) {
	if o == nil {
		return
	}
	if err := o.builder.Add(ref, 0, int64(ref.Len)); err != nil {
		return
	}
	for _, node := range o.builder.Take() {
		o.offerChunks(node)
	}
}

// finish takes the new nodes of the file's manifest, which are cached.
func (o *offerer) finish(nodes []storage.Blob) {
	if o == nil {
		return
	}
	for _, node := range nodes {
		o.offerChunks(node)
		o.s.cfg.Offer([][]storage.Ref{{node.Ref}})
	}
}

func (o *offerer) offerChunks(b storage.Blob) {
	if o.offered[b.Ref] {
		return
	}
	o.offered[b.Ref] = true
	if raw, err := o.s.hasher.Verify(b, nil); err == nil {
		if node, err := manifest.Decode(raw); err == nil {
			o.s.cfg.Offer(node.Runs())
		}
	}
}
