package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/child"
)

// built has the folders of the binaries as its keys.
var built sync.Map

// Binary gives the path of spokefs, built from this work tree at the first call in this process.
// Main removes it.
var Binary = sync.OnceValues(func() (string, error) { return build("") })

// jumping is Binary for Spec.Jumps.
var jumping = sync.OnceValues(func() (string, error) { return build("jumps") })

func build(tags string) (string, error) {
	dir, err := os.MkdirTemp("", "spokefs-bin-")
	if err != nil {
		return "", err
	}
	built.Store(dir, nil)
	bin := filepath.Join(dir, "spokefs")
	from := os.Getenv(builtVar)
	if from == "" || tags != "" {
		var unlock func() error
		if from, unlock, err = buildShared(tags, dir); err != nil {
			return "", err
		}
		defer unlock()
	}
	// Another process copies it: a file that this one has open for writing could not be run while another test forks.
	if out, err := exec.Command("install", "-m", "755", from, bin).CombinedOutput(); err != nil {
		return "", fmt.Errorf("install: %w: %s", err, out)
	}
	return bin, nil
}

// builtVar names the setting with which make passes the binary that it has just built.
const builtVar = "SPOKEFS_BUILT"

// buildShared builds to one place for all test processes, because linking takes many seconds and go build skips it if the
// output is current. That place is in dir if the user has no cache.
func buildShared(tags, dir string) (bin string, unlock func() error, err error) {
	if cache, err := os.UserCacheDir(); err == nil {
		dir = cache
	}
	bin = filepath.Join(dir, "spokefs-tools", "test-build", "spokefs-"+tags)
	if unlock, err = lockFile(bin + ".lock"); err != nil {
		return "", nil, err
	}
	cmd := exec.Command("go", "build", "-tags="+tags, "-ldflags=-w", "-o", bin, "github.com/spokefs/spokefs/cmd/spokefs")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", nil, errors.Join(fmt.Errorf("go build: %w: %s", err, out), unlock())
	}
	return bin, unlock, nil
}

func lockFile(path string) (unlock func() error, err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f.Close, nil
}

// Main is what TestMain of a package that uses Binary or a Guest exits with.
func Main(m interface{ Run() int }) int {
	if addr, ok := strings.CutPrefix(os.Args[len(os.Args)-1], guestArg); ok {
		if err := serveGuest(addr); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return 0
	}
	if err := denyImmutable(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	code := m.Run()
	for dir := range built.Range {
		os.RemoveAll(dir.(string))
	}
	return code
}

// denyImmutable is child.DenyImmutable for all threads, so it holds however a test starts its nodes. The setting belongs
// to a thread, so that thread runs the test program anew.
func denyImmutable() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if !child.DenyImmutable() {
		return nil
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return syscall.Exec(self, os.Args, os.Environ())
}

// Process is a program that runs until it is killed or stopped, and can be started again. Its calls
// must not overlap.
type Process struct {
	name string
	log  string // file of its standard error; it grows over starts
	env  []string
	args []string
	host *Host  // where it runs
	free func() // frees the killed program from what keeps it from ending; nil: nothing does

	last *child.Process // the last start; nil before the first
}

// start starts the program. line is called with each line of its standard output, in order.
func (p *Process) start(line func(string)) error {
	started, err := child.Start(child.Spec{
		Name: p.name, Args: p.args, Env: p.env, Log: p.log, Line: line, Within: p.host.Do, Unblock: p.free,
	})
	if err == nil {
		p.last = started
	}
	return err
}

// PID is the program's process.
func (p *Process) PID() int { return p.last.PID() }

// Signal sends the program a signal. It waits only for the effect of SIGSTOP.
func (p *Process) Signal(s syscall.Signal) error {
	if err := p.last.Signal(s); err != nil || s != syscall.SIGSTOP {
		return err
	}
	return awaitStopped(p.PID())
}

// awaitStopped waits until a process has acted on SIGSTOP. The kernel gives that signal to one thread, and the others
// keep answering requests until that thread gets a core or returns from an fsync.
func awaitStopped(pid int) error {
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Millisecond) {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
		if len(threads) == 0 { // it has exited, or this system has no /proc
			return err
		}
		for _, name := range threads {
			if stat, _ := os.ReadFile(name); strings.Contains(string(stat), ") T ") {
				return nil
			}
		}
	}
	return fmt.Errorf("process %d has not stopped after a minute", pid)
}

