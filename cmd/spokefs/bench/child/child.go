// Package child runs the servers of benchmarks, the demo and tests as child processes.
package child

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// StopTime is how long Stop waits. It is more than a node takes to give up publishing.
	StopTime = 90 * time.Second
	// dumpTime is how long a program may take to write its stacks or to die, and maxDump how many bytes of stacks are reported.
	dumpTime = 10 * time.Second
	maxDump  = 256 << 10
	// tailLines is how much of a log Explain adds.
	tailLines = 15
)

// Spec describes a program to run.
type Spec struct {
	Name string   // for errors
	Args []string // the program and its arguments
	Env  []string // in addition to this process's
	Log  string   // the file to which its standard error is appended

	// Line, if set, is called with each line of its standard output, in order.
	Line func(string)
	// Within, if set, calls start in the namespaces in which the program is to run.
	Within func(start func() error) error
	// Unblock, if set, is called after SIGKILL to remove what keeps the program from ending, such as its own FUSE mount.
	Unblock func()
	// Group sends the signals of Stop and Kill to the program's children too.
	Group bool
}

// Process is one start of a program. It is safe for concurrent use.
type Process struct {
	spec  Spec
	cmd   *exec.Cmd
	ended chan struct{}
	err   error // set before ended is closed
}

// Start starts a program in its own process group. It thus misses Ctrl-C, and the caller can stop spokes before their hub.
func Start(spec Spec) (*Process, error) {
	log, err := os.OpenFile(spec.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(spec.Args[0], spec.Args[1:]...)
	cmd.Env = append(os.Environ(), spec.Env...)
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	start := func() error {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		DenyImmutable()
		return cmd.Start()
	}
	if spec.Within != nil {
		err = spec.Within(start)
	} else {
		err = start()
	}
	if err != nil {
		return nil, err
	}
	p := &Process{spec: spec, cmd: cmd, ended: make(chan struct{})}
	go func() {
		for lines := bufio.NewScanner(out); spec.Line != nil && lines.Scan(); {
			spec.Line(lines.Text())
		}
		io.Copy(io.Discard, out) // a full pipe would block the program
		p.err = cmd.Wait()
		close(p.ended)
	}()
	return p, nil
}

// DenyImmutable keeps the programs that the calling thread starts from making directories immutable, as a node does
// with its mount points. Their temporary folders can then be removed however they end. It reports whether that is a change.
func DenyImmutable() bool {
	allowed, _ := unix.PrctlRetInt(unix.PR_CAPBSET_READ, unix.CAP_LINUX_IMMUTABLE, 0, 0, 0)
	return allowed == 1 && unix.Prctl(unix.PR_CAPBSET_DROP, unix.CAP_LINUX_IMMUTABLE, 0, 0, 0) == nil // only root may, or needs to
}

// StartNode starts a spokefs node and waits until it is ready. It returns the addresses that the node has printed, by
// protocol. If ctx ends first, the node is stopped. spec.Line is not used.
func StartNode(ctx context.Context, spec Spec) (*Process, map[string]string, error) {
	printed := map[string]string{} // nil once it has been handed over
	ready := make(chan map[string]string, 1)
	spec.Line = func(line string) {
		switch f := strings.Fields(line); {
		case printed == nil:
		case line == "ready":
			ready <- printed
			printed = nil
		case len(f) >= 2:
			printed[f[0]] = f[1]
		}
	}
	p, err := Start(spec)
	if err != nil {
		return nil, nil, err
	}
	select {
	case endpoints := <-ready:
		return p, endpoints, nil
	case <-p.ended:
	case <-ctx.Done():
	}
	return nil, nil, p.Explain(errors.Join(fmt.Errorf("%s exited before it was ready", spec.Name), p.Stop(), ctx.Err()))
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Signal sends a signal to the program alone, and does not wait.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// Ended is closed when the program has exited and all its output has been read.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Running reports whether Ended is still open.
func (p *Process) Running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Wait returns the program's exit status once it has ended. It may be called more than once.
func (p *Process) Wait() error {
	<-p.ended
	return p.err
}

// Kill sends SIGKILL and waits for the end.
func (p *Process) Kill() {
	p.kill()
	<-p.ended
}

func (p *Process) kill() {
	p.send(syscall.SIGKILL)
	if p.spec.Unblock != nil {
		p.spec.Unblock()
	}
}

// Stop sends SIGTERM and returns the exit status. A program that takes too long is killed, and the error then has the
// stacks of its goroutines.
func (p *Process) Stop() error {
	p.send(syscall.SIGTERM)
	if !p.endsWithin(StopTime) {
		return fmt.Errorf("%s did not stop in %v and was killed; it was at\n%s", p.spec.Name, StopTime, p.Abort())
	}
	if p.err != nil {
		return fmt.Errorf("%s: %w", p.spec.Name, p.err)
	}
	return nil
}

// Abort kills a Go program that hangs, and returns the stacks of its goroutines.
func (p *Process) Abort() (stacks string) {
	p.Signal(syscall.SIGQUIT)
	p.endsWithin(dumpTime)
	p.kill()
	p.endsWithin(dumpTime)
	log, _ := os.ReadFile(p.spec.Log)
	_, stacks, _ = strings.Cut(string(log), "SIGQUIT: quit")
	return stacks[:min(len(stacks), maxDump)]
}

func (p *Process) send(s syscall.Signal) {
	if p.spec.Group && p.Running() { // afterwards its ID may be another's
		syscall.Kill(-p.PID(), s)
		return
	}
	p.Signal(s)
}

func (p *Process) endsWithin(d time.Duration) bool {
	select {
	case <-p.ended:
		return true
	case <-time.After(d):
		return false
	}
}

// Explain adds the end of the program's log to an error that is not nil.
func (p *Process) Explain(err error) error {
	if err == nil {
		return nil
	}
	log, _ := os.ReadFile(p.spec.Log)
	if len(log) == 0 {
		return err
	}
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	prefix := "\n" + p.spec.Name + ": "
	return fmt.Errorf("%w%s%s", err, prefix, strings.Join(lines[max(0, len(lines)-tailLines):], prefix))
}
