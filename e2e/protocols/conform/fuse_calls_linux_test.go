package conform

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openFD opens a file until the test ends. Go's poller would call into a mount that this process serves.
func openFD(t *testing.T, path string, flags int) int {
	t.Helper()
	fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0o644)
	must(t, err)
	t.Cleanup(func() { unix.Close(fd) })
	return fd
}

func fstatOf(t *testing.T, fd int) (st unix.Stat_t) {
	t.Helper()
	must(t, unix.Fstat(fd, &st))
	return st
}

func hasContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s has %.40q, want %.40q: %v", filepath.Base(path), got, want, err)
	}
}

// dirEntries rewinds a directory, and returns the inode number of each name.
func dirEntries(t *testing.T, fd int) map[string]uint64 {
	t.Helper()
	_, err := unix.Seek(fd, 0, io.SeekStart)
	must(t, err)
	all, buf := map[string]uint64{}, make([]byte, 4096+unsafe.Sizeof(unix.Dirent{}))
	for {
		n, err := unix.Getdents(fd, buf[:4096])
		if must(t, err); n == 0 {
			return all
		}
		for at := 0; at < n; {
			e := (*unix.Dirent)(unsafe.Pointer(&buf[at]))
			all[unix.ByteSliceToString(buf[at+int(unsafe.Offsetof(e.Name)):])] = e.Ino
			at += int(e.Reclen)
		}
	}
}

// TestFUSECalls checks what the manual pages promise and the outside suites do not cover.
func TestFUSECalls(t *testing.T) {
	site := local(t)
	root := mount(t, site.Spoke)
	for name, test := range map[string]func(t *testing.T, dir string){
		"far dates are clamped": func(t *testing.T, dir string) {
			for year, want := range map[int]int{2300: 2262, 1600: 1677, 1960: 1960} {
				at := unix.Timespec{Sec: time.Date(year, 6, 1, 0, 0, 0, 0, time.UTC).Unix()}
				must(t, unix.UtimesNano(dir, []unix.Timespec{at, at}))
				if info, err := os.Stat(dir); err != nil || info.ModTime().Year() != want {
					t.Errorf("the year %d became %v: %v", year, info.ModTime(), err)
				}
			}
		},
		"dots and rewinddir": func(t *testing.T, dir string) {
			fd := openFD(t, dir, unix.O_RDONLY)
			if got := dirEntries(t, fd); len(got) != 2 || got["."] != fstatOf(t, fd).Ino || got[".."] != fstatOf(t, openFD(t, root, unix.O_RDONLY)).Ino {
				t.Errorf("an empty directory has %v", got)
			}
			must(t, os.WriteFile(dir+"/new", nil, 0o644))
			if got := dirEntries(t, fd); got["new"] == 0 {
				t.Errorf("after rewinddir it has %v", got)
			}
		},
		"removed while open": func(t *testing.T, dir string) {
			must(t, errors.Join(os.Mkdir(dir+"/d", 0o755), unix.Mkfifo(dir+"/fifo", 0o644), os.WriteFile(dir+"/file", nil, 0o644)))
			for _, name := range []string{"d", "fifo", "file"} {
				fd := openFD(t, filepath.Join(dir, name), unix.O_RDONLY|unix.O_NONBLOCK)
				must(t, os.Remove(filepath.Join(dir, name)))
				if n := fstatOf(t, fd).Nlink; n != 0 {
					t.Errorf("%s has %d links", name, n)
				}
			}
		},
		"O_TMPFILE": func(t *testing.T, dir string) {
			fd := openFD(t, dir, unix.O_RDWR|unix.O_TMPFILE)
			_, err := unix.Write(fd, []byte("content"))
			must(t, errors.Join(err, os.WriteFile(dir+"/taken", []byte("old"), 0o644)))
			if n := fstatOf(t, fd).Nlink; n != 0 {
				t.Errorf("it has %d links", n)
			}
			if err := unix.Linkat(fd, "", unix.AT_FDCWD, dir+"/taken", unix.AT_EMPTY_PATH); err != unix.EEXIST {
				t.Errorf("linked over a file: %v", err)
			}
			must(t, unix.Linkat(fd, "", unix.AT_FDCWD, dir+"/named", unix.AT_EMPTY_PATH))
			hasContent(t, dir+"/named", "content")

			dropped, err := unix.Open(dir, unix.O_RDWR|unix.O_TMPFILE|unix.O_CLOEXEC, 0o600)
			must(t, err)
			ino := fabric.Ino(fstatOf(t, dropped).Ino)
			must(t, unix.Close(dropped))
			harness.Eventually(t, "a temporary file goes with its descriptor", func() error {
				if truth(portalOf(t, site.Portals, "main"), ino).Ino != 0 {
					return errors.New("it is still there")
				}
				return nil
			})
		},
		"fallocate": func(t *testing.T, dir string) {
			must(t, os.WriteFile(dir+"/f", []byte("abcdef"), 0o644))
			fd := openFD(t, dir+"/f", unix.O_RDWR)
			must(t, unix.Fallocate(fd, unix.FALLOC_FL_ZERO_RANGE|unix.FALLOC_FL_KEEP_SIZE, 5, 100))
			must(t, unix.Fallocate(fd, unix.FALLOC_FL_ZERO_RANGE, 4, 4))
			must(t, unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 1, 1))
			must(t, unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 3, 1<<60))
			hasContent(t, dir+"/f", "a\x00c\x00\x00\x00\x00\x00")
			if err := unix.Fallocate(fd, 0, 1<<60, 1); err != unix.EFBIG {
				t.Errorf("beyond the largest size: %v", err)
			}
		},
		"O_SYNC and O_DSYNC": func(t *testing.T, dir string) {
			for _, flags := range []int{unix.O_WRONLY | unix.O_SYNC, unix.O_RDWR | unix.O_DSYNC, unix.O_WRONLY | unix.O_APPEND | unix.O_DSYNC} {
				fd := openFD(t, dir+"/f", unix.O_CREAT|flags)
				_, err := unix.Write(fd, []byte("durable"))
				must(t, err)
				fs := portalOf(t, site.Portals, "main").As(fabric.Root())
				if _, published, err := fabric.IdentifyContent(t.Context(), fs, fabric.Ino(fstatOf(t, fd).Ino), 0); !published {
					t.Errorf("a write with flags %#o returned before the hub had it: %v", flags, err)
				}
			}
		},
		"O_APPEND set and cleared after the open": func(t *testing.T, dir string) {
			must(t, os.WriteFile(dir+"/f", []byte("abc"), 0o644))
			fd := openFD(t, dir+"/f", unix.O_RDWR)
			for _, flags := range []int{unix.O_APPEND, 0} {
				_, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags)
				must(t, err)
				_, err = unix.Pwrite(fd, []byte("X"), 0)
				must(t, err)
			}
			hasContent(t, dir+"/f", "XbcX")
		},
		"extended attributes": func(t *testing.T, dir string) {
			must(t, errors.Join(unix.Setxattr(dir, "user.a", make([]byte, 40<<10), 0), unix.Setxattr(dir, fabric.ContentXattr, nil, 0)))
			if err := unix.Setxattr(dir, "user.b", make([]byte, 40<<10), 0); err != unix.ENOSPC {
				t.Errorf("too much: %v", err)
			}
			names := make([]byte, 999)
			if n, err := unix.Listxattr(dir, names); err != nil || string(names[:n]) != "user.a\x00" {
				t.Errorf("listed %q: %v", names[:max(n, 0)], err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, err := os.MkdirTemp(root, "")
			must(t, err)
			test(t, dir)
		})
	}
}

