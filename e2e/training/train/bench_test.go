package train

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/trainbench"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

func needFUSE(t testing.TB) {
	t.Helper()
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
}

// benchTrain runs `spokefs bench train` and checks that it leaves nothing behind.
func benchTrain(t *testing.T, args ...string) trainbench.Report {
	t.Helper()
	bin, err := harness.Binary()
	if err != nil {
		t.Fatal(err)
	}
	tmp, err := os.MkdirTemp("", "bt") // short, because sockets are created below it
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(bin, append([]string{"bench", "train", "--json", "--rtt=2ms"}, args...)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "TMPDIR="+tmp), t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(tmp); err != nil {
		t.Error(err)
	}
	var report trainbench.Report
	if err := json.Unmarshal(out, &report); err != nil {
		t.Fatal(err)
	}
	return report
}

func TestBenchTrain(t *testing.T) {
	needFUSE(t)
	for _, c := range []struct {
		name string
		rows int
		args []string
	}{
		{"fuse", 3, []string{"--files=48", "--ranks=2", "--off-limit=0"}},
		{"nfs", 1, []string{"--protocol=nfs", "--rows=on", "--workload=shards", "--files=4", "--size=20kB"}},
		{"s3", 1, []string{"--protocol=s3", "--rows=on", "--files=48", "--order=random"}},
		{"s3 ranges", 1, []string{"--protocol=s3", "--rows=on", "--workload=unet3d", "--files=8", "--size=1MB", "--batch=1"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			report := benchTrain(t, append(c.args, "--step=1ms")...)
			if len(report.Rows) != c.rows {
				t.Fatalf("got %d rows, want %d", len(report.Rows), c.rows)
			}
			for _, row := range report.Rows {
				for _, e := range row.Epochs {
					if e.AU <= 0 || e.AU > 1 || e.Bytes < report.Bytes {
						t.Errorf("%s: %+v of %d bytes", row.Name, e, report.Bytes)
					}
				}
			}
			// The cache holds the whole set, so the second epoch is all hits.
			if second := report.Rows[c.rows-1].Epochs[1]; *second.HitRatio != 1 || *second.WANBytes > report.Bytes/2 {
				t.Errorf("second epoch: hit ratio %v, %d WAN bytes", *second.HitRatio, *second.WANBytes)
			}
		})
	}
}

func TestBenchTrainPlaysATrace(t *testing.T) {
	needFUSE(t)
	trace := filepath.Join(t.TempDir(), "trace.csv")
	rows := "# lead=0.01\n0,0,a/1,0,100000,300000\n0.01,0,a/1,200000,100000,300000\n0.02,1000,2,0,50000,50000\n"
	if err := os.WriteFile(trace, []byte(rows), 0o644); err != nil {
		t.Fatal(err)
	}
	report := benchTrain(t, "--trace", trace, "--rows=off", "--off-limit=0")
	if e := report.Rows[0].Epochs[0]; e.Bytes != 250000 || e.Steps != 3 || *e.WANBytes < e.Bytes {
		t.Errorf("got %+v, %d WAN bytes", e, *e.WANBytes)
	}
}
