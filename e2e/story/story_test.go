package story

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

func TestMain(m *testing.M) {
	if os.Getenv(standInVariable) == "" {
		os.Exit(harness.Main(testenv.LongPackage(m)))
	}
	if err := runStandIn(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func shortPlan(t *testing.T) Plan {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts processes")
	}
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return Plan{
		Command: []string{self}, Env: []string{standInVariable + "=1"},
		Imported: 12, Written: 4, ShardBytes: 64 << 10,
		FirstSteps: 8, LastSteps: 8, CheckpointEvery: 4,
		Lease: 5 * time.Second, CutFor: time.Second,
	}
}

func TestShortLossOfTheHub(t *testing.T) { LoseHub(t, shortPlan(t)) }

func TestShortStory(t *testing.T) {
	plan := shortPlan(t)
	report := Run(t, plan)
	t.Logf("\n%s", report)

	// Lower bounds, which no load can break, show that the data has crossed the links and that those delay it.
	first, last := report.Rows[0].Spokefs, report.Rows[2].Spokefs
	if read := int64(plan.FirstSteps * plan.ShardBytes); first.WANBytes < read {
		t.Errorf("the job read %d bytes, but the WAN carried %d", read, first.WANBytes)
	}
	if first.FirstBatch < homeToWest || last.FirstBatch < homeToEast {
		t.Errorf("the first batches took %v and %v, which is less than a round trip", first.FirstBatch, last.FirstBatch)
	}
}
