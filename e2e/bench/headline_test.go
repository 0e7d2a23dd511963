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

// drawn runs a step with a PyTorch job at a tiny scale, and checks how often its chart has each text.
func drawn(t *testing.T, cfg Config, texts map[string]int) *Report {
	_, noMinIO := exec.LookPath(os.Getenv("SPOKEFS_MINIO"))
	noTorch := exec.Command(debianPython, "-c", "import importlib.util as u; assert u.find_spec('torch')").Run()
	if err := errors.Join(fuse.Available(), noMinIO, noTorch); err != nil {
		harness.Lacking(t, errors.Join(errors.New("it needs FUSE, MinIO and PyTorch"), err))
	}
	bin, err := harness.Binary()
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Loader, err = loaderCommand(debianPython, "../.."); err != nil {
		t.Fatal(err)
	}
	cfg.Binary, cfg.Log = bin, t.Output()
	cfg.Chart = filepath.Join(t.TempDir(), "chart.svg")
	r, err := Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	svg, err := os.ReadFile(cfg.Chart)
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range texts {
		if got := strings.Count(string(svg), text); got != want {
			t.Errorf("the chart has %q %d times, want %d", text, got, want)
		}
	}
	return r
}

func TestHeadlineDrawsEachEpochOfEachSystem(t *testing.T) {
	drawn(t, Config{Steps: []string{"headline"}, Scale: 0.002},
		map[string]int{">local disk<": 1, ">spokefs<": 1, ">epoch 2<": 2, "(163 MB/s)": 1})
}

func TestCopyingComparesEachMethod(t *testing.T) {
	if _, err := exec.LookPath("rclone"); err != nil {
		harness.Lacking(t, err)
	}
	page := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(page, []byte(beginMark+endMark), 0o644); err != nil {
		t.Fatal(err)
	}
	r := drawn(t, Config{Steps: []string{"copying"}, Scale: 0.04, Paths: []string{"fuse"}, links: []int{copyingMbit}, page: page},
		map[string]int{">" + wholeCopy + "<": 1, ">" + exactCopy + "<": 1, ">spokefs, FUSE<": 2, ">at the hub<": 1})
	// The runs read 45 % of the files. Unlike the times, the bytes do not depend on the machine's load.
	if share := r.figures[0].conditions[2].value; share < 0.45 || share > 0.5 {
		t.Errorf("the runs moved %.2f of the whole copy's bytes, want 0.45 to 0.5", share)
	}
	text, err := os.ReadFile(page)
	for _, row := range []string{"| 100 Mbit/s: spokefs, FUSE | ", "| spokefs, FUSE | ", "from the launch", "| a copy beside the job"} {
		if err != nil || !strings.Contains(string(text), row) {
			t.Errorf("the page lacks %q: %v\n%s", row, err, text)
		}
	}
}
