package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

const web = "../../../cmd/spokefs/control/console/web"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// installer returns a function that runs tools.sh once.
func installer(args ...string) func() error {
	return sync.OnceValue(func() error {
		if out, err := exec.Command("./tools.sh", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("tools.sh: %w: %s", err, out)
		}
		return nil
	})
}

var installPackages, installAll = installer("npm"), installer()

func need(t *testing.T, what func() error) {
	t.Helper()
	if err := what(); err != nil {
		harness.Lacking(t, err)
	}
}

// inWeb returns a command that runs in the console's source directory.
func inWeb(t *testing.T, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Env = web, append(os.Environ(), "NODE_PATH=node_modules")
	return cmd
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// script compiles a TypeScript file of the tests, and returns the command that runs it.
func script(t *testing.T, file string, args ...string) *exec.Cmd {
	compiled := filepath.Join(t.TempDir(), "script.cjs")
	output(t, inWeb(t, "node_modules/.bin/esbuild", file, "--bundle", "--platform=node", "--packages=external", "--sourcemap=inline", "--outfile="+compiled))
	return inWeb(t, "node", append([]string{"--enable-source-maps", compiled}, args...)...)
}

// actions are what a flow may ask of the test, by name. They run on the test's goroutine.
type actions map[string]func(argument string) (answer string)

// does makes an action that has no answer.
func does(f func(argument string)) func(string) string {
	return func(argument string) string {
		f(argument)
		return ""
	}
}

func answers(text string) func(string) string { return func(string) string { return text } }

// browse runs a flow in a new browser, against the console at url.
func browse(t *testing.T, url, flow string, can actions) {
	t.Helper()
	need(t, installAll)
	chromium, err := exec.LookPath("chromium")
	must(t, err)
	cmd := script(t, "test/run.ts", chromium, url, flow)
	cmd.Env = append(cmd.Environ(), "LC_ALL=C.UTF-8") // in the C locale, Chromium drops the names of downloads that are not ASCII
	var log bytes.Buffer
	cmd.Stderr = &log
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that it closes the browser
	replies, err := cmd.StdinPipe()
	must(t, err)
	requests, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() }) // if an action ends the test
	for d := json.NewDecoder(requests); d.More(); {
		var r struct{ Action, Argument string }
		must(t, d.Decode(&r))
		if r.Action == "pictures" {
			must(t, json.NewEncoder(replies).Encode(*pictures))
			continue
		}
		if can[r.Action] == nil {
			t.Fatalf("flow %s asks for the unknown action %q", flow, r.Action)
		}
		must(t, json.NewEncoder(replies).Encode(can[r.Action](r.Argument)))
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("flow %s: %v\n%s", flow, err, &log)
	}
}
