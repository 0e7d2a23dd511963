package regions

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/story"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

// torchEnv keeps both ranks on the loopback and on one core each, and the work tree clean.
var torchEnv = []string{"GLOO_SOCKET_IFNAME=lo", "OMP_NUM_THREADS=1", "PYTHONDONTWRITEBYTECODE=1", "TMPDIR=/dev/shm"}

// likeAContainer runs a command with a /proc and a /dev/shm of its own. OpenMP keeps files there under its PID, and
// crashes on those of a job that was killed.
var likeAContainer = []string{"unshare", "--mount", "--mount-proc", "sh", "-c", `mount -t tmpfs tmpfs /dev/shm && exec "$@"`, "sh"}

// tools returns the Python that has PyTorch, and the example's directory.
func tools(t *testing.T) (python, example string) {
	harness.OnlyByTarget(t, "e2e-regions", "it needs a newer PyTorch than Debian has, and a quiet machine")
	if python = os.Getenv("SPOKEFS_TORCH_PYTHON"); python == "" {
		harness.Lacking(t, errors.New("SPOKEFS_TORCH_PYTHON is not set; 'make e2e-regions' installs PyTorch"))
	}
	example, err := filepath.Abs("../../../deploy/examples/fsdp")
	if err != nil {
		t.Fatal(err)
	}
	return python, example
}

func TestRegions(t *testing.T) { fmt.Printf("\n%s\n", story.Run(t, plan(t))) }

func TestLossOfTheHub(t *testing.T) { story.LoseHub(t, plan(t)) }

func plan(t *testing.T) story.Plan {
	python, example := tools(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	scale, err := strconv.ParseFloat(cmp.Or(os.Getenv("SPOKEFS_SCALE"), "1"), 64)
	if err != nil || !(scale >= 0.05 && scale <= 100) {
		t.Fatalf("SCALE must be a number from 0.05 to 100, got %q", os.Getenv("SPOKEFS_SCALE"))
	}
	// Each of the two ranks reads one shard per step, so the ten checkpoints of the story are one epoch.
	every := int(60 * scale)
	return story.Plan{
		Command: append(likeAContainer, python, "-m", "torch.distributed.run", "--nproc-per-node=2", "--master-addr=127.0.0.1", filepath.Join(example, "train.py")),
		Env:     torchEnv,

		Imported: 16 * every, Written: 4 * every, ShardBytes: 256 << 10,
		FirstSteps: 7 * every, LastSteps: 2 * every, CheckpointEvery: every,
		CutFor: 5 * time.Second,
	}
}
