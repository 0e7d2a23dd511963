package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// importingUp is an `up` with a source that is a file system of its own.
type importingUp struct {
	shell
	source, shown string // end in '/'
	up            *daemon
}

func newImportingUp(t *testing.T) *importingUp {
	harness.Root(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	u := &importingUp{source: t.TempDir() + "/set/", shell: newShell(t)}
	u.attach(t.TempDir(), "")
	return u
}

// attach mounts a directory at a path of the source.
func (u *importingUp) attach(volume, at string) {
	must(u.t, errors.Join(os.MkdirAll(u.source+at, 0o755), unix.Mount(volume, u.source+at, "", unix.MS_BIND, "")))
	u.t.Cleanup(func() { unix.Unmount(u.source+at, unix.MNT_DETACH) }) // the test may have done it
}

func (u *importingUp) put(name, body string) {
	must(u.t, os.WriteFile(u.source+name, []byte(body), 0o644))
}

func (u *importingUp) begin(flags string) {
	u.up = u.start(strings.TrimSpace(fmt.Sprintf("up --api off --hub %s --nfs %s --s3 %s %s", u.addr(), u.addr(), u.addr(), flags)))
	u.shown = regexp.MustCompile(`mounted on (\S+)`).FindStringSubmatch(u.up.await("Stop it with Ctrl-C"))[1] + "/set/"
	harness.Eventually(u.t, "the import is done", func() error {
		if out := u.run("imports main"); strings.Count(out, "done:") < max(1, strings.Count(flags, "--import")) {
			return errors.New(out)
		}
		return nil
	})
}

func (u *importingUp) shows(name, want string) {
	u.t.Helper()
	if got, err := os.ReadFile(u.shown + name); err != nil || string(got) != want {
		u.t.Errorf("%s has %d bytes, %.20q; want %.20q: %v", name, len(got), got, want, err)
	}
}

func (u *importingUp) importAgain(succeeds bool, says string) {
	u.t.Helper()
	if out, err := u.try("import " + u.source + " main:/set"); (err == nil) != succeeds || !strings.Contains(fmt.Sprint(out, err), says) {
		u.t.Fatalf("import: %v: %s, want %q", err, out, says)
	}
}

func TestUpImportsADirectory(t *testing.T) {
	testenv.Long(t)
	u := newImportingUp(t)
	old, changed := strings.Repeat("o", 3<<20), strings.Repeat("n", 4<<20)
	for name, body := range map[string]string{"kept": "kept", "small": "old", "large": old, "open": old, "gone": "gone"} {
		u.put(name, body)
	}
	must(t, errors.Join(os.Chown(u.source+"kept", 7, 8), unix.Setxattr(u.source+"kept", "user.label", []byte("cat"), 0),
		os.Symlink("kept", u.source+"link")))
	u.begin("--import " + u.source)
	must(t, u.up.stop(syscall.SIGINT))
	u.begin("")
	u.put("small", "longer")
	u.put("large", changed)
	must(t, os.Remove(u.source+"gone"))

	u.shows("small", "longer")
	u.shows("large", changed)
	u.shows("link", "kept")
	if _, err := os.ReadFile(u.shown + "gone"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a deleted file: %v", err)
	}
	var st unix.Stat_t
	label := make([]byte, 3)
	_, err := unix.Getxattr(u.shown+"kept", "user.label", label)
	if err = errors.Join(err, unix.Stat(u.shown+"kept", &st)); err != nil || string(label) != "cat" || st.Uid != 7 || st.Gid != 8 {
		t.Errorf("%q, %+v: %v", label, st, err)
	}

	// This reader is served by the page cache alone, so the spoke never learns what it has read.
	u.shows("open", old)
	reader, err := os.Open(u.shown + "open")
	must(t, err)
	u.put("open", changed)
	u.importAgain(true, "1 updated")
	u.shows("open", changed)
	if got, _ := io.ReadAll(reader); !strings.HasPrefix(old, string(got)) {
		t.Errorf("an open file has changed its version: %.20q", got)
	}
	must(t, reader.Close())

	must(t, os.WriteFile(u.shown+"kept", []byte("written"), 0))
	must(t, u.up.stop(syscall.SIGINT))
	if got, err := os.ReadFile(u.source + "kept"); string(got) != "kept" {
		t.Errorf("the source has %q: %v", got, err)
	}
}

func TestAnUnmountedSourceIsAnOutage(t *testing.T) {
	testenv.Long(t)
	volume := t.TempDir()
	u := newImportingUp(t)
	u.attach(volume, "sub")
	u.put("sub/f", "below")
	u.put("f", "top")
	u.begin("--import " + u.source)

	must(t, unix.Unmount(u.source+"sub", unix.MNT_DETACH))
	u.importAgain(false, "not mounted")
	read := make(chan struct{})
	go func() {
		defer close(read)
		u.shows("sub/f", "below")
	}()
	u.up.await("cannot read imported object")
	u.attach(volume, "sub")
	<-read
	u.attach(t.TempDir(), "sub")
	u.importAgain(false, "is empty")
	must(t, unix.Unmount(u.source+"sub", unix.MNT_DETACH))

	must(t, unix.Unmount(u.source, unix.MNT_DETACH))
	u.importAgain(false, "is empty")
	u.put("stray", "written to the mount point")
	u.importAgain(false, "not mounted")
	if entries, err := os.ReadDir(u.shown); err != nil || len(entries) != 2 {
		t.Errorf("%v: %v", entries, err)
	}

	for range 2 {
		must(t, os.RemoveAll(u.shown)) // as the message advises
		mount, err := os.Open(strings.TrimSuffix(u.shown, "set/"))
		must(t, err)
		must(t, errors.Join(mount.Sync(), mount.Close())) // the removal may have been deferred
		u.importAgain(true, "done:")
		u.shows("stray", "written to the mount point")
	}
	must(t, u.up.stop(syscall.SIGINT))
}

func TestWhatTheHubMayNotReadIsReportedAndStays(t *testing.T) {
	testenv.Long(t)
	u := newImportingUp(t)
	must(t, os.Mkdir(u.source+"d", 0o755))
	u.put("d/f", "f")
	u.put("secret", "secret")
	must(t, os.Chmod(u.source+"secret", 0))
	runtime.LockOSThread() // the thread ends with the test, and modes bind the processes that it starts
	for _, capability := range []uintptr{unix.CAP_DAC_OVERRIDE, unix.CAP_DAC_READ_SEARCH} {
		must(t, unix.Prctl(unix.PR_CAPBSET_DROP, capability, 0, 0, 0))
	}
	u.begin("--import " + u.source)
	u.importAgain(true, `"secret": the hub may not read it`)
	for _, mode := range []os.FileMode{0o400, 0o100, 0} {
		must(t, os.Chmod(u.source+"d", mode))
		u.importAgain(true, `skipped "d/`)
		_, err := os.Stat(u.shown + "d/f")
		must(t, err)
	}
	must(t, errors.Join(os.Chmod(u.source+"d", 0o755), os.Chmod(u.source+"secret", 0o600)))
	u.importAgain(true, "1 added")
	u.shows("d/f", "f")
	must(t, u.up.stop(syscall.SIGINT))
}

func TestAnAppendFindsThatItsSourceHasChanged(t *testing.T) {
	testenv.Long(t)
	u := newImportingUp(t)
	u.put("log", "old")
	other := t.TempDir()
	must(t, os.WriteFile(other+"/f", nil, 0o644))
	u.begin("--import " + u.source + " --import " + other)
	u.put("log", "newer")
	f, err := os.OpenFile(u.shown+"log", os.O_WRONLY|os.O_APPEND, 0)
	must(t, err)
	_, err = f.WriteString(" and more")
	must(t, errors.Join(err, f.Sync(), f.Close()))
	u.shows("log", "newer and more")
	must(t, u.up.stop(syscall.SIGINT))
}

func TestUpFollowsAnImportUntilItIsFinished(t *testing.T) {
	testenv.Long(t)
	u := newImportingUp(t)
	u.put("first", "first")
	u.begin("--import " + u.source)
	u.importAgain(true, "runs every 1m")
	must(t, u.up.stop(syscall.SIGINT))
	u.put("second", "second")
	u.begin("")
	u.shows("second", "second")

	u.put("third", "third")
	must(t, unix.Mkfifo(u.source+"pipe", 0o644))
	finish := "import " + u.source + " main:/set --finish"
	if out, err := u.try(finish); err == nil || !strings.Contains(fmt.Sprint(out, err), `"pipe"`) {
		t.Errorf("with a skipped file: %v: %s", err, out)
	}
	u.run(finish + " --exclude pipe")
	must(t, unix.Unmount(u.source, unix.MNT_DETACH))
	u.shows("third", "third")
	must(t, u.up.stop(syscall.SIGINT))
}
