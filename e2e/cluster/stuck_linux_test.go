package cluster

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/internal/testenv"
)

// A spoke is killed while it waits for a request to its own mount, which only it can answer: the
// kernel does not end it, and it keeps its data folder. The next start ends the mount, so the old
// process exits and the new one gets the data directory and the mount point.
func TestRestartAfterAKillThatDidNotEnd(t *testing.T) {
	p := start(t, nil)
	mnt := filepath.Dir(p.away)
	if err := p.spoke.Mount(t.Context(), mnt); err != nil { // a second one on top, which a start must clear as well
		t.Fatal(err)
	}
	before := mountsAt(t, mnt)
	want := bytes.Repeat([]byte("0123456789abcdef"), 4<<20/16)
	for i := range want { // nothing that is the same as elsewhere: it must be fetched
		want[i] ^= byte(i >> 16)
	}
	if err := os.WriteFile(filepath.Join(p.home, "far"), want, 0o644); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(filepath.Join(p.away, "far"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	// A reader waits for the hub, holding pages. When the lease nears its end, the spoke makes the
	// kernel forget pages, and waits for these.
	if err := p.world.Hub.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	reader := exec.Command("dd", "of=/dev/null", "bs=1M", "skip=3") // not this process: it could not end either
	reader.Stdin = f
	if err := reader.Start(); err != nil {
		t.Fatal(err)
	}
	f.Close() // else the next child of this process closes it at its exec, and waits for the dead mount
	testenv.AwaitStuck(t, p.spoke.PID())
	if err := p.spoke.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := p.world.Hub.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}

	if err := p.spoke.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if reader.Wait() == nil {
		t.Error("the reader was not held up")
	}
	if got, err := os.ReadFile(filepath.Join(p.away, "far")); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d bytes of %d, %v", len(got), len(want), err)
	}
	if n := mountsAt(t, mnt); n != before {
		t.Errorf("%d mounts on %s, there were %d", n, mnt, before)
	}
}

// mountsAt counts the mounts on a directory.
func mountsAt(t *testing.T, dir string) int {
	p, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Count(p, []byte(" "+dir+" "))
}
