package spoke

import (
	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/plaincopy"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
)

// ReadExtents implements fabric.ExtentReader. Like ReadAt, it checks the right before and after.
func (h *handle) ReadExtents(off, n int64, use func(fd uintptr, off, n int64) bool) bool {
	s := h.s
	if !s.cache.Splices() || h.mode&fabric.OpenRead == 0 || off < 0 || h.v.checkPermitted() != nil {
		return false
	}
	v, ok := h.settledVersion()
	if !ok || off >= v.Size || h.checkSameObject(&v) != nil {
		return false
	}
	n = min(n, v.Size-off)
	if !s.content.Extents(&v, off, n, uint64(h.ino), use) {
		return false
	}
	r := h.beginRead(&v, off, n)
	r.end()
	if _, ok := h.settledVersion(); !ok || h.fenced() {
		return false
	}
	s.bytesRead.Add(n)
	return true
}

// settledVersion returns the version to read, if the node has the right to it and no recall is under way.
func (h *handle) settledVersion() (v content.Version, ok bool) {
	if t := h.v.p.snapshot; t != nil {
		if known := h.inSnapshot.Load(); known != nil && t.Held() {
			return *known, true
		}
		return v, false
	}
	if h.fixed != nil {
		return *h.fixed, true
	}
	return h.s.parts.Meta.SettledVersion(h.ino)
}

// NewCopy gives a mount with passthrough a file on the cache's disk. It implements plaincopy.Source.
func (h *handle) NewCopy(size int64) plaincopy.File {
	if c := h.s.cache.NewCopy(size); c != nil {
		return cacheCopy{c}
	}
	return nil
}

// cacheCopy implements plaincopy.File.
type cacheCopy struct{ *cache.Copy }

// Share tells the cache where the published chunks lie. The copy may have another version, since the cache compares the bytes.
func (c cacheCopy) Share(content plaincopy.Source) {
	if h, ok := content.(*handle); ok {
		if v, ok := h.settledVersion(); ok {
			c.Copy.Share(h.s.content.WholeChunks(v.Base))
		}
	}
}
