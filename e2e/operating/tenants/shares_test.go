package tenants

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

const (
	mib        = 1 << 20
	fileSize   = 4 * mib
	linkRate   = 5_000_000 // bytes per second, of the limit in each direction
	cacheSize  = 128 * mib
	manyAtOnce = 16 // clients of the greedy tenant
	warmUp     = 4 * time.Second
	measured   = 16 * time.Second
)

// workload is one party's namespace at the spoke.
type workload struct {
	name  string
	key   key
	next  atomic.Int64 // the first file that no client has taken
	moved atomic.Int64 // bytes
}

func (l *workload) Write(p []byte) (int, error) { l.moved.Add(int64(len(p))); return len(p), nil }

// contest is a quiet and a greedy party at one spoke: two tenants of equal weight, or two namespaces without a tenant.
type contest struct {
	*world
	spoke         *harness.Node
	quiet, greedy *workload
}

func openContest(b *testing.B, tenants bool, quietFiles, greedyFiles int, spec harness.Spec) *contest {
	c := &contest{world: openWorld(b, harness.Spec{}), quiet: &workload{name: "quiet"}, greedy: &workload{name: "greedy"}}
	for l, files := range map[*workload]int{c.quiet: quietFiles, c.greedy: greedyFiles} {
		owner := c.operator
		if tenants {
			owner = c.addTenant(l.name, "")
		}
		owner.run("namespace create " + l.name)
		l.key = owner.rootKey()
		c.operator.run("spoke grant shared " + l.name)
		for i := range files {
			must(b, c.Hub.Admin.Write(b.Context(), l.name, fmt.Sprint("/", i), io.LimitReader(rand.Reader, fileSize)))
		}
	}
	var err error
	spec.S3 = true
	c.spoke, err = c.Join(b.Context(), "shared", spec)
	must(b, err)
	must(b, c.Hub.Admin.SetGrant(b.Context(), withdrawal("main"))) // it would have a share too
	harness.Eventually(b, "the spoke serves two portals", func() error {
		if s, err := c.spoke.Admin.Status(b.Context()); len(s.Portals) != 2 {
			return fmt.Errorf("%v, %v", s.Portals, err)
		}
		return nil
	})
	return c
}

func withdrawal(namespace string) (g admin.Grant) {
	g.Spoke, g.Grant.Namespace, g.Withdraw = "shared", namespace, true
	return g
}

func (c *contest) read(ctx context.Context, l *workload, file int64) error {
	object, err := l.key.at(c.spoke).GetObject(ctx, &s3.GetObjectInput{Bucket: &l.name, Key: new(fmt.Sprint(file))})
	if err != nil {
		return err
	}
	defer object.Body.Close()
	return errOf(io.Copy(l, object.Body))
}

func (c *contest) readNext(ctx context.Context, l *workload) error {
	return c.read(ctx, l, l.next.Add(1)-1)
}

// writeNext writes a file, which is at the hub when the call returns.
func (c *contest) writeNext(ctx context.Context, l *workload) error {
	content := make([]byte, 3*mib/2)
	rand.Read(content)
	_, err := l.key.at(c.spoke).PutObject(ctx, &s3.PutObjectInput{Bucket: &l.name, Key: new(fmt.Sprint("new-", l.next.Add(1))), Body: bytes.NewReader(content)})
	if err == nil {
		l.moved.Add(int64(len(content)))
	}
	return err
}

