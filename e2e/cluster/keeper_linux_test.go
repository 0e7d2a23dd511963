package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// program is a Python process that uses a mount. The test cannot keep files open there itself: a child that it starts
// would close them, and wait for the spoke that it is about to become.
type program struct {
	t   *testing.T
	pid int
	in  io.Writer
	out *bufio.Reader
}

// interpreter runs each line of its input, and prints the variable r or the name of the error.
const interpreter = `
import errno, fcntl, mmap, os, sys, threading
for line in sys.stdin:
    r = "ok"
    try:
        exec(line.replace("\\n", "\n"))
    except OSError as e:
        r = errno.errorcode[e.errno]
    print(r.decode() if isinstance(r, bytes) else r, flush=True)
`

func startProgram(t *testing.T, dir string) *program {
	cmd := exec.Command("python3", "-c", interpreter)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	if err := cmd.Start(); err != nil {
		harness.Lacking(t, err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	p := &program{t, cmd.Process.Pid, in, bufio.NewReader(out)}
	p.expect(fmt.Sprintf("os.chdir(%q)", dir), "ok")
	return p
}

func (p *program) send(code string) { fmt.Fprintln(p.in, strings.ReplaceAll(code, "\n", `\n`)) }

func (p *program) result() string {
	p.t.Helper()
	line, err := p.out.ReadString('\n')
	must(p.t, err)
	return strings.TrimSpace(line)
}

func (p *program) expect(code, want string) {
	p.t.Helper()
	p.send(code)
	if got := p.result(); got != want {
		p.t.Errorf("%s: %s, want %s", code, got, want)
	}
}

// keptMount is a spoke with a keeper and a mount of the directory /d, which is also mounted at the hub.
type keptMount struct {
	t          *testing.T
	world      *harness.World
	spoke      *harness.Node
	keeper     *harness.Keeper
	home, away string
}

func startKept(t *testing.T, portal system.Portal, keeperFlags ...string) *keptMount {
	t.Parallel()
	needsFUSE(t)
	harness.Root(t)
	ctx, w := t.Context(), harness.Open(t, harness.Spec{})
	k := &keptMount{t: t, world: w, keeper: w.NewKeeper("keeper", keeperFlags...),
		home: filepath.Join(w.Dir, "home", "d"), away: filepath.Join(w.Dir, "away")}
	must(t, w.Hub.Mount(ctx, filepath.Dir(k.home)))
	must(t, os.Mkdir(k.home, 0o777))
	must(t, os.Chmod(k.home, 0o777))
	portal.Name, portal.Namespace, portal.Path = "kept", "main", "/d"
	must(t, w.Hub.Admin.SetPortal(ctx, portal))
	must(t, k.keeper.Start(ctx))
	t.Cleanup(func() {
		unix.Unmount(k.away, unix.MNT_FORCE|unix.MNT_DETACH)
		if k.keeper.Kill(); t.Failed() {
			t.Log(k.keeper.Explain(errors.New("the keeper's log")))
		}
	})
	var err error
	k.spoke, err = w.Join(ctx, "far", harness.Spec{Wan: wan, Config: k.keeper.Config()})
	must(t, err)
	must(t, k.spoke.Admin.Mount(ctx, admin.Mount{Portal: "kept", Dir: k.away}))
	return k
}

// overwrite replaces a file's content at the hub, and keeps its size and time.
func (k *keptMount) overwrite(name, content string) {
	path, when := filepath.Join(k.home, name), time.Unix(1e9, 0)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	must(k.t, err)
	_, err = f.WriteString(content)
	must(k.t, errors.Join(err, f.Close(), os.Chtimes(path, when, when)))
}

func (k *keptMount) expectAtHub(name, want string) {
	k.t.Helper()
	if got, err := os.ReadFile(filepath.Join(k.home, name)); err != nil || string(got) != want {
		k.t.Errorf("%s at the hub: %.100q, %v", name, got, err)
	}
}

// replaceKeeper stops or kills the keeper, starts another, and waits until the spoke has given it the mounts.
func (k *keptMount) replaceKeeper(end func()) {
	const connected = "a spoke is connected"
	end()
	before := k.keeper.TimesLogged(connected)
	must(k.t, k.keeper.Start(k.t.Context()))
	harness.Eventually(k.t, "the spoke connects", func() error {
		if k.keeper.TimesLogged(connected) == before {
			return errors.New("not yet")
		}
		return nil
	})
}

// Open files, maps, listings and working directories go on after a restart or a crash, and show what changed meanwhile.
func TestKeptMountSurvivesItsSpoke(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"stopped", "killed"} {
		t.Run(how, func(t *testing.T) {
			k := startKept(t, system.Portal{})
			for _, name := range []string{"open", "mapped", "closed"} {
				k.overwrite(name, "old")
			}
			p := startProgram(t, k.away)
			p.expect(`os.setgid(1000); os.setuid(1000); os.mkdir("sub"); os.chdir("sub")`, "ok")
			p.expect(`for i in range(300): open("%0200d" % i, "w").close()`, "ok")
			p.expect(`listing = os.scandir(); names = {next(listing).name}`, "ok")
			p.expect(`reader = os.open("../open", os.O_RDONLY); r = os.pread(reader, 9, 0)`, "old")
			p.expect(`view = mmap.mmap(os.open("../mapped", os.O_RDONLY), 3, prot=mmap.PROT_READ); r = view[:]`, "old")
			p.expect(`r = open("../closed").read()`, "old")
			p.expect(`writer = os.open("../log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o444); os.write(writer, b"one ")`, "ok")
			p.expect(`held = os.open("../held", os.O_RDWR | os.O_CREAT); fcntl.flock(held, fcntl.LOCK_SH)`, "ok")
			p.expect(`freed = os.open("../freed", os.O_RDWR | os.O_CREAT); fcntl.lockf(freed, fcntl.LOCK_EX); fcntl.lockf(freed, fcntl.LOCK_UN)`, "ok")
			p.expect(`gone = os.open("../gone", os.O_RDWR | os.O_CREAT); os.unlink("../gone")`, "ok")

			held := "ok"
			if how == "killed" {
				k.spoke.Kill()
				held = "EIO"
			} else {
				must(t, k.spoke.Stop())
			}
			p.send(`os.write(writer, b"two "); os.fsync(writer)`) // waits for the next process
			must(t, k.spoke.Start(t.Context()))
			if got := p.result(); got != "ok" {
				t.Errorf("a write during the restart: %s", got)
			}
			for _, name := range []string{"open", "mapped", "closed"} {
				k.overwrite(name, "new")
			}
			p.expect(`r = os.pread(reader, 9, 0)`, "new")
			p.expect(`r = view[:]`, "new")
			p.expect(`r = open("../closed").read()`, "new")
			p.expect(`r = len(names | {e.name for e in listing})`, "300")
			p.expect(`os.write(held, b"x")`, held)
			p.expect(`os.write(freed, b"x")`, "ok")
			p.expect(`os.write(gone, b"x")`, "EIO")
			p.expect(`os.close(held); fcntl.flock(open("../held"), fcntl.LOCK_EX | fcntl.LOCK_NB)`, "ok")

			// The files pass through a second keeper to a third process.
			k.replaceKeeper(k.keeper.Kill)
			must(t, k.spoke.Stop())
			k.overwrite("open", "3rd")
			must(t, k.spoke.Start(t.Context()))
			p.expect(`r = open("../open").read() + os.pread(reader, 9, 0).decode()`, "3rd3rd")
			p.expect(`os.write(writer, b"three"); os.fsync(writer)`, "ok")
			k.expectAtHub("log", "one two three")
			if n := mountsAt(t, k.away); n != 1 {
				t.Errorf("%d mounts", n)
			}
		})
	}
}

// Once writes are parked, their open stays unusable in every later process, whichever has parked them.
func TestKeptMountFailsTheOpensOfAParkedFile(t *testing.T) {
	k := startKept(t, system.Portal{})
	k.overwrite("f", "old")
	p := startProgram(t, k.away)
	p.expect(`old = os.open("f", os.O_RDWR); other = os.open("other", os.O_WRONLY | os.O_CREAT); os.fsync(other)`, "ok")
	p.expect(fmt.Sprintf(`os.write(old, b"ours"); os.kill(%d, 9)`, k.spoke.PID()), "ok") // before the write has lingered
	k.spoke.Kill()
	k.overwrite("f", "theirs") // waits for the end of the lease
	must(t, k.spoke.Start(t.Context()))
	p.expect(`fresh = os.open("f", os.O_WRONLY | os.O_APPEND)`, "ok")
	for range 2 {
		for _, call := range []string{`os.write(old, b"x")`, `os.ftruncate(old, 1)`, `os.fsync(old)`, `os.close(os.dup(old))`} {
			p.expect(call, "EIO")
		}
		p.expect(`os.write(fresh, b"!"); os.fsync(fresh); os.write(other, b"x"); os.fsync(other)`, "ok")
		k.spoke.Kill()
		must(t, k.spoke.Start(t.Context()))
	}
	k.expectAtHub("f", "theirs!!")
}

// busy starts threads that append, read, create and remove until stop is set, and collects their errors.
const busy = `
stop, errors, count = False, [], 0
data = os.urandom(1 << 22)
open("data", "wb").write(data)
def append():
    global count
    with open("log", "ab", 0) as f:
        while not stop:
            f.write(b"%d," % count); count += 1
        os.fsync(f.fileno())
def read():
    with open("data", "rb", 0) as f:
        while not stop:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            assert os.pread(f.fileno(), len(data), 0) == data
def create():
    while not stop:
        os.mkdir("dir"); open("dir/f", "x").close(); os.unlink("dir/f"); os.rmdir("dir")
def poll():
    while not stop:
        assert len(open("shared").read()) == 3
threading.excepthook = lambda e: errors.append(repr(e.exc_value))
threads = [threading.Thread(target=f) for f in (append, read, read, create, poll)]
for t in threads: t.start()
`

// No request fails or is repeated when spoke and keeper are replaced under load, in any order or both at once.
func TestKeptMountUnderLoad(t *testing.T) {
	k := startKept(t, system.Portal{})
	k.overwrite("shared", "000")
	p, other := startProgram(t, k.away), startProgram(t, k.home)
	p.expect(busy, "ok")
	other.send(`for i in range(1 << 60): os.pwrite(os.open("shared", os.O_WRONLY), b"%03d" % (i % 1000), 0); os.closerange(3, 4); os.stat("log")`)
	progress := func() { p.expect("n = count\nwhile count < n + 20 and not errors: os.stat('.')", "ok") }

	progress()
	must(t, k.spoke.Stop())
	must(t, k.spoke.Start(t.Context()))
	progress()

	// The spoke goes first, so the keeper waits for its successor.
	must(t, k.spoke.Stop())
	must(t, k.keeper.Signal(syscall.SIGTERM))
	must(t, k.spoke.Start(t.Context()))
	must(t, k.keeper.Stop())
	progress()

	// The keeper has gone first, so the spoke serves until its successor is there.
	must(t, k.spoke.Signal(syscall.SIGTERM))
	progress()
	must(t, k.keeper.Start(t.Context()))
	harness.Eventually(t, "the spoke exits", func() error {
		if k.spoke.Running() {
			return errors.New("it still runs")
		}
		return nil
	})
	must(t, k.spoke.Start(t.Context()))
	progress()

	p.expect("stop = True\nfor t in threads: t.join()\nr = errors", "[]")
	p.expect(`r = open("log").read() == "".join("%d," % i for i in range(count))`, "True")
}

// A program that waits for another site's lock goes on waiting.
func TestKeptMountWaitsForALock(t *testing.T) {
	k := startKept(t, system.Portal{})
	holder, waiter := startProgram(t, k.home), startProgram(t, k.away)
	holder.expect(`f = open("lock", "w"); fcntl.flock(f, fcntl.LOCK_EX)`, "ok")
	waiter.expect(`f = open("lock", "w")`, "ok")
	waiter.send(`fcntl.flock(f, fcntl.LOCK_EX); f.write("mine"); f.flush(); os.fsync(f.fileno())`)
	harness.Eventually(t, "the lock request is in flight", func() error { return inFlock(waiter.pid) })
	must(t, k.spoke.Stop())
	must(t, k.spoke.Start(t.Context()))
	holder.expect(`f.close()`, "ok")
	var name unix.Utsname
	var major, minor int
	must(t, unix.Uname(&name))
	fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &major, &minor)
	if got := waiter.result(); got != "ok" && (got != "ECONNABORTED" || major*100+minor >= 609) {
		t.Errorf("the wait ended with %s", got)
	}
}

