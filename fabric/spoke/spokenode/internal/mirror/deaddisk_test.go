package mirror

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/storage/disk"
)

func TestADeadDiskStopsTheNodeAndKeepsTheCopy(t *testing.T) {
	for name, c := range map[string]struct {
		failsFor                   time.Duration
		breaks, published, stopped bool
	}{
		"dead":                         {failsFor: time.Minute, stopped: true},
		"dead, and the stream breaks":  {failsFor: time.Minute, breaks: true, stopped: true},
		"dead, with nothing to rescue": {failsFor: time.Minute, published: true},
		"a short failure":              {failsFor: deadDiskTime / 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			defer w.receiver.Close()
			var dead atomic.Bool
			var err error
			w.journal, err = journal.Open(journal.Config{}, disk.Faulty(disk.NewMem(), func(disk.Op, string) error {
				if dead.Load() {
					return syscall.EIO
				}
				return nil
			}), "main")
			must(t, err)
			place, seq, err := w.journal.Append(journal.Record{Type: journal.Write, Ino: 2, Len: 4}, []byte("data"))
			must(t, err)
			sender := w.startSender()
			defer time.Sleep(time.Minute) // lets the last timers run
			defer sender.Close(t.Context())
			for sender.Receiver() == "" {
				time.Sleep(time.Second)
			}
			if c.published {
				w.journal.Done(place)
			}

			dead.Store(true)
			if c.breaks {
				w.breakStream()
			}
			ctx, cancel := context.WithTimeout(t.Context(), c.failsFor)
			defer cancel()
			for ctx.Err() == nil {
				sender.Sync(ctx)
				time.Sleep(time.Second)
			}
			if records, _ := w.copied(); !c.published && string(records[seq]) != "data" {
				t.Errorf("%s: the only readable copy was given up", name)
			}
			if fault := w.journal.Fault(); errors.Is(fault, syscall.EIO) == c.published {
				t.Errorf("%s: the journal's fault is %v", name, fault)
			}
			dead.Store(false)
			time.Sleep(time.Minute)
			if w.is(&w.stopped) != c.stopped {
				t.Errorf("%s: the node has stopped: %v", name, !c.stopped)
			}
			if fault := w.journal.Fault(); fault != nil && !c.stopped {
				t.Errorf("%s: the fault stays: %v", name, fault)
			}
		})
	}
}
