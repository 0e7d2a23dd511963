// Package treecopy copies files and trees between this machine and a portal, with many transfers at once.
package treecopy

import (
	"context"
	"fmt"
	"io"
	"path"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

// Node is the part of admin.Client that a Copy uses.
type Node interface {
	List(ctx context.Context, portal, path string) ([]admin.File, error)
	ListPage(ctx context.Context, portal, path, from string, limit int) ([]admin.File, error)
	Read(ctx context.Context, portal, path string, w io.Writer) error
	ReadLink(ctx context.Context, portal, path string, w io.Writer) error
	WriteEntry(ctx context.Context, portal, path, kind, modified, source string, r io.Reader) error
}

// Copy is one run of Push or Pull. Progress and Note are called concurrently.
type Copy struct {
	Node Node
	// Recursive copies directories and symbolic links too, and keeps modification times.
	Recursive bool
	// Progress gets the bytes of the files.
	Progress io.Writer
	// Note reports what is left out.
	Note func(format string, args ...any)

	files atomic.Int64
}

// Files returns how many regular files have been copied.
func (c *Copy) Files() int64 { return c.files.Load() }

// entryOf finds a path in the listing of its parent. The root and hidden directories are in none.
// It ignores errors, which the use of the path itself will report.
func (c *Copy) entryOf(ctx context.Context, portal, name string) (_ admin.File, ok bool) {
	dir, base := path.Split(path.Clean(name))
	if base == "" {
		return admin.File{}, false
	}
	page, _ := c.Node.ListPage(ctx, portal, dir, base, 1)
	for _, e := range page {
		if e.Name == base && e.Attr.Type != fabric.TypeNone {
			return e, true
		}
	}
	return admin.File{}, false
}

// failureOf says which entry of a tree an error is about. The node's errors often name none.
func (c *Copy) failureOf(name string, err error) error {
	if err == nil || !c.Recursive {
		return err
	}
	return fmt.Errorf("copy %s: %w", name, err)
}

const (
	// maxTransfers is how many small files are copied at once. They share packs, and must fill several at a time, because one
	// connection to a cloud's bucket takes a third of a second for a pack.
	maxTransfers = 512
	// largeTransfers is how many large files are. Each of them has many requests of its own.
	largeTransfers = 8
)

// transfers runs tasks side by side. The first failure ends the others.
type transfers struct {
	ctx     context.Context
	fail    context.CancelCauseFunc
	room    int64 // the size of slots
	slots   *semaphore.Weighted
	running sync.WaitGroup
}

func newTransfers(ctx context.Context, most int64) *transfers {
	room := min(most, transferLimit())
	t := &transfers{room: room, slots: semaphore.NewWeighted(room)}
	t.ctx, t.fail = context.WithCancelCause(ctx)
	return t
}

// transferLimit returns how many transfers fit into half of the files that the process may open. Each has a file and a connection.
func transferLimit() int64 {
	var open unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &open) != nil {
		return maxTransfers
	}
	return int64(min(max(open.Cur/4, largeTransfers), maxTransfers))
}

// start runs a task that moves size bytes, once there is room for it. It returns an error after any task has failed.
func (t *transfers) start(size int64, task func(context.Context) error) error {
	weight := min(1+size>>18, t.room/largeTransfers)
	if t.slots.Acquire(t.ctx, weight) != nil {
		return context.Cause(t.ctx)
	}
	t.spawn(func() error {
		defer t.slots.Release(weight)
		return task(t.ctx)
	})
	return nil
}

// spawn runs a task at once.
func (t *transfers) spawn(task func() error) {
	t.running.Go(func() {
		if err := task(); err != nil {
			t.fail(err)
		}
	})
}

// finish waits for all tasks, and returns the first failure. err is that of the code that has started them.
func (t *transfers) finish(err error) error {
	if err != nil {
		t.fail(err)
	}
	t.running.Wait()
	defer t.fail(nil)
	return context.Cause(t.ctx)
}
