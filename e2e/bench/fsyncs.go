package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

const (
	syncers   = 4
	syncPause = 20 * time.Millisecond // between a writer's files, so that their load does not distort leader-failover
)

// fsyncs are writers that sync one new file after the other.
type fsyncs struct {
	stopped atomic.Bool
	done    sync.WaitGroup

	mu     sync.Mutex // guards both
	acked  []int      // numbers of files
	failed int
}

// syncedFile is the ith file's name and size: inline and in packs by turns.
func syncedFile(i int) (string, int64) { return fmt.Sprint("synced-", i), int64(1000 + i%2*40_000) }

func startFsyncs(ctx context.Context, fs fabric.FS) *fsyncs {
	s := &fsyncs{}
	for first := range syncers {
		s.done.Go(func() {
			for i := first; !s.stopped.Load(); i += syncers {
				err := storeSynced(ctx, fs, i)
				s.mu.Lock()
				if err == nil {
					s.acked = append(s.acked, i)
				} else {
					s.failed++
				}
				s.mu.Unlock()
				time.Sleep(syncPause)
			}
		})
	}
	return s
}

func storeSynced(ctx context.Context, fs fabric.FS, i int) error {
	name, size := syncedFile(i)
	if err := store(ctx, fs, name, size, uint64(i)); err != nil {
		return err
	}
	a, err := fs.Lookup(ctx, fs.Root(), name)
	if err != nil {
		return err
	}
	return fs.Sync(ctx, a.Ino)
}

func (s *fsyncs) stop() {
	s.stopped.Store(true)
	s.done.Wait()
}

// lost counts the acknowledged files that fs does not have as they were written.
func (s *fsyncs) lost(ctx context.Context, fs fabric.FS) (int64, error) {
	if len(s.acked) == 0 {
		return 0, errors.New("no fsync was acknowledged")
	}
	var lost atomic.Int64
	err := each(ctx, readers, len(s.acked), func(ctx context.Context, _, i int) error {
		name, size := syncedFile(s.acked[i])
		want, got := make([]byte, size), make([]byte, size+1)
		noise(want, uint64(s.acked[i]))
		n, err := readFile(ctx, fs, name, got)
		if code := fabric.CodeOf(err); err != nil && code != fabric.NotExist && code != fabric.Corrupt {
			return err
		}
		if !bytes.Equal(got[:n], want) {
			lost.Add(1)
		}
		return nil
	})
	return lost.Load(), err
}

func readFile(ctx context.Context, fs fabric.FS, name string, p []byte) (int, error) {
	a, err := fs.Lookup(ctx, fs.Root(), name)
	if err != nil {
		return 0, err
	}
	f, err := fs.Open(ctx, a.Ino, fabric.OpenRead)
	if err != nil {
		return 0, err
	}
	defer f.Close(ctx)
	return f.ReadAt(ctx, p, 0)
}
