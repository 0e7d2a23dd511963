package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// plainFUSEEnv makes a process that calls Main serve the directory in its first argument at its second.
const plainFUSEEnv = "SPOKEFS_BENCH_FUSE"

// servePlainFUSE shows the most that a mount without passthrough can do: it splices local files, and checks nothing.
func servePlainFUSE(dir, at string) error {
	options := fs.Options{AttrTimeout: new(time.Hour), EntryTimeout: new(time.Hour)}
	options.DirectMount = true
	options.MaxWrite = 512 << 10 // a reply of a megabyte does not fit into a pipe, and would be copied
	options.MaxBackground = 256
	root := &fs.LoopbackRoot{Path: dir}
	server, err := fs.Mount(at, plainNode{&fs.LoopbackNode{RootData: root}}, &options)
	if err == nil {
		server.Wait()
	}
	return err
}

// plainNode is a local file that is read through the page cache of its mount.
type plainNode struct{ *fs.LoopbackNode }

// WrapChild implements fs.NodeWrapChilder.
func (plainNode) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return plainNode{child.(*fs.LoopbackNode)}
}

// Open hides the handle's method for passthrough.
func (n plainNode) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	handle, _, errno := n.LoopbackNode.Open(ctx, flags)
	if errno != 0 {
		return nil, 0, errno
	}
	return struct {
		fs.FileReader
		fs.FileReleaser
		fs.FileFsyncer
	}{handle.(fs.FileReader), handle.(fs.FileReleaser), handle.(fs.FileFsyncer)}, fuse.FOPEN_KEEP_CACHE, 0
}

// againstPlainFUSE compares warm reads of a default mount with those of servePlainFUSE, at the same read-ahead.
func (w *near) againstPlainFUSE(ctx context.Context, files []*file) (plain, ours float64, err error) {
	m := mounted{filepath.Join(w.dir, "plain-mnt"), 1 << 20, filepath.Dir(w.local.at(files[0]))}
	self, err := os.Executable()
	if err != nil {
		return 0, 0, err
	}
	err = w.withMount(ctx, "plain-fuse", m.dir, files[0].path, func() (err error) {
		var st unix.Stat_t
		err = unix.Stat(m.dir, &st)
		setting := fmt.Sprintf("/sys/class/bdi/%d:%d/read_ahead_kb", unix.Major(st.Dev), unix.Minor(st.Dev))
		if errors.Join(err, os.WriteFile(setting, []byte("1024"), 0o644)) != nil {
			w.say("cannot set the read-ahead of mounts, so both have the kernel's default")
		}
		plain, ours, err = inTurns(ctx, m, w.fuse, files, 1, true, pass.mb)
		return err
	}, "env", plainFUSEEnv+"=1", self, w.local.dir, m.dir)
	return plain, ours, err
}
