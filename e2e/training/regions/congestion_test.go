package regions

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

// BenchmarkCongestionControl writes a file in one region and reads it in another, over the kernel's TCP.
// It reports the shares of the link.
func BenchmarkCongestionControl(b *testing.B) {
	for _, loss := range []float64{0, 0.001} {
		for _, algorithm := range []string{"cubic", "bbr"} {
			b.Run(fmt.Sprintf("loss=%v/%s", loss, algorithm), func(b *testing.B) { transfer(b, algorithm, loss) })
		}
	}
}

const (
	transferMbit  = 256
	transferBytes = 256 << 20
)

// distantMounts returns the mounts of two spokes that are 80 ms from their hub.
func distantMounts(b *testing.B, algorithm string, loss float64) (mounts []string) {
	wan := harness.OpenWAN(b, "home", "west", "east")
	home := wan.Regions[0]
	setting := fmt.Sprintf("congestion_control = %q\n", algorithm)
	world := home.OpenHub(b, 1, harness.Spec{Config: "[hub.link]\n" + setting})
	for _, region := range wan.Regions[1:] {
		wan.Connect(home, region, 80*time.Millisecond, transferMbit)
		wan.SetLoss(home, region, loss)
		spoke, err := region.Join(b.Context(), world, harness.Spec{Config: "[spoke.link]\n" + setting})
		if err != nil {
			b.Fatal(err)
		}
		mount := filepath.Join(world.Dir, region.Name+"-mount")
		if err := spoke.Mount(b.Context(), mount); err != nil {
			b.Fatal(err)
		}
		mounts = append(mounts, mount)
	}
	return mounts
}

func transfer(b *testing.B, algorithm string, loss float64) {
	mounts := distantMounts(b, algorithm, loss)
	content := make([]byte, transferBytes)
	var writing, reading time.Duration
	for b.Loop() {
		rand.Read(content)
		name := rand.Text()
		began := time.Now()
		f, err := os.Create(filepath.Join(mounts[0], name))
		if err != nil {
			b.Fatal(err)
		}
		_, err = f.Write(content)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			b.Fatal(err)
		}
		writing += time.Since(began)

		began = time.Now()
		got, err := os.ReadFile(filepath.Join(mounts[1], name))
		reading += time.Since(began)
		if err != nil || !bytes.Equal(got, content) {
			b.Fatalf("read %d bytes that are not those written: %v", len(got), err)
		}
	}
	ideal := float64(b.N) * transferBytes * 8 / (transferMbit * 1e6)
	b.ReportMetric(ideal/writing.Seconds(), "written")
	b.ReportMetric(ideal/reading.Seconds(), "read")
}
