package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// ResultAttr returns the attributes to reply with: the current ones, or the original ones for a retransmission.
func (c *Cache) ResultAttr(r *namespace.OpResult) fabric.Attr {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.names.Known(r.Attr.Ino); !r.Again && n != nil && n.IsValid() && c.names.Valid(n.Ino, rights.R) {
		return c.names.AttrOf(n)
	}
	return r.Attr
}
