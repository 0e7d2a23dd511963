package smb

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/internal/testenv"
)

// A spoke is killed while it waits for pages that are being read from a share. Its successor cannot see that mount.
func TestRestartAfterAKillDuringAnOutage(t *testing.T) {
	s := openSite(t, nil, "smbclient")
	content := make([]byte, 32<<20)
	rand.NewChaCha8([32]byte{}).Read(content)
	s.write("far", string(content), 0o644)
	s.await(s.alice, "main", "ls far", "")

	// smbclient cannot pause between an open and its reads, so dd reads Samba's mount.
	paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/root/run/spokefs-smb/shares/*/far", s.spoke.PID()))
	if len(paths) != 1 {
		t.Fatalf("the file is at %v, want one share", paths)
	}
	f, err := os.Open(paths[0])
	must(t, err)
	must(t, s.world.Hub.Signal(syscall.SIGSTOP))
	reader := exec.Command("dd", "of=/dev/null", "bs=1M", "skip=24")
	reader.Stdin = f
	must(t, reader.Start())
	f.Close()
	testenv.AwaitStuck(t, s.spoke.PID()) // near the end of its lease, it makes the kernel drop pages
	must(t, s.spoke.Signal(syscall.SIGKILL))
	must(t, s.world.Hub.Signal(syscall.SIGCONT))

	must(t, s.spoke.Start(t.Context()))
	if reader.Wait() == nil {
		t.Error("the reader was not held up")
	}
	s.await(s.alice, "main", "get far", "")
}
