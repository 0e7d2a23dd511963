package chunk

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestAVX512IsHiddenBeforeTheHashLibraryLooksForIt(t *testing.T) {
	self := exec.Command(os.Args[0], "-test.run=^$")
	self.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := self.CombinedOutput()
	before, _, found := strings.Cut(string(trace), "/internal/skylake @")
	if err != nil || !found || strings.Contains(before, "blake3/guts @") {
		t.Errorf("%v:\n%s", err, trace)
	}
}