// await waits until ready is closed. It fails at once if the program ends before, and kills it if
// ctx does.
func (p *Process) await(ctx context.Context, ready <-chan struct{}) error {
	select {
	case <-ready:
		return nil
	case <-p.last.Ended():
		return p.Explain(fmt.Errorf("%s ended before it was ready: %w", p.name, p.last.Wait()))
	case <-ctx.Done():
		return p.abort(fmt.Errorf("%s was not ready in time: %w", p.name, ctx.Err()))
	}
}

// abort kills a program that hangs, and adds its log and its stacks to an error.
func (p *Process) abort(err error) error {
	return fmt.Errorf("%w\nit was at\n%s", p.Explain(err), p.last.Abort())
}

// Running reports whether the program runs.
func (p *Process) Running() bool { return p.last != nil && p.last.Running() }

// Kill ends the program without a chance to tidy up (SIGKILL), and waits for its end.
func (p *Process) Kill() {
	if p.last != nil {
		p.last.Kill()
	}
}

// Stop asks the program to end (SIGTERM) and waits for it. The error says that it ended with a
// failure, or had to be killed; nil if it does not run.
func (p *Process) Stop() error {
	if !p.Running() {
		return nil
	}
	return p.last.Stop()
}

// Explain adds the end of the program's log to an error.
func (p *Process) Explain(err error) error {
	if p.last == nil {
		return err
	}
	return p.last.Explain(err)
}

// Logged reports whether the program's log has a text.
func (p *Process) Logged(text string) bool { return p.TimesLogged(text) > 0 }

// TimesLogged counts a text in the program's log, over all its starts.
func (p *Process) TimesLogged(text string) int {
	log, _ := os.ReadFile(p.log)
	return strings.Count(string(log), text)
}

// Require is the setting that makes a missing tool a failure; CI sets it.
const Require = "SPOKEFS_REQUIRE_TOOLS"

// TB is the part of testing.TB that this package needs.
type TB interface {
	Helper()
	Cleanup(func())
	Context() context.Context
	Failed() bool
	Log(...any)
	Error(...any)
	Fatal(...any)
	Skip(...any)
}

// Lacking ends a test for want of something: it is skipped, or fails where that must be there.
func Lacking(t TB, why error) {
	t.Helper()
	if os.Getenv(Require) == "1" {
		t.Fatal(why)
	}
	t.Skip(why)
}

// OnlyByTarget skips a test, with the reason, unless the named make target runs it. Every other test runs in make test-all.
func OnlyByTarget(t TB, target, why string) {
	t.Helper()
	if os.Getenv("SPOKEFS_TARGET") != target {
		t.Skip(why + ", so only 'make " + target + "' runs it")
	}
}

// Root ends a test that must change its user, unless this user may.
func Root(t TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Lacking(t, errors.New("changing the user needs root"))
	}
}

// Linux is Lacking unless the kernel has at least the given version.
func Linux(t TB, major, minor int) {
	t.Helper()
	var hasMajor, hasMinor int
	release, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	fmt.Sscanf(string(release), "%d.%d", &hasMajor, &hasMinor)
	if hasMajor < major || hasMajor == major && hasMinor < minor {
		Lacking(t, fmt.Errorf("it needs Linux %d.%d", major, minor))
	}
}

// hung is when a wait is taken for a hang, however slow the machine.
const hung = 2 * time.Minute

// Eventually waits until check has no objection. A test that hangs there ends with the last one.
func Eventually(t TB, what string, check func() error) {
	t.Helper()
	began := time.Now()
	for err := check(); err != nil; err = check() {
		if time.Since(began) > hung {
			t.Fatal(fmt.Sprintf("never: %s: %v", what, err))
		}
		time.Sleep(20 * time.Millisecond)
	}
}
