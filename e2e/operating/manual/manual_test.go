package manual

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// hang is how long a command may run, or a server may take to stop, before it is killed.
const hang = 2 * time.Minute

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

func TestGettingStarted(t *testing.T) {
	testenv.Long(t)
	page, err := os.ReadFile("../../../docs/getting-started.md")
	if err != nil {
		t.Fatal(err)
	}
	steps := parse(t, withFreePorts(t, string(page)))
	sh := newShell(t)
	servers, outputs := 0, 0
	for _, s := range steps {
		switch {
		case s.skip:
		case s.ready != "":
			sh.serve(t, s)
			servers++
		default:
			out, err := sh.run(t.Context(), s.script)
			if err != nil {
				t.Fatalf("%s%v", s.script, err)
			}
			if s.output != "" {
				if out != s.output {
					t.Fatalf("%sprinted %q, but the page shows %q", s.script, out, s.output)
				}
				outputs++
			}
		}
	}
	if servers == 0 || outputs == 0 {
		t.Fatalf("started %d servers and checked %d outputs: has the page's markup changed?", servers, outputs)
	}
}

// step is one "sh" block of the page.
type step struct {
	script string
	output string // what it must print; empty if the page does not show it
	ready  string // for a server, the command that succeeds once it serves
	skip   bool
}

var (
	block   = regexp.MustCompile("(?ms)^(?:<!-- test: ([^\n]*) -->\n)?```(\\w*)\n(.*?)^```$")
	address = regexp.MustCompile(`127\.0\.0\.1:\d+`)
)

func parse(t *testing.T, page string) (steps []step) {
	for _, m := range block.FindAllStringSubmatch(page, -1) {
		directive, language, body := m[1], m[2], m[3]
		ready, server := strings.CutPrefix(directive, "server; ready: ")
		switch {
		case language == "text" && len(steps) > 0:
			steps[len(steps)-1].output = body
		case language == "sh" && server:
			steps = append(steps, step{script: body, ready: ready})
		case language == "sh" && (directive == "" || directive == "skip"):
			steps = append(steps, step{script: body, skip: directive == "skip"})
		default:
			t.Fatalf("unknown kind of block:\n%s", m[0])
		}
	}
	return steps
}

// withFreePorts replaces each address of the page by a free one, including the defaults of `spokefs up`.
func withFreePorts(t *testing.T, page string) string {
	const up = "\nspokefs up\n"
	if !strings.Contains(page, up) {
		t.Fatalf("the page has no line %q", up)
	}
	page = strings.Replace(page, up, "\nspokefs up --hub 127.0.0.1:17070 --nfs 127.0.0.1:12049 --s3 127.0.0.1:19000\n", 1)
	free := map[string]string{}
	return address.ReplaceAllStringFunc(page, func(addr string) string {
		if free[addr] == "" {
			var err error
			if free[addr], err = harness.FreeAddr(); err != nil {
				t.Fatal(err)
			}
		}
		return free[addr]
	})
}

// shell runs scripts as a new user would: in an empty home directory, with only the page's own settings.
type shell struct {
	home string
	env  []string
}

func newShell(t *testing.T) *shell {
	minio := os.Getenv("SPOKEFS_MINIO")
	if minio == "" {
		harness.Lacking(t, errors.New("SPOKEFS_MINIO does not name minio; e2e/tools.sh builds it"))
	}
	_, noAWS := exec.LookPath("aws")
	_, noCurl := exec.LookPath("curl")
	if err := errors.Join(noAWS, noCurl, fuse.Available()); err != nil {
		harness.Lacking(t, err)
	}
	spokefs, err := harness.Binary()
	if err != nil {
		t.Fatal(err)
	}
	home, err := os.MkdirTemp("", "manual-") // t.TempDir may be too long for the admin sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(home); err != nil {
			t.Error(err)
		}
	})
	return &shell{home: home, env: []string{
		"HOME=" + home,
		"PATH=" + filepath.Dir(spokefs) + ":" + filepath.Dir(minio) + ":" + os.Getenv("PATH"),
		// Nothing may leave the loopback.
		"AWS_EC2_METADATA_DISABLED=true", "MINIO_UPDATE=off", "MINIO_BROWSER=off",
	}}
}

func (sh *shell) command(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = sh.home, sh.env, hang
	return cmd
}

// run runs a script and returns its standard output. Its exported variables carry over to the next one.
func (sh *shell) run(ctx context.Context, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, hang)
	defer cancel()
	cmd := sh.command(ctx, "if [ -f ~/.exports ]; then . ~/.exports; fi\n"+script+"\nexport -p > ~/.exports")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%w\n%s%s", err, out, &stderr)
	}
	return string(out), nil
}

// serve starts a server as if in a terminal of its own, and waits until it is ready. At the end of the test it gets a
// Ctrl-C, and must exit cleanly.
func (sh *shell) serve(t *testing.T, s step) {
	s.script = strings.ReplaceAll(s.script, "\\\n", "") // join continued lines
	last := strings.LastIndex(strings.TrimSpace(s.script), "\n") + 1
	ctx, interrupt := context.WithCancel(context.Background())
	cmd := sh.command(ctx, s.script[:last]+"exec "+s.script[last:])
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) }
	var log strings.Builder
	cmd.Stdout, cmd.Stderr = &log, &log
	t.Cleanup(interrupt)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		cmd.Wait() // after an interrupt its error is the context's, so ProcessState is checked instead
		close(ended)
	}()
	t.Cleanup(func() {
		interrupt()
		<-ended
		if !cmd.ProcessState.Success() || t.Failed() {
			t.Errorf("%s%v\n%s", s.script, cmd.ProcessState, &log)
		}
	})
	harness.Eventually(t, s.ready, func() error {
		select {
		case <-ended:
			t.Fatalf("%sended before it was ready", s.script)
		default:
		}
		_, err := sh.run(t.Context(), s.ready)
		return err
	})
}
