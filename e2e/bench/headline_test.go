package bench

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/protocols/fuse"
)

func TestHeadlineDrawsEachEpochOfEachSystem(t *testing.T) {
	_, noMinIO := exec.LookPath(os.Getenv("SPOKEFS_MINIO"))
	noTorch := exec.Command(debianPython, "-c", "import importlib.util as u; assert u.find_spec('torch')").Run()
	if err := errors.Join(fuse.Available(), noMinIO, noTorch); err != nil {
		harness.Lacking(t, errors.Join(errors.New("it needs FUSE, MinIO and PyTorch"), err))
	}
	bin, err := harness.Binary()
	if err != nil {
		t.Fatal(err)
	}
	chart := filepath.Join(t.TempDir(), "train.svg")
	_, err = Run(t.Context(), Config{
		Binary: bin, Steps: []string{"headline"}, Scale: 0.002, Loader: loaderCommand(debianPython, "../.."), Chart: chart, Log: t.Output(),
	})
	if err != nil {
		t.Fatal(err)
	}
	svg, err := os.ReadFile(chart)
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]int{">local disk<": 1, ">spokefs<": 1, ">epoch 2<": 2, "(163 MB/s)": 1} {
		if got := strings.Count(string(svg), text); got != want {
			t.Errorf("the chart has %q %d times, want %d", text, got, want)
		}
	}
}
