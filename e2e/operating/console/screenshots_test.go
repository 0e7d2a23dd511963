package console

import (
	"flag"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

var screenshots = flag.String("screenshots", "", "a directory for the pictures of the README")

// TestScreenshots photographs a fabric of three spokes while jobs read at two of them.
func TestScreenshots(t *testing.T) {
	if *screenshots == "" {
		t.Skip("run 'make console-screenshots'")
	}
	const files = 600
	f := newFabric(t)
	f.files(t, "/datasets/images", files, 160<<10)
	f.files(t, "/datasets/speech", files, 256<<10)
	oregon := f.addSpoke(t, "oregon", harness.Spec{Wan: "60ms,200mbit", Config: `cache = "64MiB"`})
	frankfurt := f.addSpoke(t, "frankfurt", harness.Spec{Wan: "90ms,200mbit"})
	f.addSpoke(t, "singapore", harness.Spec{Wan: "210ms,100mbit"})
	var jobs sync.WaitGroup
	defer jobs.Wait()
	train := func(spoke *harness.Node, dir string, epochs int, step time.Duration) {
		jobs.Go(func() {
			for number := range epochs {
				epoch(t, spoke, dir, files, number, func() { time.Sleep(step) })
			}
		})
	}
	browse(t, f.url, "screenshots", actions{
		"directory": answers(*screenshots),
		"train": does(func(string) {
			train(oregon, "/datasets/images", 6, 10*time.Millisecond)
			train(frankfurt, "/datasets/speech", 2, 60*time.Millisecond)
		}),
		"await epoch": does(func(number string) {
			harness.Eventually(t, "the epoch has begun", func() error {
				reports, err := oregon.Admin.Jobs(t.Context())
				if err == nil && (len(reports[0].Jobs) == 0 || fmt.Sprint(reports[0].Jobs[0].Epoch) < number) {
					err = fmt.Errorf("%+v", reports)
				}
				return err
			})
		}),
	})
}
