package conform

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

// What an ordinary user may do is decided by the mode bits, also where the kernel does not ask the file system.
func TestFUSEModeBits(t *testing.T) {
	if os.Geteuid() != 0 {
		harness.Lacking(t, errors.New("acting as another user needs root"))
	}
	dir := mount(t, local(t).Spoke)
	reachable(dir)
	run(t, dir, false, `
		chmod 755 .; cp /bin/true x711; chmod 711 x711; cp /bin/true x744; chmod 744 x744
		mkfifo -m 600 fifo; python3 -c 'import socket; socket.socket(socket.AF_UNIX).bind("sock")'; chmod 600 sock
		echo keep > ro; chown 1000:1000 ro; chmod 444 ro
		mkdir -m 770 team; echo x > team/f; chgrp 5070 team; chgrp 5080 team/f; chmod 640 team/f`)
	var groups []uint32
	for g := range uint32(100) {
		groups = append(groups, 5000+g)
	}
	for script, allowed := range map[string]bool{
		`./x711`: true, `./x744`: false, `exec 3<>fifo`: false,
		`python3 -c 'import socket; socket.socket(socket.AF_UNIX).connect("sock")'`: false,
		`python3 -c 'import os; os.truncate("ro", 0)'`:                              false,
		`cat team/f; ls team; touch team/g; chgrp 5090 team/g; mv team/g team/h`:    true,
	} {
		// The child changes directory itself: before its exec, this process could not answer it.
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", `cd "$0"; `+script, dir)
		cmd.Env = []string{"PATH=/usr/bin:/bin", "LC_ALL=C"}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1000, Gid: 1000, Groups: groups}}
		out, err := cmd.CombinedOutput()
		if (err == nil) != allowed || !allowed && !strings.Contains(string(out), "Permission denied") {
			t.Errorf("%s: %v: %s", script, err, out)
		}
	}
}
