package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
)

// BeginRead returns the version to read, if the node has the right to it. The reader must check Readable when it has the bytes.
// A recall repeats its invalidation for each new read, so first must be false for a further attempt at the same read.
func (c *Cache) BeginRead(ino fabric.Ino, first bool) (v content.Version, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(ino)
	if n != nil && first && c.sess.rights.Recalled(ino) {
		n.ReadsDuringRecall++
	}
	if !c.names.IsReadable(n) {
		return v, false
	}
	return n.Version(), true
}

// Readable reports whether a file can be read without the hub.
func (c *Cache) Readable(ino fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.IsReadable(c.names.Known(ino))
}

// Published returns a file as the hub has it, if it is Readable.
func (c *Cache) Published(ino fabric.Ino) (state namespace.Inode, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.names.Known(ino); c.names.IsReadable(n) {
		return *n.State(), true
	}
	return state, false
}

// SettledVersion returns the version to read, if the node has the right to it and no recall is under way.
func (c *Cache) SettledVersion(ino fabric.Ino) (v content.Version, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Known(ino)
	if !c.names.IsReadable(n) || c.sess.rights.Recalled(ino) {
		return v, false
	}
	return n.Version(), true
}

// Version returns the current content of a file that was loaded as st, including unpublished writes. The attributes are those of
// the same version, which may be newer than st.
func (c *Cache) Version(ino fabric.Ino, st *namespace.Inode) (*content.Version, fabric.Attr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v, a := content.Version{Base: st.Content, Size: st.Content.Size}, st.Attr
	switch n := c.names.Known(ino); { // a publish may have finished since st was read
	case n == nil:
	case n.State().Iver >= st.Iver && !n.State().Partial:
		v, a = n.Version(), c.names.AttrOf(n)
	case n.File != nil && n.File.Covers(st.Iver):
		v, a = n.File.Content(), c.names.AttrOf(n)
	}
	a.Size = v.Size
	return &v, a
}

// AwaitAck waits while an ack that gives up an open file is on its way. It returns at once, with true, while kernels are being
// invalidated for a recall of the file.
func (c *Cache) AwaitAck(ctx context.Context, ino fabric.Ino) (invalidating bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	err = c.mu.Await(ctx, c.env, func() bool { return c.inflight.acks[ino] == 0 || c.inflight.invalidations[ino] > 0 })
	return c.inflight.invalidations[ino] > 0, err
}

// AwaitInvalidation returns once kernels are being invalidated for a recall of a file.
func (c *Cache) AwaitInvalidation(ctx context.Context, ino fabric.Ino) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.Await(ctx, c.env, func() bool { return c.inflight.invalidations[ino] > 0 })
}
