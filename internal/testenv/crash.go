package testenv

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

const (
	crashingTest = "SPOKEFS_CRASHING_TEST"
	plantedPanic = "a planted bug"
)

// Panic is the bug that a test of Crashes plants.
func Panic() error { panic(plantedPanic) }

// Crashes runs f in another process, and checks that a call of Panic stops that process with the stack of the call.
func Crashes(t *testing.T, f func()) {
	t.Helper()
	if os.Getenv(crashingTest) == t.Name() {
		f()
		os.Exit(0)
	}
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", only, "-test.timeout", "1m")
	child.Env = append(os.Environ(), crashingTest+"="+t.Name(), "TMPDIR="+t.TempDir())
	output, err := child.CombinedOutput()
	said := strings.Contains(string(output), "panic: "+plantedPanic) && strings.Contains(string(output), "testenv.Panic")
	if child.ProcessState.ExitCode() != 2 || !said {
		t.Errorf("the panic did not stop the process with its stack: %v\n%s", err, output)
	}
}
