package export

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

const (
	workers  = 32 // objects that a run works on at once
	maxNotes = 20 // skipped files that the progress names; the log has all
)

// Run is one attempt to make a target equal to a tree.
type Run struct {
	Tree   Tree
	Fetch  func(context.Context, []storage.Ref) iter.Seq2[storage.Blob, error]
	Hasher *chunk.Hasher
	Target Target
	// Scratch is temporary space. If an earlier run of the same export has used it, fewer requests are needed.
	Scratch kv.View
	// Verify reads every object back, and replaces those that differ from their files.
	Verify bool
	// Imported, if set, reports whether some file has an object as its only content. The run neither replaces nor deletes such
	// an object. It must be safe for concurrent use.
	Imported func(key string) (bool, error)
	Log      *slog.Logger

	tables
	fileFailed atomic.Bool

	mu       sync.Mutex // guards progress
	progress namespace.ExportProgress
}

func (r *Run) currentProgress() namespace.ExportProgress {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.progress
	p.Notes = slices.Clone(p.Notes)
	return p
}

func (r *Run) count(counter *int64, n int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*counter += n
}

func (r *Run) skip(path string, why error) {
	r.Log.Warn("file not exported", "file", path, "err", why)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress.Skipped++
	if len(r.progress.Notes) < maxNotes {
		r.progress.Notes = append(r.progress.Notes, fmt.Sprintf("%.300q: %.500s", path, why))
	}
}

// Do does the work, and calls report at an interval. An error of report ends the run. Files that cannot be exported are
// counted as skipped, and are not an error.
func (r *Run) Do(ctx context.Context, every time.Duration, report func(namespace.ExportProgress) error) (namespace.ExportProgress, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error)
	go func() { ended <- r.copy(ctx) }()
	for {
		select {
		case err := <-ended:
			return r.currentProgress(), err
		case <-time.After(every):
		}
		if err := report(r.currentProgress()); err != nil {
			cancel()
			<-ended
			return r.currentProgress(), err
		}
	}
}

// copy removes objects last, and only if no file has failed: the object of a renamed file may be its only good copy.
func (r *Run) copy(ctx context.Context) error {
	r.tables = newTables(r.Scratch)
	if err := r.plan(ctx); err != nil {
		return err
	}
	if err := inParallel(ctx, r.files.below(""), r.write); err != nil {
		return err
	}
	if err := r.Target.sync(); err != nil {
		return err
	}
	if !r.fileFailed.Load() {
		if err := r.removeBelow(ctx, ""); err != nil {
			return err
		}
	}
	// A directory's time can be set only after its entries have been changed.
	if err := fromTheBottom(ctx, r.dirs, r.write); err != nil {
		return err
	}
	return r.Target.sync()
}

// task is the work for one entry of a table.
type task func(ctx context.Context, key, value string) error

// fromTheBottom empties a table of directories. It finishes each level of the tree before it begins the one above.
func fromTheBottom(ctx context.Context, dirs table, do task) error {
	for level := dirs.deepestLevel(); level != ""; level = dirs.deepestLevel() {
		err := inParallel(ctx, dirs.below(level), func(ctx context.Context, key, value string) error {
			dirs.delete(key)
			return do(ctx, key[len(level):], value)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// inParallel calls do for each entry, until one fails. Calls in progress then go on, since a large file would start over.
func inParallel(ctx context.Context, entries iter.Seq2[string, string], do task) error {
	group, working := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	for key, value := range entries {
		if working.Err() != nil {
			break
		}
		group.Go(func() error { return do(ctx, key, value) })
	}
	return cmp.Or(group.Wait(), ctx.Err())
}

// write brings one object up to date. ino has the inode's number and the mode of its copy.
func (r *Run) write(ctx context.Context, key, ino string) error {
	inode, err := r.Tree.inode(fabric.Ino(binary.BigEndian.Uint64([]byte(ino))))
	if err != nil {
		return err
	}
	own := inode.Mode
	inode.Mode = binary.BigEndian.Uint16([]byte(ino[8:]))
	markNarrowed(&inode.Attr, own)
	if inode.Type == fabric.TypeDir {
		inode.Size = 0
	}
	var counted atomic.Int64
	f := &file{Inode: inode, run: r, key: key, verify: r.Verify, progress: func(n int64) {
		counted.Add(n)
		r.count(&r.progress.DoneBytes, n)
	}}
	r.known.delete(key)
	version, sent, err := r.Target.write(ctx, f)
	switch _, failed := errors.AsType[fileError](err); {
	case failed:
		r.fileFailed.Store(true)
		r.skip(key, err)
	case errors.Is(err, errImported):
		r.skip(key, err)
	case errors.Is(err, errForeign):
		if f.Type != fabric.TypeDir { // another's directory serves as well
			r.skip(key, errForeign)
		}
	case err != nil:
		return err
	case version != "":
		r.known.set(key, version+"\x00"+fingerprint(&f.Attr))
	}
	if err == nil && sent && f.Type != fabric.TypeDir {
		r.count(&r.progress.Sent, 1)
		r.count(&r.progress.SentBytes, f.Size)
	}
	r.count(&r.progress.DoneBytes, f.Size-counted.Load())
	return nil
}

// removeBelow removes the export's objects that are still listed below a directory's key, and that directory.
func (r *Run) removeBelow(ctx context.Context, prefix string) error {
	var hasDirs atomic.Bool
	err := inParallel(ctx, r.listed.below(prefix), func(ctx context.Context, key, version string) error {
		if !isDirKey(key) {
			return r.remove(ctx, key, version)
		}
		hasDirs.Store(true)
		r.staleDirs.set(deepestFirst(key), version)
		return nil
	})
	if err != nil || !hasDirs.Load() {
		return err
	}
	return fromTheBottom(ctx, r.staleDirs, r.remove)
}

var errImported = errors.New("the old object stays, because an imported file consists of it: run that import again with --migrate")

// checkUnused returns errImported if the object of a key must stay as it is.
func (r *Run) checkUnused(key string) error {
	if r.Imported == nil {
		return nil
	}
	imported, err := r.Imported(key)
	if imported {
		return errImported
	}
	return err
}

// remove removes a listed object if the export has written it.
func (r *Run) remove(ctx context.Context, key, version string) error {
	r.listed.delete(key)
	foreign := version + "\x00" + foreignMark
	if known, _ := r.known.get(key); known == foreign && version != "" {
		return nil
	}
	r.known.delete(key)
	err := r.Target.remove(ctx, key, func() error { return r.checkUnused(key) })
	if errors.Is(err, errImported) {
		r.skip(key, err)
		return nil
	}
	if errors.Is(err, errForeign) {
		r.known.set(key, foreign)
		return nil
	}
	if err == nil && !isDirKey(key) {
		r.count(&r.progress.Removed, 1)
	}
	return err
}
