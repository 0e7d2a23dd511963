package fuse

import (
	"context"
	"log/slog"
	"syscall"
	"testing"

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
