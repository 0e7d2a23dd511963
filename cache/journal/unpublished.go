package journal

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

// Unpublished counts what a closed journal has that is not known to be at the hub: files with changes and deferred
// operations, and their bytes.
func Unpublished(dir disk.Dir, owner string) (files int, bytes int64, err error) {
	j, err := Open(Config{}, dir, owner)
	if err != nil {
		return 0, 0, err
	}
	defer j.Close()
	changed, steps := map[fabric.Ino]bool{}, 0
	err = j.Replay(func(r Record, _ Place) error {
		if bytes += dataLen(&r); r.Type == Step {
			steps++
		} else if r.Type != Promised {
			changed[r.Ino] = true
		}
		return nil
	})
	// Most deferred operations create one of the changed files.
	return max(len(changed), steps), bytes, err
}
