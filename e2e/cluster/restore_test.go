package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// TestHubRestored loses the disk of a hub, and makes it anew from its bucket while a spoke goes on with
// its mount, its cache and what it has not published.
func TestHubRestored(t *testing.T) {
	p := start(t, nil)
	verb := func(args ...string) {
		t.Helper()
		if out, err := p.world.Spokefs(args...); err != nil {
			t.Fatalf("%s: %v: %s", args, err, out)
		}
	}
	write := func(name, data string) {
		t.Helper()
		f, err := os.Create(filepath.Join(p.away, name))
		if err == nil {
			_, err = f.WriteString(data)
		}
		if err == nil {
			err = errors.Join(f.Sync(), f.Close())
		}
		if err != nil {
			t.Fatal(name, err)
		}
	}
	long := strings.Repeat("saved with the metadata\n", 10_000)
	write("saved", long)
	write("changed", "before")
	hub := p.world.Hub
	backup, err := hub.Admin.Backup(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	write("changed", "after")
	written := p.scribble("later", hub.Kill)

	list, err := os.ReadDir(hub.Data())
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range list {
		if e.Name() != "bucket" {
			if err := os.RemoveAll(filepath.Join(hub.Data(), e.Name())); err != nil {
				t.Fatal(err)
			}
		}
	}
	verb("hub", "restore", hub.Data()+".toml", "--backup", backup)
	if out, err := p.world.Spokefs("hub", "restore", hub.Data()+".toml"); err == nil {
		t.Errorf("restored over a hub: %s", out)
	}
	if err := hub.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{p.home, p.away} {
		for name, want := range map[string]string{"saved": long, "changed": "before"} {
			await(t, filepath.Join(dir, name), want)
		}
	}
	parked := filepath.Join(filepath.Dir(p.away), ".spokefs-parked")
	found := ""
	for end := time.Now().Add(time.Minute); found == "" && time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		list, _ := os.ReadDir(parked)
		for _, e := range list {
			if b, err := os.ReadFile(filepath.Join(parked, e.Name())); err == nil {
				found = string(b)
			}
		}
	}
	if written == "" || !strings.HasPrefix(found, written) { // one more line may have been on its way
		t.Errorf("%d bytes are parked of %d that were written and not published", len(found), len(written))
	}
	if err := os.Remove(filepath.Join(p.away, "saved")); !errors.Is(err, syscall.EIO) {
		t.Errorf("a removal by the job that has lost its changes: %v", err)
	}
	next := exec.CommandContext(t.Context(), "sh", "-c", "printf 'life goes on' >new && sync new")
	next.Dir, next.SysProcAttr = p.away, &syscall.SysProcAttr{Setpgid: true}
	if out, err := next.CombinedOutput(); err != nil {
		t.Fatalf("a new job: %v: %s", err, out)
	}
	await(t, filepath.Join(p.home, "new"), "life goes on")
	verb("hub", "confirm", "--socket", hub.Socket())
	verb("fsck", "--socket", hub.Socket())
}

// scribble writes to a new file all the time while strike does its work, and gives what was written: some of
// it is not published then.
func (p *pair) scribble(name string, strike func()) string {
	p.t.Helper()
	f, err := os.Create(filepath.Join(p.away, name))
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { f.Close() })
	stop := make(chan struct{})
	var mu sync.Mutex // guards all
	var all strings.Builder
	go func() {
		for i := 0; ; i++ {
			line := fmt.Sprintf("%d %s\n", i, strings.Repeat("x", 1000))
			if _, err := f.WriteString(line); err != nil {
				return // the file is gone with the hub's disk
			}
			mu.Lock()
			all.WriteString(line)
			mu.Unlock()
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
			}
		}
	}()
	time.Sleep(1500 * time.Millisecond) // some is published: what is there then is known here alone
	strike()
	close(stop)
	mu.Lock()
	defer mu.Unlock()
	return all.String()
}

// await reads a file until it is as wanted: a mount may have to find its hub again.
func await(t *testing.T, name, want string) {
	t.Helper()
	var b []byte
	var err error
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if b, err = os.ReadFile(name); err == nil && string(b) == want {
			return
		}
	}
	t.Errorf("%s has %d bytes, not %d: %v", name, len(b), len(want), err)
}
