package fsutil

import (
	"cmp"
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
)

// maxCompared bounds the entries that one History reads, and so its time and memory.
const maxCompared = 200_000

var errTooLarge = errors.New("the directory has too many files")

// sameVersion reports whether two inodes are one, unchanged. That covers a directory's names, but not their files.
func sameVersion(a, b fabric.Attr) bool { return a.Ino.Live() == b.Ino.Live() && a.Iver == b.Iver }

// comparison compares versions of a tree. Those that it cannot compare count as different.
type comparison struct {
	fs      fabric.FS
	left    int   // entries that it may still read
	failure error // the first
}

func (c *comparison) same(ctx context.Context, a, b fabric.Attr) bool {
	if !sameVersion(a, b) || a.Type != fabric.TypeDir {
		return sameVersion(a, b)
	}
	inA, errA := c.entries(ctx, a.Ino)
	inB, errB := c.entries(ctx, b.Ino)
	if err := cmp.Or(errA, errB); err != nil || len(inA) != len(inB) {
		c.failure = cmp.Or(c.failure, err)
		return false
	}
	for name, entry := range inA { // before any descent, which costs more
		if !sameVersion(entry, inB[name]) {
			return false
		}
	}
	for name, entry := range inA {
		if !c.same(ctx, entry, inB[name]) {
			return false
		}
	}
	return true
}

func (c *comparison) entries(ctx context.Context, dir fabric.Ino) (map[string]fabric.Attr, error) {
	all := map[string]fabric.Attr{}
	if c.left <= 0 {
		return nil, errTooLarge
	}
	return all, forEachEntry(ctx, c.fs, dir, func(fabric.Attr) bool { return false }, func(e fabric.Entry) error {
		if c.left--; c.left < 0 {
			return errTooLarge
		}
		all[e.Name] = e.Attr
		return nil
	})
}
