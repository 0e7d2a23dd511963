package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

// asProgram makes the test binary act as spokefs, which saves building it.
const asProgram = "SPOKEFS_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) == "" {
		os.Exit(harness.Main(m))
	}
	main()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shell runs spokefs as a user would, in a directory of its own that is also the home directory.
type shell struct {
	t   *testing.T
	dir string
	env []string // more variables
}

func newShell(t *testing.T) shell {
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	dir := testenv.SocketDir(t)
	return shell{t: t, dir: dir}
}

func (s shell) addr() string {
	addr, err := harness.FreeAddr()
	must(s.t, err)
	return addr
}

func (s shell) write(name, format string, args ...any) {
	must(s.t, os.WriteFile(filepath.Join(s.dir, name), fmt.Appendf(nil, format, args...), 0o600))
}

// command splits the line at spaces.
func (s shell) command(line string) *exec.Cmd {
	self, err := os.Executable()
	must(s.t, err)
	cmd := exec.Command(self, strings.Split(line, " ")...)
	cmd.Dir = s.dir
	cmd.Env = []string{asProgram + "=1", "HOME=" + s.dir, "PATH=" + os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true"}
	cmd.Env = append(cmd.Env, s.env...)
	return cmd
}

// try returns the standard output of a command. An error has its standard error.
func (s shell) try(line string) (string, error) {
	var stderr bytes.Buffer
	cmd := s.command(line)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = errors.New(strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), err
}

func (s shell) run(line string) string {
	s.t.Helper()
	out, err := s.try(line)
	if err != nil {
		s.t.Fatalf("spokefs %s: %v", line, err)
	}
	return out
}

// daemon is a spokefs process in the background.
type daemon struct {
	t     *testing.T
	cmd   *exec.Cmd
	log   string // file of its standard output and error
	ended chan struct{}
	err   error // read after ended
}

func (s shell) start(line string) *daemon {
	log, err := os.CreateTemp(s.dir, "log")
	must(s.t, err)
	defer log.Close()
	d := &daemon{t: s.t, cmd: s.command(line), log: log.Name(), ended: make(chan struct{})}
	d.cmd.Stdout, d.cmd.Stderr = log, log
	must(s.t, d.cmd.Start())
	go func() {
		d.err = d.cmd.Wait()
		close(d.ended)
	}()
	s.t.Cleanup(func() { d.stop(syscall.SIGTERM) })
	return d
}

// await waits until the daemon has printed a text, and returns all that it has printed.
func (d *daemon) await(text string) (printed string) {
	d.t.Helper()
	harness.Eventually(d.t, "spokefs prints "+text, func() error {
		ended := false
		select {
		case <-d.ended:
			ended = true
		default:
		}
		log, _ := os.ReadFile(d.log)
		if printed = string(log); strings.Contains(printed, text) {
			return nil
		}
		if ended {
			d.t.Fatalf("spokefs ended without printing %q:\n%s", text, printed)
		}
		return errors.New(printed)
	})
	return printed
}

func (d *daemon) stop(signal syscall.Signal) error {
	d.cmd.Process.Signal(signal)
	<-d.ended
	return d.err
}

// prints waits until a command prints a text, as its output or as its error.
func (s shell) prints(line, text string) {
	s.t.Helper()
	harness.Eventually(s.t, fmt.Sprintf("spokefs %s prints %q", line, text), func() error {
		out, err := s.try(line)
		if out += fmt.Sprint("\n", err); !strings.Contains(out, text) {
			return errors.New(out)
		}
		return nil
	})
}

// startHub starts a hub of one node in the directory "hub", with the namespace "data".
func (s shell) startHub() *daemon {
	s.write("hub.toml", "[hub]\ndata = '~/hub'\nlisten = '%s'\n", s.addr())
	hub := s.start("hub hub.toml")
	hub.await("ready\n")
	s.run("namespace create data --socket hub")
	s.run("snapshot schedule data --never --socket hub") // or a test's result would depend on the time of day
	return hub
}

// startSpoke joins and starts the spoke "west" in the directory "spoke". more is added to its config file.
func (s shell) startSpoke(more string) *daemon {
	s.run("spoke join " + s.run("spoke token west --namespace data --socket hub") + " --data spoke")
	s.write("spoke.toml", "[spoke]\ndata = 'spoke'\n%s", more)
	spoke := s.start("spoke run spoke.toml")
	spoke.await("ready\n")
	return spoke
}
