package machine

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/protocols/fuse"
)

// stat is a line of /proc for a thread: its state, flags, start and pending signals.
func stat(state string, flags, started, pending uint64) string {
	return fmt.Sprintf("7 (a) b (c) %s 1 7 7 0 -1 %d 0 0 0 0 0 0 0 0 20 0 9 0 %d 0 0 0 0 0 0 0 0 %d 0 0 0 0 0 0 17 0 0 0 0\n", state, flags, started, pending)
}

// Only a process that will never run again loses its data directory.
func TestKilled(t *testing.T) {
	const start = 4711
	alive, stuck := stat("S", 0, start, 0), stat("D", 0, start, 1<<8)
	cases := map[string]struct {
		leader  string
		threads []string
		want    bool
	}{
		"at work":             {alive, []string{alive, alive}, false},
		"waits for a disk":    {alive, []string{stat("D", 0, start, 0)}, false},
		"killed, stuck":       {stat("Z", 4, start, 0), []string{stat("Z", 4, start, 0), stuck}, true},
		"ends, stuck":         {stat("D", 4, start, 0), []string{stat("D", 4, start, 0)}, true},
		"one thread goes on":  {stuck, []string{stuck, alive}, false},
		"the number is used":  {stat("D", 0, start+1, 1<<8), []string{stuck}, false},
		"another signal":      {alive, []string{stat("D", 0, start, 1<<14)}, false},
		"stopped by somebody": {alive, []string{stat("T", 0, start, 0)}, false},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			proc := t.TempDir()
			write := func(dir, text string) {
				if err := os.MkdirAll(filepath.Join(proc, dir), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(filepath.Join(proc, dir, "stat"), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write("7", c.leader)
			for i, text := range c.threads {
				write(fmt.Sprint("7/task/", i), text)
			}
			if got := killed(proc, 7, start); got != c.want {
				t.Errorf("killed: %v", got)
			}
		})
	}
	if self, err := readThread("/proc/self/stat"); err != nil || self.dying || killed("/proc", os.Getpid(), self.started) {
		t.Errorf("this process is %+v, %v", self, err)
	}
}

// TestOwnerFormat holds docs/internals/formats/lock.md.
func TestOwnerFormat(t *testing.T) {
	p, err := json.Marshal(owner{PID: 12, Started: 34, Mounts: []fuse.Place{{Dir: "/mnt/data", Dev: "0:57"}}})
	const want = `{"pid":12,"started":34,"mounts":[{"dir":"/mnt/data","dev":"0:57"}]}`
	if err != nil || string(p) != want {
		t.Errorf("%s, %v", p, err)
	}
}

// A second process is refused a data directory that is in use, and changes nothing in it.
func TestTwoProcessesOnOneFolder(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	path := t.TempDir()
	if err := os.Chmod(path, 0o700); err != nil {
		t.Fatal(err)
	}
	dir, err := claim(path, log)
	if err != nil {
		t.Fatal(err)
	}
	before, err := os.ReadFile(filepath.Join(path, lockFile))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := claim(path, log); err == nil || !strings.Contains(err.Error(), path+" is in use by another spokefs process") {
		t.Errorf("the second one: %v", err)
	}
	if after, err := os.ReadFile(filepath.Join(path, lockFile)); err != nil || string(after) != string(before) {
		t.Errorf("the owner is now %s, %v", after, err)
	}
	if err := dir.Unlock(); err != nil {
		t.Fatal(err)
	}
	if dir, err = claim(path, log); err != nil {
		t.Fatalf("after the first one's end: %v", err)
	}
	dir.Unlock()
}
