// Package dirsource shows a directory of this machine as a source of imports.
//
// Its keys are the paths below the directory. Those of directories end in '/', and its own is empty. It opens nothing for
// writing, follows no symbolic link below the allowed directory, and keeps no descriptor between calls, so that the file
// system can be unmounted and mounted again.
package dirsource

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/internal/stall"
	"github.com/spokefs/spokefs/storage"
)

const (
	// patience is how long a call may go without progress.
	patience = 20 * time.Second
	// maxCalls bounds the calls below one allowed directory, and so the threads that a frozen file system can hold.
	maxCalls = 256
)

var errFrozen = fmt.Errorf("the file system has not answered for %v: %w", patience, storage.ErrUnavailable)

// Root is a directory below which the config file allows imports.
type Root struct {
	path  string
	own   []string
	calls chan struct{} // semaphore
}

// NewRoot returns an allowed directory. own lists the hub's own files and directories, which no source may overlap.
func NewRoot(path string, own []string) *Root {
	return &Root{path: path, own: own, calls: make(chan struct{}, maxCalls)}
}

// bounded runs work, which may block in the kernel for ever, and gives up on it if it stops calling progress. After an
// error the caller must not touch what work writes. overdue, if not nil, counts the abandoned calls of one kind, and makes
// further ones fail at once.
func (r *Root) bounded(ctx context.Context, overdue *atomic.Int32, work func(progress func()) error) error {
	if overdue != nil && overdue.Load() > 0 {
		return errFrozen
	}
	watched, watchdog := stall.Watch(ctx, patience)
	defer watchdog.Close()
	select {
	case r.calls <- struct{}{}:
	case <-watched.Done():
		return cmp.Or(ctx.Err(), errFrozen)
	}
	done := make(chan error, 1)
	go func() {
		done <- work(func() { watchdog.Restart(patience) })
		<-r.calls
	}()
	select {
	case err := <-done:
		return err
	case <-watched.Done():
	}
	if overdue != nil && ctx.Err() == nil {
		overdue.Add(1)
		go func() {
			<-done
			overdue.Add(-1)
		}()
	}
	return cmp.Or(ctx.Err(), errFrozen)
}
