package meta

import (
	"github.com/spokefs/spokefs/fabric"
)

// LoseFile stops the jobs and the changes that rely on a file, because its writes will not be published in their place.
func (c *Cache) LoseFile(ino fabric.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.losses.LoseFile(ino)
}
