package bench

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// Each sender's bytes are counted: all send a new file whole, and only spokefs recognises a copy.
func TestWANBytes(t *testing.T) {
	_, noRsync := exec.LookPath("rsync")
	_, noRclone := exec.LookPath("rclone")
	_, noMinIO := exec.LookPath(os.Getenv("SPOKEFS_MINIO"))
	if err := errors.Join(fuse.Available(), noRsync, noRclone, noMinIO); err != nil {
		harness.Lacking(t, err)
	}
	bin, err := harness.Binary()
	if err != nil {
		t.Fatal(err)
	}
	tree, content := t.TempDir(), make([]byte, 2e6)
	noise(content, 1)
	if err := os.WriteFile(filepath.Join(tree, "file"), content, 0o644); err != nil {
		t.Fatal(err)
	}
	r, err := Run(t.Context(), Config{Binary: bin, Steps: []string{"bytes"}, Scale: 0.002, Log: t.Output(), trees: []string{tree, tree}})
	if err != nil {
		t.Fatal(err)
	}
	// The columns are the files, spokefs, rsync and rclone.
	for i, wantWhole := range [][]bool{{true, true, true, true}, {true, false, false, false}, {true, false, true, true}} {
		row := r.tables[0].rows[i]
		for j, cell := range row.cells {
			mb, err := strconv.ParseFloat(cell, 64)
			if err != nil || (mb >= 2) != wantWhole[j] {
				t.Errorf("%s, %s: %s MB for a file of 2 MB; want it sent whole: %v", row.what, r.tables[0].heads[j+1], cell, wantWhole[j])
			}
		}
	}
}
