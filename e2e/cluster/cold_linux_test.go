package cluster

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/e2e/harness"
)

// cpuOf returns the processor time that a process has used.
func cpuOf(b *testing.B, pid int) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		b.Fatal(err)
	}
	f := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	user, _ := strconv.Atoi(f[11])
	system, _ := strconv.Atoi(f[12])
	return time.Duration(user+system) * 10 * time.Millisecond
}

// BenchmarkHubReads measures the hub's processor time per GB that a new spoke reads, with the bucket in
// MinIO. The hub has just started; "bucket" has an empty disk cache, and "cached" a full one.
//
//	go test ./e2e/cluster -run '^$' -bench HubReads -benchtime 1x
func BenchmarkHubReads(b *testing.B) {
	for _, load := range []struct {
		name                 string
		files, size, readers int
	}{{"shuffled", 4000, 110_000, 16}, {"sequential", 1, 440_000_000, 1}} {
		b.Run(load.name, func(b *testing.B) {
			ctx := b.Context()
			check := func(b *testing.B, err error) {
				if err != nil {
					b.Fatal(err)
				}
			}
			w := harness.Open(b, harness.Spec{Store: harness.OpenMinIO(b)})
			content := func(i int) []byte {
				p := make([]byte, load.size)
				rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(p)
				return p
			}
			each := func(workers int, order []int, do func(i int) error) error {
				var g errgroup.Group
				g.SetLimit(workers)
				for _, i := range order {
					g.Go(func() error { return do(i) })
				}
				return g.Wait()
			}
			check(b, each(150, rand.Perm(load.files), func(i int) error {
				return w.Hub.Admin.Write(ctx, "main", name(i), bytes.NewReader(content(i)))
			}))
			spokes := 0
			for _, source := range []string{"bucket", "cached"} {
				b.Run(source, func(b *testing.B) {
					for b.Loop() {
						check(b, w.Hub.Stop())
						if source == "bucket" {
							check(b, os.RemoveAll(filepath.Join(w.Hub.Data(), "bucket-cache")))
						}
						check(b, w.Hub.Start(ctx))
						spokes++
						spoke, err := w.Join(ctx, fmt.Sprint("spoke", spokes), harness.Spec{})
						check(b, err)
						_, err = spoke.Admin.List(ctx, "main", "/")
						check(b, err)
						before := cpuOf(b, w.Hub.PID())
						check(b, each(load.readers, rand.Perm(load.files), func(i int) error {
							var got bytes.Buffer
							err := spoke.Admin.Read(ctx, "main", name(i), &got)
							if err == nil && !bytes.Equal(got.Bytes(), content(i)) {
								err = fmt.Errorf("%s has wrong bytes", name(i))
							}
							return err
						}))
						gb := float64(load.files*load.size) / 1e9
						b.ReportMetric((cpuOf(b, w.Hub.PID())-before).Seconds()/gb, "hub-cpu-s/GB")
						status, err := w.Hub.Admin.Status(ctx)
						check(b, err)
						b.ReportMetric(float64(status.Bucket.Gets)/gb, "GETs/GB")
						check(b, spoke.Stop())
					}
				})
			}
		})
	}
}
