package progress

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

func TestABarAppearsOnlyOnATerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	term := harness.NewTerminal(t)
	file, err := os.Create(t.TempDir() + "/log")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	hidden := Start(file, "hidden")
	Start(term.File, "short").Stop()
	bar := Start(term.File, "long")

	bar.Set(0, 0, "total unknown")
	if shown := term.Await(t, "total unknown"); strings.Contains(shown, "--]") {
		t.Errorf("a bar without a total: %q", shown)
	}
	bar.Set(1, 2, "half")
	term.Await(t, "=>--------------] ")
	fmt.Fprintln(bar, "a remark")
	fmt.Fprintln(hidden, "a remark")
	bar.Stop()
	bar.Stop()
	hidden.Stop()

	if shown := term.Await(t, "a remark"); strings.Contains(shown, "short") {
		t.Errorf("a stopped bar appeared: %q", shown)
	}
	if log, err := os.ReadFile(file.Name()); string(log) != "a remark\n" {
		t.Errorf("the file has %q, %v", log, err)
	}
}