// mapScript maps a file and obeys one command per line. It is a process of its own, because a Go process that waits
// for a page of its own mount can stop its garbage collector, and with it the mount.
const mapScript = `
import mmap, os, sys
fd = os.open(sys.argv[1], os.O_RDWR); m = mmap.mmap(fd, 0)
for line in sys.stdin:
    verb, at, text = line.split(); at = int(at)
    if verb == "store": m[at:at + len(text)] = text.encode()
    if verb == "pwrite": os.pwrite(fd, text.encode(), at)
    if verb == "msync": m.flush()
    print(os.pread(fd, len(text), at).decode(), flush=True)
`

// A shared map and writes through the page cache at one site, against writes at another.
func TestFUSESharedMap(t *testing.T) {
	site := local(t)
	other, err := site.Join(t.Context(), "other")
	must(t, err)
	here, there := mount(t, site.Spoke)+"/f", mount(t, other)+"/f"
	want := bytes.Repeat([]byte("."), 64<<10)
	must(t, os.WriteFile(there, want, 0o644))
	remote := openFD(t, there, unix.O_WRONLY)
	writeRemote := func(at int, text string) {
		if _, err := unix.Pwrite(remote, []byte(text), int64(at)); err != nil {
			t.Error(err)
		}
	}

	cmd := exec.CommandContext(t.Context(), "/usr/bin/python3", "-S", "-c", mapScript, here)
	cmd.Stderr = os.Stderr
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	must(t, cmd.Start())
	defer cmd.Wait()
	defer in.Close()
	ask := func(verb string, at int, text string) {
		t.Helper()
		var got string
		fmt.Fprintln(in, verb, at, text)
		if _, err := fmt.Fscanln(out, &got); err != nil || got != text {
			t.Fatalf("%s at %d: the file has %q, want %q: %v", verb, at, got, text, err)
		}
		copy(want[at:], text)
	}

	// The other site takes the file while pages are dirty here, and this site has no write right to clean them.
	ask("store", 10, "first")
	ask("store", 9000, "second")
	writeRemote(30000, "remote")
	ask("read", 30000, "remote")
	ask("msync", 10, "first")
	hasContent(t, there, string(want))

	// Both sites write at once, to pages that are not cached.
	for i := range 10 {
		text := fmt.Sprint("round", i)
		var wg sync.WaitGroup
		wg.Go(func() { writeRemote(50000, text) })
		ask("pwrite", 40000, text)
		wg.Wait()
		ask("read", 50000, text)
	}
	hasContent(t, there, string(want))
}

// Linux 6.1 cannot map a file that bypasses its page cache. This program runs its own tests in such a kernel.
func TestFUSEOnAnOlderKernel(t *testing.T) {
	if err := harness.Available(); err != nil {
		harness.Lacking(t, err)
	}
	self, err := os.Executable()
	must(t, err)
	out, err := harness.KernelNFS{Program: self, Memory: "1024M"}.Run(t.Context(), `set -e
		busybox insmod /usr/lib/uml/modules/$(uname -r)/kernel/fs/fuse/fuse.ko
		[ -e /dev/fuse ] || mknod /dev/fuse c 10 229
		uname -r
		SPOKEFS_REQUIRE_TOOLS=1 /host/program -test.v -test.timeout 5m -test.run '^TestFUSE(Calls|SharedMap|ModePassthroughFallsBack|ModeNoOpen)$'`)
	if t.Log(out); err != nil || !strings.Contains(out, "--- PASS: TestFUSESharedMap") || !strings.Contains(out, "passthrough is off") {
		t.Errorf("the tests did not pass: %v", err)
	}
}
