package conform

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fstest"
	"github.com/spokefs/spokefs/fabric/system"
)

// TestSuiteOverNFS4 runs itself in a guest, whose kernel has an NFS client.
func TestSuiteOverNFS4(t *testing.T) {
	if os.Getenv("SPOKEFS_IN_GUEST") != "" {
		suiteInGuest(t)
		return
	}
	if err := harness.Available(); err != nil {
		harness.Lacking(t, err)
	}
	self, err := os.Executable()
	must(t, err)
	out, err := harness.KernelNFS{Program: self, Memory: "1024M"}.Run(t.Context(),
		"SPOKEFS_IN_GUEST=1 SPOKEFS_SEEDS=1 /host/program -test.v -test.timeout 8m -test.run '^TestSuiteOverNFS4$'")
	if t.Log(out); err != nil || !strings.Contains(out, "--- PASS: TestSuiteOverNFS4 ") {
		t.Errorf("the suite did not pass: %v", err)
	}
}

func suiteInGuest(t *testing.T) {
	s := newNFS(t, system.Portal{Name: "main", Namespace: "main", Path: "/", NoRootSquash: true})
	mount := func() string {
		dir := t.TempDir()
		// The suite also changes files behind the client's back, so the client must ask each time. A hard mount would keep
		// this process from ending after a panic.
		options := fmt.Sprintf("vers=4.2,port=%d,soft,noac,lookupcache=none,nosharecache", s.port())
		if out, err := exec.Command("mount.nfs", "127.0.0.1:/main", dir, "-o", options).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
		return dir
	}
	direct := portalOf(t, s.site.Portals, "main")
	client := &overNFS4{portal: direct, mounted: overMount(t, mount()), second: openFD(t, mount(), unix.O_RDONLY)}
	p := newThrough(t, direct, client,
		"lookup", "stat", "setattr", "make", "link", "rename", "remove", "readdir", "readlink", "xattr",
		"open", "fstat", "read", "write", "append", "punch", "seek", "sync")
	suite(t, fstest.World{Portals: []fabric.Portal{p}, AnyError: true})
}

// overNFS4 is mounted for the kernel's NFS client. That client renames a file instead of removing it while it has a
// descriptor, and mounted keeps one for each. So names are removed through a second mount.
type overNFS4 struct {
	*mounted
	portal fabric.Portal
	second int
}

// reaches leaves out removed files that are still open. Without its attribute cache, the client calls those stale by
// itself, whatever the server says.
func (m *overNFS4) reaches(ino fabric.Ino) bool {
	a := truth(m.portal, ino)
	return m.mounted.reaches(ino) && (a.Ino == 0 || a.Nlink > 0)
}

func (m *overNFS4) As(who fabric.Cred) fabric.FS {
	return &nfs4Caller{&caller{m: m.mounted, who: who}, m.second}
}

type nfs4Caller struct {
	*caller
	second int
}

// inSecond calls f with a descriptor of a directory in the second mount.
func (c *nfs4Caller) inSecond(dir fabric.Ino, name string, f func(fd int) error) error {
	if fabric.CheckName(name) == fabric.Invalid {
		return noName
	}
	if _, err := statFD(c.m.fd(dir)); err != nil {
		return code(err)
	}
	h, _, err := unix.NameToHandleAt(c.m.fd(dir), "", unix.AT_EMPTY_PATH)
	if err != nil {
		return err
	}
	fd, err := unix.OpenByHandleAt(c.second, h, unix.O_PATH|unix.O_CLOEXEC)
	if err != nil {
		return code(err)
	}
	defer unix.Close(fd)
	if _, err := statFD(fd); err != nil { // the kernel applies the sticky bit by the attributes that it last saw
		return code(err)
	}
	return f(fd)
}

func (c *nfs4Caller) Remove(_ context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, _ fabric.Cond) (fabric.Change, error) {
	flags, ok := map[fabric.RemoveKind]int{fabric.RemoveFile: 0, fabric.RemoveDir: unix.AT_REMOVEDIR}[k]
	if !ok {
		return fabric.Change{}, cannot("a system call removes either files or directories")
	}
	return fabric.Change{}, c.inSecond(dir, name, func(fd int) error {
		return c.do(func() error { return unix.Unlinkat(fd, name, flags) })
	})
}

func (c *nfs4Caller) Rename(
	_ context.Context, from fabric.Ino, old string, to fabric.Ino, name string, m fabric.RenameMode,
) (src, dst fabric.Change, err error) {
	if m != fabric.RenameReplace {
		return src, dst, cannot("RENAME has no flags")
	}
	return src, dst, c.inSecond(from, old, func(a int) error {
		return c.inSecond(to, name, func(b int) error {
			return c.do(func() error { return unix.Renameat(a, old, b, name) })
		})
	})
}

func (c *nfs4Caller) SetAttr(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (fabric.Change, error) {
	if a, _ := statFD(c.m.fd(ino)); set.Set == fabric.SetSize && set.Size == a.Size {
		return fabric.Change{}, cannot("the client does not send a size that the file has")
	}
	return c.caller.SetAttr(ctx, ino, set)
}

func (c *nfs4Caller) SetXattr(ctx context.Context, ino fabric.Ino, name string, value []byte, m fabric.XattrMode) error {
	if !strings.HasPrefix(name, "user.") {
		return cannot("the protocol has only the extended attributes of users")
	}
	return c.caller.SetXattr(ctx, ino, name, value, m)
}

func (c *nfs4Caller) ListXattr(ctx context.Context, ino fabric.Ino) ([]string, error) {
	if c.isLink(ino) {
		return nil, noLinkAttr
	}
	return c.caller.ListXattr(ctx, ino)
}

func (c *nfs4Caller) Open(ctx context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	f, err := c.caller.Open(ctx, ino, m)
	if err != nil {
		return nil, err
	}
	return nfs4File{f.(*openFile)}, nil
}

type nfs4File struct{ *openFile }

// uncached drops the file's pages. The client would keep them over the suite's direct writes while it has the file open
// for writing.
func (f nfs4File) uncached() *openFile {
	if err := unix.Fadvise(f.fd, 0, 0, unix.FADV_DONTNEED); err != nil {
		f.c.m.t.Error(err)
	}
	return f.openFile
}

func (f nfs4File) ReadAt(ctx context.Context, p []byte, off int64) (int, error) {
	return f.uncached().ReadAt(ctx, p, off)
}

func (f nfs4File) Append(ctx context.Context, p []byte) (int64, fabric.Change, error) {
	return f.uncached().Append(ctx, p)
}

func (f nfs4File) WriteAt(ctx context.Context, p []byte, off int64) (int, fabric.Change, error) {
	if off > fabric.MaxFileSize-int64(len(p)) {
		return 0, fabric.Change{}, cannot("the client shortens a write that would pass the largest size")
	}
	return f.uncached().WriteAt(ctx, p, off)
}
