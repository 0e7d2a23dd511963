package main

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

func TestSlowCommandsShowProgressOnATerminal(t *testing.T) {
	sh := newShell(t)
	hub := sh.startHub()
	sh.write("file", "%4096s", "")
	must(t, hub.cmd.Process.Signal(syscall.SIGSTOP)) // every command is slow now
	defer hub.cmd.Process.Signal(syscall.SIGCONT)

	var running []*exec.Cmd
	terminals := map[string]*harness.Terminal{}
	for line, label := range map[string]string{"cp file data:/file": "copying", "fsck": "checking", "gc data": "collecting garbage", "scrub data": "scrub"} {
		cmd := sh.command(line + " --socket hub")
		terminals[label] = harness.NewTerminal(t)
		cmd.Stderr = terminals[label].File
		must(t, cmd.Start())
		running = append(running, cmd)
	}
	for label, term := range terminals {
		term.Await(t, label)
	}
	must(t, hub.cmd.Process.Signal(syscall.SIGCONT))
	for _, cmd := range running {
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v", cmd.Args[1:], err)
		}
	}
}
