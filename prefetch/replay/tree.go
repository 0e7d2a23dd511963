package replay

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// A file up to wholeFile is one block; a larger one has blocks of blockSize.
const wholeFile, blockSize = 1 << 20, 256 << 10

type file struct {
	ino   fabric.Ino
	name  string
	dir   *dir
	size  int64
	first int32 // block
	known bool  // its manifest has been fetched
}

func (f *file) blockAt(off int64) int32 {
	if f.size <= wholeFile {
		return f.first
	}
	return f.first + int32(min(off, f.size-1)/blockSize)
}

type dir struct {
	ino     fabric.Ino
	parent  *dir
	entries []walk.Entry
}

// tree is the namespace that a trace implies.
type tree struct {
	files  map[string]*file
	dirs   map[string]*dir
	byIno  map[fabric.Ino]*file
	dirOf  map[fabric.Ino]*dir
	blocks []block
}

func cleanPath(p string) string { return path.Clean("/" + p) }

func (t *tree) build(reads []Read, unread map[string]int64) error {
	sizes := map[string]int64{}
	for name, size := range unread {
		sizes[cleanPath(name)] = size
	}
	for _, r := range reads {
		sizes[cleanPath(r.File)] = max(sizes[cleanPath(r.File)], r.Size)
	}
	*t = tree{files: map[string]*file{}, dirs: map[string]*dir{}, byIno: map[fabric.Ino]*file{}, dirOf: map[fabric.Ino]*dir{}}
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		if sizes[name]/blockSize > int64(maxBlocks-len(t.blocks)) {
			return fmt.Errorf("the trace's files have more than %d blocks of 256 KiB, which is the limit", maxBlocks)
		}
		f := &file{name: path.Base(name), dir: t.dir(path.Dir(name)), size: sizes[name], first: int32(len(t.blocks))}
		f.ino = t.nextIno()
		t.files[name], t.byIno[f.ino] = f, f
		f.dir.entries = append(f.dir.entries, walk.Entry{Name: f.name, Ino: f.ino, Size: f.size})
		step := int64(blockSize)
		if f.size <= wholeFile {
			step = wholeFile
		}
		for off := int64(0); off < max(f.size, 1); off += step {
			t.blocks = append(t.blocks, block{off: off, size: int32(min(step, f.size-off))})
		}
	}
	return nil
}

func (t *tree) nextIno() fabric.Ino { return fabric.Ino(1 + len(t.byIno) + len(t.dirOf)) }

func (t *tree) dir(name string) *dir {
	if d := t.dirs[name]; d != nil {
		return d
	}
	d := &dir{}
	if name != "/" {
		d.parent = t.dir(path.Dir(name))
	}
	d.ino = t.nextIno()
	t.dirs[name], t.dirOf[d.ino] = d, d
	if d.parent != nil {
		d.parent.entries = append(d.parent.entries, walk.Entry{Name: path.Base(name), Ino: d.ino, Dir: true})
	}
	return d
}
