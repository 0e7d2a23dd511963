package fuse

import (
	"context"
	"log/slog"
	"testing"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
)

// withdrawnPortal has only files that nobody may read any more, each with every xattr.
type withdrawnPortal struct{ fabric.Portal }

type withdrawnFS struct{ fabric.FS }

func (p withdrawnPortal) As(who fabric.Cred) fabric.FS { return withdrawnFS{p.Portal.As(who)} }

func (withdrawnFS) Access(context.Context, fabric.Ino, fabric.Perm) (fabric.Perm, error) {
	return 0, nil
}

func (withdrawnFS) Xattr(context.Context, fabric.Ino, string, []byte) (int, error) { return 1, nil }

func TestASnapshotShowsNoXattrsOfAWithdrawnFile(t *testing.T) {
	portal := withdrawnPortal{memfs.New(0o777, nil).Show("main", fabric.RootIno, fabric.Policy{})}
	f := newFiles(Config{}.WithDefaults(), portal, slog.Default())
	for ino, want := range map[fabric.Ino]fuse.Status{7: fuse.OK, fabric.Ino(7).In(1): fuse.EACCES} { // the kernel checks a live file
		if _, got := f.GetXAttr(nil, &fuse.InHeader{NodeId: uint64(ino)}, "user.note", nil); got != want {
			t.Errorf("inode %#x: %v, want %v", ino, got, want)
		}
	}
}