// race lets clients repeat a step, and returns the parts of the rate that the quiet and the greedy party got.
func (c *contest) race(quietClients, greedyClients int, step func(context.Context, *workload) error) (quiet, greedy float64) {
	ctx, stop := context.WithCancel(c.t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for _, l := range append(slices.Repeat([]*workload{c.quiet}, quietClients), slices.Repeat([]*workload{c.greedy}, greedyClients)...) {
		clients.Go(func() {
			for ctx.Err() == nil {
				if err := step(ctx, l); err != nil && ctx.Err() == nil {
					c.t.Errorf("%s: %v", l.name, err)
					return
				}
			}
		})
	}
	<-time.After(warmUp)
	began, q, g := time.Now(), c.quiet.moved.Load(), c.greedy.moved.Load()
	<-time.After(measured)
	all := linkRate * time.Since(began).Seconds()
	return float64(c.quiet.moved.Load()-q) / all, float64(c.greedy.moved.Load()-g) / all
}

// report reports a part in percent, and fails if it is below 90 and required.
func report(b *testing.B, part float64, unit string, required bool) {
	if b.ReportMetric(100*part, unit); required && part < 0.9 {
		b.Errorf("%.1f %s", 100*part, unit)
	}
}

// BenchmarkShares measures what a quiet tenant keeps of its half of a spoke beside a greedy one, and the same without
// tenants. Run it with -benchtime 1x.
func BenchmarkShares(b *testing.B) {
	limited := harness.Spec{Wan: "20ms,100mbit", Config: "[spoke.limits]\ndownload_rate = '40mbit'\nupload_rate = '40mbit'\n"}
	for _, tenants := range []bool{true, false} {
		b.Run(fmt.Sprintf("download/tenants=%v", tenants), func(b *testing.B) {
			c := openContest(b, tenants, 50, 60, limited)
			alone, _ := c.race(2, 0, c.readNext)
			quiet, greedy := c.race(2, manyAtOnce, c.readNext)
			report(b, alone, "%rate-alone", tenants)
			report(b, 2*quiet, "%share", tenants)
			report(b, quiet+greedy, "%rate-both", false)
		})
		b.Run(fmt.Sprintf("upload/tenants=%v", tenants), func(b *testing.B) {
			c := openContest(b, tenants, 0, 0, limited)
			quiet, greedy := c.race(2, manyAtOnce, c.writeNext)
			report(b, 2*quiet, "%share", tenants)
			report(b, quiet+greedy, "%rate-both", false)
		})
		b.Run(fmt.Sprintf("cache/tenants=%v", tenants), func(b *testing.B) {
			const files = cacheSize / fileSize
			c := openContest(b, tenants, files*3/4, files*3/2, harness.Spec{Config: "cache = '128MiB'\n"})
			for file := range int64(files * 3 / 4) {
				must(b, c.read(b.Context(), c.quiet, file))
			}
			report(b, c.cached(files*3/4)/(cacheSize*3/4), "%cached-alone", tenants)
			for file := 0; c.pin(c.greedy, file); file++ {
			}
			for i := range int64(3 * files * 3 / 2) {
				must(b, c.read(b.Context(), c.greedy, i%(files*3/2)))
			}
			report(b, c.cached(files*3/4)/(cacheSize/2), "%share", tenants)
		})
	}
}

// pin pins a file, and reports whether there was room for it.
func (c *contest) pin(l *workload, file int) bool {
	ctx := c.t.Context()
	job, err := c.spoke.Admin.Warm(ctx, admin.WarmRequest{Portal: l.name, Path: fmt.Sprint("/", file), Pin: true})
	must(c.t, err)
	harness.Eventually(c.t, "the pin ends", func() error {
		all, err := c.spoke.Admin.WarmJobs(ctx)
		if i := slices.IndexFunc(all, func(j admin.WarmJob) bool { return j.ID == job.ID && !j.Active() }); i >= 0 {
			job = all[i]
			return nil
		}
		return fmt.Errorf("%+v, %v", all, err)
	})
	return job.State == admin.WarmDone
}

// cached returns how many bytes of the quiet party's files are in the spoke's cache.
func (c *contest) cached(files int) (bytes float64) {
	for file := range files {
		x, err := c.spoke.Admin.Explain(c.t.Context(), c.quiet.name, fmt.Sprint("/", file))
		must(c.t, err)
		bytes += float64(x.Cached)
	}
	return bytes
}
