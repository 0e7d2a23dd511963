package train

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

// TestRunDoesNoHarm compares results, memory, page faults and leftover processes with and without 'spokefs run'.
// The loaders that need more than PyTorch take part if -loaders is set.
func TestRunDoesNoHarm(t *testing.T) {
	python, jobs := *fullPython, slices.Concat(shortJobs, furtherJobs)
	if python == "" {
		python, jobs = torchPython(t), shortJobs
	}
	var names []string
	for _, job := range jobs {
		name := strings.TrimSuffix(job.name, "-retried")
		kind, order, _ := strings.Cut(name, "-")
		loadsModel := order == "mmap" || order == "read" || order == "pretrained"
		if kind != objects && !loadsModel && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	bin, err := harness.Binary()
	must(t, err)
	cmd := exec.CommandContext(t.Context(), python, "-B", "-m", "unittest", "tests/test_harmless.py")
	cmd.Dir, cmd.Stdout, cmd.Stderr = "../../../deploy/python", t.Output(), t.Output()
	cmd.Env = append(os.Environ(), "PYTHONPATH=.:benchmarks", "XDG_CACHE_HOME="+t.TempDir(), "OMP_NUM_THREADS=1", "HF_HUB_OFFLINE=1",
		"SPOKEFS_TEST_MOUNT="+newSite(t).dir, "SPOKEFS_TEST_PROGRAM="+bin, "SPOKEFS_TEST_JOBS="+strings.Join(names, " "))
	must(t, cmd.Run())
}

func TestRunInARestrictedPod(t *testing.T) {
	harness.Root(t)
	s := newSite(t)
	s.put("d/a", "1")
	s.put("d/b", "22")
	bin, err := harness.Binary()
	s.must(err)
	scratch := filepath.Join(s.world.Dir, "scratch")
	s.must(os.Mkdir(scratch, 0o755))
	s.must(os.Chmod(s.world.Dir, 0o711))
	out, err := exec.CommandContext(t.Context(), "testdata/pod.sh",
		torchPython(t), bin, "../../../deploy/python", scratch, filepath.Join(s.dir, "d")).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	s.wantText(string(out), "program planned 2", "module planned 2", "status 71", "spokefs: run missing:", "status 1\n")
}
