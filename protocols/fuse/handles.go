package fuse

import (
	"maps"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// handleTable holds the files and directories that the kernel has open. A handle's number is never 0 and never used twice.
// The methods that look one up return nil if it is unknown.
type handleTable struct {
	mu   sync.Mutex // guards the fields below
	next uint64
	open map[uint64]*openFile
	dirs map[uint64]*openDir
}

func (t *handleTable) newNumber() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.next++
	return t.next
}

func (t *handleTable) file(fh uint64) *openFile {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[fh]
}

func (t *handleTable) addFile(fh uint64, o *openFile) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open[fh] = o
}

func (t *handleTable) removeFile(fh uint64) *openFile {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.open[fh]
	delete(t.open, fh)
	return o
}

func (t *handleTable) allFiles() []*openFile {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.open))
}

func (t *handleTable) hasWriter(ino fabric.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, o := range t.open {
		if o.write && o.file.Ino() == ino {
			return true
		}
	}
	return false
}

func (t *handleTable) dir(fh uint64) *openDir {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.dirs[fh]
}

// addDir adds d unless the handle has a directory, and returns the one that it then has.
func (t *handleTable) addDir(fh uint64, d *openDir) *openDir {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.dirs[fh] == nil {
		t.dirs[fh] = d
	}
	return t.dirs[fh]
}

func (t *handleTable) removeDir(fh uint64) *openDir {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := t.dirs[fh]
	delete(t.dirs, fh)
	return d
}
