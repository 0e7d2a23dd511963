package spoke

import (
	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/internal/base/plaincopy"
)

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
