package cache

import (
	"bytes"
	"errors"
	"io/fs"
	"path"
	"slices"

	"github.com/spokefs/spokefs/storage/disk"
)

// probeName is the file with which a disk is tested. No namespace can have this name.
const probeName = ".probe"

// listVolumes returns the volumes to a caller that does not hold the lock.
func (p *Pool) listVolumes() []*volume {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.volumes
}

// ReplaceDisk puts d in the place of the failed disk with index i in PoolStats.Disks, or adds it if i is their number.
// It first tests d, and deletes the cache's files there. It waits for as long as d does, and calls must not overlap.
func (p *Pool) ReplaceDisk(i int, d Disk) error {
	if err := p.checkReplaceable(i); err != nil {
		return err
	}
	if err := probe(d.Dir); err != nil {
		return err
	}
	if err := eachShelf(d.Dir, func(_ string, dir disk.Dir) error { return emptyShelf(dir) }); err != nil {
		return err
	}
	v := &volume{Disk: d, budget: unlimited, noPunch: p.cfg.Splice}
	p.mu.Lock()
	p.volumes = slices.Replace(slices.Clone(p.volumes), i, min(i+1, len(p.volumes)), v)
	for _, sp := range p.spaces {
		sp.shelves = slices.DeleteFunc(slices.Clone(sp.shelves), func(sh *shelf) bool { return sh.volume.err != nil })
	}
	spaces := slices.Clone(p.spaces)
	p.mu.Unlock()
	p.measure()
	for _, sp := range spaces {
		p.makeShelves(sp)
	}
	return nil
}

func (p *Pool) checkReplaceable(i int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case i == len(p.volumes):
	case i < 0 || i > len(p.volumes) || p.volumes[i].err == nil:
		return errors.New("cache: that is not a failed disk")
	case p.volumes[i].stalled():
		return errStalled
	case p.volumes[i].copies > 0:
		return errors.New("a passthrough copy on the disk is still open")
	}
	return nil
}

// probe tests that a disk stores a block and returns it.
func probe(dir disk.Dir) error {
	f, err := dir.Open(probeName, disk.Create)
	if err != nil {
		return err
	}
	want, got := bytes.Repeat([]byte{0xa5}, diskBlock), make([]byte, diskBlock)
	_, err = f.WriteAt(want, 0)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		_, err = f.ReadAt(got, 0)
	}
	if err == nil && !bytes.Equal(got, want) {
		err = errChecksum
	}
	return errors.Join(err, f.Close(), dir.Remove(probeName))
}

// emptyShelf deletes the cache's own files in a directory.
func emptyShelf(dir disk.Dir) error {
	entries, err := dir.List()
	for _, e := range entries {
		if _, ours := ownNumber(e.Name); !ours {
			continue
		}
		if err := dir.Remove(e.Name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return err
}

// ownNumber returns the number in a file's name, if it is a name that the cache gives.
func ownNumber(name string) (uint64, bool) {
	kind := path.Ext(name)
	n, ok := fileNumber(name, kind)
	return n, ok && slices.Contains([]string{suffix, tableSuffix, headsSuffix, copySuffix}, kind)
}
