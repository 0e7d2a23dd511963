package diskspace

import (
	"errors"

	"github.com/spokefs/spokefs/storage/disk"
)

const reserveName = "reserve"

// reserve is space in a file without a name. So no backup copies it, and a node that has crashed finds it free.
type reserve struct {
	dir   disk.Dir
	tried bool
	file  disk.File // nil unless space is held
	size  int64
}

// take allocates the space. It tries once between two releases.
func (r *reserve) take(size int64) error {
	if r.tried {
		return nil
	}
	r.tried = true
	f, err := r.dir.Open(reserveName, disk.Create)
	if err != nil {
		return err
	}
	if err = r.dir.Remove(reserveName); err == nil {
		err = disk.Allocate(f, size)
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r.file = f
	r.size = size
	return nil
}

// release returns how many bytes it has freed.
func (r *reserve) release() int64 {
	if r.file != nil {
		r.file.Close()
	}
	freed := r.size
	*r = reserve{dir: r.dir}
	return freed
}
