package hubnode

import (
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/disk"
)

// The files of docs/internals/formats/positions.md.
func TestPositionFilesGolden(t *testing.T) {
	dir := disk.NewMem()
	for _, name := range []string{"runs", "seen", "generation"} {
		p, err := os.ReadFile("testdata/" + name + "-v1.golden")
		must(t, err)
		must(t, disk.WriteFile(dir, name, p))
	}
	if starts, err := serving.RecordStart(dir, serving.Start{ID: 11, First: 60}); err != nil || len(starts) != 3 || !slices.Equal(starts[:2], []serving.Start{{ID: 7, First: 1}, {ID: 9, First: 40}}) {
		t.Errorf("starts: %v, %v", starts, err)
	}
	if n, err := datadir.ReadNumber(dir, datadir.GenerationFile); err != nil || n != 2 {
		t.Errorf("generation: %v, %v", n, err)
	}
	p, err := disk.ReadFile(dir, "seen")
	must(t, err)
	var seen map[string]wire.Position
	if err := json.Unmarshal(p, &seen); err != nil || seen["main"] != (wire.Position{History: 3, Run: 9, Index: 52}) {
		t.Errorf("seen: %v, %v", seen, err)
	}
}
