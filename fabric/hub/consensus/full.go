package consensus

import (
	"fmt"

	"github.com/spokefs/spokefs/storage/disk"
)

// leastRoom is the free space that the log needs, in bytes. Its files are allocated in full when they are created.
const leastRoom = 16 << 20

// naming returns a Fatal that mentions a full disk, which the log's own error does not.
func naming(d disk.Dir, fatal func(error)) func(error) {
	return func(err error) {
		if _, free, e := d.Usage(); e == nil && free < leastRoom {
			err = fmt.Errorf("%w: %w", disk.ErrNoSpace, err)
		}
		fatal(err)
	}
}
