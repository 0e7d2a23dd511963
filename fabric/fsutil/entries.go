package fsutil

import (
	"cmp"
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// entryBatch is how many entries of a directory are held in memory, and entryWorkers how many are handled at once.
const entryBatch, entryWorkers = 1024, 16

// forEachEntry calls do for each entry of a directory, with its attributes, until a call fails. Calls for entries that
// are independent may overlap with each other, but never with the rest.
func forEachEntry(
	ctx context.Context, fs fabric.FS, dir fabric.Ino, independent func(fabric.Attr) bool, do func(fabric.Entry) error,
) error {
	return forEachBatch(ctx, fs, dir, func(batch []fabric.Entry) error { return forEachOf(batch, independent, do) })
}

// forEachBatch calls do with the entries of a directory and their attributes, a batch at a time, until a call fails.
func forEachBatch(ctx context.Context, fs fabric.FS, dir fabric.Ino, do func([]fabric.Entry) error) error {
	var batch []fabric.Entry
	for e, err := range fs.ReadDir(ctx, dir, fabric.Pos{}) {
		if err == nil && e.Attr.Type == fabric.TypeNone { // the listing came without attributes
			if e.Attr, err = fs.Stat(ctx, e.Attr.Ino); isMissing(err) {
				continue
			}
		}
		if err != nil {
			return err
		}
		if batch = append(batch, e); len(batch) == entryBatch {
			if err := do(batch); err != nil {
				return err
			}
			batch = batch[:0]
		}
	}
	return do(batch)
}

// forEachOf is forEachEntry for one batch.
func forEachOf(batch []fabric.Entry, independent func(fabric.Attr) bool, do func(fabric.Entry) error) error {
	var parallel, serial []fabric.Entry
	for _, e := range batch {
		if independent(e.Attr) {
			parallel = append(parallel, e)
		} else {
			serial = append(serial, e)
		}
	}
	err := inParallel(len(parallel), func(i int) error { return do(parallel[i]) })
	for i := 0; i < len(serial) && err == nil; i++ {
		err = do(serial[i])
	}
	return err
}

// inParallel calls do for each index below n.
func inParallel(n int, do func(i int) error) error {
	var workers sync.WaitGroup
	var errs [entryWorkers]error
	for w := range min(entryWorkers, n) {
		workers.Go(func() {
			for i := w; i < n && errs[w] == nil; i += entryWorkers {
				errs[w] = do(i)
			}
		})
	}
	workers.Wait()
	return cmp.Or(errs[:]...)
}

// isMissing reports whether an error means that somebody has removed the file.
func isMissing(err error) bool {
	code := fabric.CodeOf(err)
	return code == fabric.NotExist || code == fabric.Stale
}
