package mounts

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"time"
)

// SystemProgram finds a basic program also without PATH, which umount(8) does not pass to a helper.
func SystemProgram(name string) string {
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	return "/bin/" + name
}

// ShuttingDown reports whether systemd is stopping the machine. It then unmounts everything, which is nobody's wish to
// use the mount points for something else.
func ShuttingDown() bool {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	ask := exec.CommandContext(ctx, SystemProgram("systemctl"), "is-system-running")
	state, _ := ask.Output() // it fails in every state but "running"
	return strings.TrimSpace(string(state)) == "stopping"
}