// Locks last through a planned restart. If they end instead, their holder cannot write any more, and other users can.
func TestKeptMountKeepsItsLocks(t *testing.T) {
	k := startKept(t, system.Portal{})
	holder := startProgram(t, k.away)
	bystander := startProgram(t, k.away)
	rival := startProgram(t, k.home)
	const (
		take = `a = os.open("a", os.O_RDWR | os.O_CREAT); fcntl.flock(a, fcntl.LOCK_EX); ` +
			`b = os.open("b", os.O_RDWR | os.O_CREAT); fcntl.lockf(b, fcntl.LOCK_EX, 5, 10); data = os.open("data", os.O_RDWR | os.O_CREAT)`
		release  = `os.close(a); os.close(b); os.close(data)`
		tryFlock = `with open("a") as f: fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB); fcntl.flock(f, fcntl.LOCK_UN)`
		tryRange = `with open("b", "r+") as f: fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 14)`
	)
	bystander.expect(`os.setgid(1000); os.setuid(1000); log = os.open("log", os.O_WRONLY | os.O_CREAT)`, "ok")
	stop := func() { must(t, k.spoke.Stop()) }
	for _, c := range []struct {
		name          string
		end           func()
		locks, writes string
	}{
		{"planned", stop, "EAGAIN", "ok"},
		{"crash", k.spoke.Kill, "ok", "EIO"},
		{"longer than the lease", func() {
			stop()
			rival.expect(`with open("a") as f: fcntl.flock(f, fcntl.LOCK_EX); fcntl.flock(f, fcntl.LOCK_UN)`, "ok")
		}, "ok", "EIO"},
	} {
		t.Log(c.name)
		holder.expect(take, "ok")
		c.end()
		must(t, k.spoke.Start(t.Context()))
		rival.expect(tryFlock, c.locks)
		rival.expect(tryRange, c.locks)
		for _, fd := range []string{"a", "b", "data"} {
			holder.expect(`os.write(`+fd+`, b"x")`, c.writes)
		}
		bystander.expect(`os.write(log, b"x")`, "ok")
		holder.expect(release, "ok")
		rival.expect(`with open("a") as f: fcntl.flock(f, fcntl.LOCK_EX); fcntl.flock(f, fcntl.LOCK_UN)`, "ok")
		rival.expect(tryRange, "ok")
	}
}

