package conform

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
)

// twoSites mounts a namespace at a hub and at a spoke, and makes a file there.
func twoSites(t *testing.T, name, content string) (a, b string) {
	t.Helper()
	s := local(t)
	other, err := s.Join(t.Context(), "other")
	if err != nil {
		t.Fatal(err)
	}
	site := system.Site{ // at the newest version, nodes cache locks
		Level: fabric.Spoken().Max, Grants: []system.Grant{{Namespace: "main"}},
		Portals: []system.Portal{{Name: "main", Namespace: "main", Path: "/"}},
	}
	if err := errors.Join(s.Spoke.Serve(t.Context(), site), other.Serve(t.Context(), site)); err != nil {
		t.Fatal(err)
	}
	a, b = mount(t, s.Spoke), mount(t, other)
	if err := os.WriteFile(filepath.Join(a, name), []byte(content), 0o666); err != nil {
		t.Fatal(err)
	}
	return a, b
}

// A counter in a file, counted up under flock by several processes at each of two sites: who has the
// lock reads what the last holder wrote.
func TestFUSELocksGuard(t *testing.T) {
	if _, err := exec.LookPath("flock"); err != nil {
		harness.Lacking(t, err)
	}
	a, b := twoSites(t, "n", "0\n")
	var all sync.WaitGroup
	for _, dir := range []string{a, b, a, b, a, b} {
		all.Go(func() {
			out, err := exec.CommandContext(t.Context(), "bash", "-euc", `cd "$1"; for i in $(seq 5); do ( flock 9; read n <n; echo $((n+1)) >n ) 9>lock; done`, "-", dir).CombinedOutput()
			if err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
	all.Wait()
	if got, err := os.ReadFile(filepath.Join(b, "n")); err != nil || strings.TrimSpace(string(got)) != "30" {
		t.Errorf("the counter is %q, %v, want 30", got, err)
	}
}

// locker holds and tries fcntl locks as it is told on its input, a line each, and answers a line.
const locker = `
import fcntl, os, signal, struct, sys, errno
f = [os.open(sys.argv[1], os.O_RDWR), os.open(sys.argv[1], os.O_RDWR)]
def alarm(*_): raise InterruptedError
signal.signal(signal.SIGALRM, alarm)
for line in sys.stdin:
    what, *n = line.split()
    n = list(map(int, n))
    try:
        if what == "try": fcntl.lockf(f[0], fcntl.LOCK_EX | fcntl.LOCK_NB, n[1], n[0])
        if what == "share": fcntl.lockf(f[0], fcntl.LOCK_SH | fcntl.LOCK_NB, n[1], n[0])
        if what == "wait": fcntl.lockf(f[0], fcntl.LOCK_EX, n[1], n[0])
        if what == "free": fcntl.lockf(f[0], fcntl.LOCK_UN, n[1], n[0])
        if what == "close": os.close(f.pop())
        if what == "giveup":
            signal.setitimer(signal.ITIMER_REAL, 0.05)
            fcntl.lockf(f[0], fcntl.LOCK_EX, n[1], n[0])
        if what == "test":
            l = fcntl.fcntl(f[0], fcntl.F_GETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, n[0], n[1], 0))
            print(*struct.unpack("hhqqi4x", l)[:4], flush=True)
            continue
        print("ok", flush=True)
    except InterruptedError: print("interrupted", flush=True)
    except OSError as e: print({errno.EAGAIN: "taken", errno.EDEADLK: "deadlock"}.get(e.errno, e), flush=True)
`

// process is a locker at work.
type process struct {
	t   *testing.T
	cmd *exec.Cmd
	in  *os.File
	out *bufio.Reader
}

func newLocker(t *testing.T, file string) *process {
	t.Helper()
	if _, err := exec.LookPath("python3"); err != nil {
		harness.Lacking(t, err)
	}
	in, toIn, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	fromOut, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	p := &process{t: t, cmd: exec.Command("python3", "-I", "-S", "-c", locker, file), in: toIn, out: bufio.NewReader(fromOut)}
	p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = in, out, os.Stderr
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	in.Close()
	out.Close()
	t.Cleanup(p.kill)
	return p
}

func (p *process) kill() {
	p.in.Close()
	p.cmd.Process.Kill()
	p.cmd.Wait()
}

func (p *process) say(line string) {
	if _, err := p.in.WriteString(line + "\n"); err != nil {
		p.t.Error(err)
	}
}

func (p *process) answer() string {
	line, err := p.out.ReadString('\n')
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(line)
}

func (p *process) want(line, answer string) {
	p.t.Helper()
	p.say(line)
	if got := p.answer(); got != answer {
		p.t.Errorf("%s: %s, want %s", line, got, answer)
	}
}

// fcntl locks of processes at two sites: ranges, waiting, signals, closing, death, deadlock.
func TestFUSELocks(t *testing.T) {
	a, b := twoSites(t, "f", "text")
	p, q, r := newLocker(t, filepath.Join(a, "f")), newLocker(t, filepath.Join(b, "f")), newLocker(t, filepath.Join(a, "f"))
	p.want("try 10 10", "ok")
	q.want("try 15 1", "taken")
	q.want("share 15 1", "taken")
	q.want("try 20 5", "ok")
	q.want("test 0 0", "1 0 10 10") // F_WRLCK, SEEK_SET, start, length
	r.want("try 19 1", "taken")
	r.want("giveup 19 1", "interrupted")
	q.say("wait 10 10")
	p.want("free 10 5", "ok")
	r.want("try 10 5", "ok")
	r.want("close", "ok") // of another descriptor frees them all
	p.want("free 15 5", "ok")
	if got := q.answer(); got != "ok" {
		t.Errorf("who has waited: %s", got)
	}
	r.want("try 19 1", "taken")
	r.say("wait 19 1")
	q.kill() // its locks go with it
	if got := r.answer(); got != "ok" {
		t.Errorf("after the holder's death: %s", got)
	}
	// p and r are at one site, and each waits for what the other has: the later one is told.
	p.want("try 0 1", "ok")
	type answer struct {
		from *process
		text string
	}
	answers := make(chan answer, 2)
	for _, x := range []struct {
		*process
		line string
	}{{p, "wait 19 1"}, {r, "wait 0 1"}} {
		x.say(x.line)
		go func() { answers <- answer{x.process, x.answer()} }()
	}
	first := <-answers
	if first.text != "deadlock" {
		t.Fatalf("two that wait for each other: %s", first.text)
	}
	first.from.want("free 0 0", "ok")
	if second := <-answers; second.text != "ok" {
		t.Errorf("the one that is left: %s", second.text)
	}
}
