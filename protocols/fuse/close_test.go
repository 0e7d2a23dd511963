package fuse

import (
	"context"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
)

// unsyncable is a file whose writes the hub has no room for.
type unsyncable struct{ fabric.File }

func (unsyncable) Sync(context.Context) error { return fabric.NoSpace }

func TestSyncOnClose(t *testing.T) {
	for _, c := range []struct {
		option, write bool
		want          fuse.Status
	}{{true, true, fuse.Status(syscall.ENOSPC)}, {true, false, fuse.OK}, {false, true, fuse.OK}} {
		f := newFiles(Config{}.WithDefaults(), memfs.New(0o777, nil).Show("main", fabric.RootIno, fabric.Policy{SyncOnClose: c.option}), slog.Default())
		f.handles.open[1] = &openFile{file: unsyncable{}, write: c.write}
		if got := f.Flush(nil, &fuse.FlushIn{InHeader: inRoot, Fh: 1}); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// stalledFile is a file whose close waits for the hub.
type stalledFile struct {
	fabric.File
	finished bool
}

func (f *stalledFile) Finish() { f.finished = true }

func (*stalledFile) AwaitClose(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return fabric.Canceled
	case <-time.After(time.Hour):
		return nil
	}
}

// uploading is a portal that finishes an upload each second until some time.
type uploading struct {
	fabric.Portal
	until time.Time
}

func (p uploading) UploadProgress() int64 { return min(time.Now().Unix(), p.until.Unix()) }

func TestTheClosesOfAnExitingProcessEndByThemselves(t *testing.T) {
	for name, c := range map[string]struct {
		exits, killed, finished bool
		uploads, want           time.Duration
	}{
		"it lives":             {want: 2 * time.Hour},
		"it was killed":        {exits: true, killed: true},
		"it exits":             {exits: true, finished: true, want: exitPatience},
		"its upload is moving": {exits: true, finished: true, uploads: time.Minute, want: time.Minute + exitPatience},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			portal := uploading{memfs.New(0o777, nil).Show("main", fabric.RootIno, fabric.Policy{}), began.Add(c.uploads)}
			f := newFiles(Config{}.WithDefaults(), portal, slog.Default())
			f.exiting = func(uint32) bool { return c.exits }
			f.dying = func(uint32) (bool, bool) { return c.killed, true }
			file := &stalledFile{}
			f.handles.open[1] = &openFile{file: file, write: true}
			for range 2 {
				f.Flush(nil, &fuse.FlushIn{InHeader: inRoot, Fh: 1})
			}
			if took := time.Since(began); took < c.want || took > c.want+time.Second || file.finished != c.finished {
				t.Errorf("%s: two closes took %v, want %v; the file counts as closed: %v", name, took, c.want, file.finished)
			}
		})
	}
}