// inFlock returns nil if a process is inside flock.
func inFlock(pid int) error {
	call, err := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", pid))
	if err == nil && !strings.HasPrefix(string(call), fmt.Sprint(unix.SYS_FLOCK, " ")) {
		err = fmt.Errorf("it is in %s", call)
	}
	return err
}

// A mount refuses access, rather than show another directory under its portal's name, or the one beneath it.
func TestKeptMountNeverShowsAnotherTree(t *testing.T) {
	k := startKept(t, system.Portal{ReadOnly: true})
	k.overwrite("f", "one")
	p := startProgram(t, k.away)
	p.expect(`r = open("f").read()`, "one")
	must(t, k.spoke.Stop())
	k.overwrite("f", "two")
	must(t, k.spoke.Start(t.Context()))
	p.expect(`r = open("f").read()`, "two")

	p.expect(`f = os.open("f", os.O_RDONLY); r = os.pread(f, 9, 0)`, "two")
	hub, ctx := k.world.Hub.Admin, t.Context()
	restartAfter := func(change func() error) {
		must(t, k.spoke.Stop())
		must(t, change())
		must(t, k.spoke.Start(ctx))
	}
	show := func(path string) func() error {
		return func() error {
			return hub.SetPortal(ctx, system.Portal{Name: "kept", Namespace: "main", Path: path, ReadOnly: true})
		}
	}
	for _, withdraw := range []func() error{show("/"), func() error { return hub.RemovePortal(ctx, "kept") }} {
		restartAfter(withdraw)
		p.expect(`os.listdir()`, "EACCES")
		p.expect(`os.pread(f, 9, 0)`, "EACCES")
		p.expect(fmt.Sprintf(`open(%q, "w")`, k.away+"/new"), "EACCES")
		status, err := k.spoke.Admin.Status(ctx)
		if err != nil || !strings.Contains(fmt.Sprint(status.Findings), "refuses all access") || mountsAt(t, k.away) != 1 {
			t.Errorf("%d mounts, and the findings %q: %v", mountsAt(t, k.away), status.Findings, err)
		}
	}
	restartAfter(show("/d"))
	p.expect(`r = open("f").read()`, "two")
}

// Requests do not wait forever for a spoke that stays away, and an unmounted mount holds nobody up.
func TestKeptMountEnds(t *testing.T) {
	k := startKept(t, system.Portal{}, "--hold", "1s", "--wait", "1h")
	p := startProgram(t, k.away)
	k.spoke.Kill()
	p.send(`os.listdir()`)
	if got := p.result(); got != "ENOTCONN" && got != "ECONNABORTED" {
		t.Errorf("without a spoke: %s", got)
	}
	must(t, k.spoke.Start(t.Context()))
	must(t, k.spoke.Admin.Mount(t.Context(), admin.Mount{Portal: "kept", Dir: k.away}))
	startProgram(t, k.world.Dir).expect(`r = os.listdir("away")`, "[]")
	must(t, k.spoke.Admin.Unmount(t.Context(), k.away))
	must(t, errors.Join(k.spoke.Stop(), k.keeper.Stop()))
	if n := mountsAt(t, k.away); n != 0 {
		t.Errorf("%d mounts are left", n)
	}
}
