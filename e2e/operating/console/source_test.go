package console

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestTheEmbeddedBuildMatchesItsSource(t *testing.T) {
	need(t, installPackages)
	built := t.TempDir()
	output(t, inWeb(t, "node", "build.js", built))
	if out, err := exec.Command("diff", "-rq", built, filepath.Join(web, "../dist")).CombinedOutput(); err != nil {
		t.Errorf("cmd/spokefs/control/console/dist is out of date: run 'make console'\n%s", out)
	}
}

// Each machine installs from the registry that its npm is configured with.
func TestTheLockFileNamesNoRegistry(t *testing.T) {
	lock, err := os.ReadFile(filepath.Join(web, "package-lock.json"))
	must(t, err)
	if bytes.Contains(lock, []byte(`"resolved"`)) || !bytes.Contains(lock, []byte(`"integrity"`)) {
		t.Error("package-lock.json must have checksums and no download addresses")
	}
}

func TestFunctions(t *testing.T) {
	need(t, installPackages)
	output(t, script(t, "test/units.ts"))
}
