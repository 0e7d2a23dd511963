package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// The link of long-link, which the spoke's own shaper makes: the router of the other benchmarks cannot carry this rate
// on a small machine.
const (
	longLinkBits = 1e9
	longLinkFile = 2 << 30 // bytes at scale 1
)

// longLink measures how much of a long, fast link one file uses, and what that does to other calls.
func (b *bench) longLink(ctx context.Context) error {
	title := fmt.Sprintf("One file over 1 Gbit/s at %v, data in MinIO", longRTT)
	return b.withTransfers(ctx, title, []string{longLink}, func(t *transfers, ctx context.Context) error {
		shape := fmt.Sprintf("wan = \"%v,1gbit\"", longRTT)
		files := t.payloads(image, 1, longLinkFile)
		fig := figure{id: longLink, what: fmt.Sprintf("one file over 1 Gbit/s at %v", longRTT)}
		idle, err := t.idleSpoke(ctx, shape)
		if err != nil {
			return err
		}
		buffers := newReadBuffers(filesOf(files), 1) // beforehand, because touching them stalls the probes too
		lookups := &table{title: "Lookups at the hub meanwhile", heads: []string{"what", "lookups", "p50, ms", "p99, ms", "slowest, ms"}}
		t.report.tables = append(t.report.tables, lookups)
		for _, x := range []struct {
			name     string
			transfer func(dir string) (pass, error)
		}{
			{"written", func(dir string) (pass, error) { return save(ctx, dir, files) }},
			{"read cold", func(dir string) (pass, error) {
				return buffers.readAll(ctx, mounted{dir: dir, size: 1 << 20}, filesOf(files))
			}},
		} {
			n, err := t.spoke(ctx, nil, shape)
			if err != nil {
				return err
			}
			var waits, idleWaits []float64
			m, err := t.meter(ctx, n, func() (pass, error) {
				stop := probeNames(filepath.Join(t.mount(n), probeDir))
				stopIdle := probeNames(filepath.Join(t.mount(idle), probeDir))
				moved, err := x.transfer(t.mount(n))
				var probeErr, idleErr error
				waits, probeErr = stop()
				idleWaits, idleErr = stopIdle()
				return moved, errors.Join(err, probeErr, idleErr)
			})
			if err := errors.Join(err, t.resident(n, "long-link, "+x.name), t.retire(n)); err != nil {
				return err
			}
			t.row(x.name, m)
			lookups.add(x.name+", at the same spoke", spread(waits)...)
			lookups.add(x.name+", at an idle spoke with a link of its own", spread(idleWaits)...)
			fig.conditions = append(fig.conditions,
				condition{what: "share of the link, " + x.name, value: m.mb() * 8e6 / longLinkBits, unit: "ratio", target: 0.85},
				condition{
					what: "p99 of a lookup at the hub meanwhile", value: percentile(waits, 0.99),
					unit: "ms", target: float64(longRTT.Milliseconds() + 20), most: true,
				})
		}
		t.report.figure(fig)
		return nil
	})
}

// probeDir is where names are looked up. In the file's own directory the kernel would make lookups wait for the file's
// creation and renaming, which hold the directory's lock for their round trips.
const probeDir = "probe"

// idleSpoke creates probeDir and starts a spoke that moves no content. It shares only the hub and the machine's CPU
// with the busy one, so its lookups show what those two cost.
func (t *transfers) idleSpoke(ctx context.Context, shape string) (*process, error) {
	creator, err := t.spoke(ctx, nil) // it would know without the hub that the directory is empty
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.Mkdir(filepath.Join(t.mount(creator), probeDir), 0o755), creator.settled(ctx), t.retire(creator)); err != nil {
		return nil, err
	}
	return t.spoke(ctx, nil, shape)
}

// spread returns the number of times, their median, their 99th percentile and the longest.
func spread(times []float64) []string {
	return []string{fmt.Sprint(len(times)), number(percentile(times, 0.5)), number(percentile(times, 0.99)), number(percentile(times, 1))}
}

// probeNames looks up names that do not exist, one after the other, until stop is called. Each lookup takes a round trip.
// stop returns their times in milliseconds.
func probeNames(dir string) (stop func() ([]float64, error)) {
	opened, err := os.OpenRoot(dir) // a whole path would be looked up in the file's directory too
	if err != nil {
		return func() ([]float64, error) { return nil, err }
	}
	var times []float64
	ended, result := make(chan struct{}), make(chan error, 1)
	probe := func() error {
		asked := time.Now()
		if _, err := opened.Lstat(fmt.Sprint("missing", asked.UnixNano())); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("lookup of a missing name: %v", err)
		}
		times = append(times, milliseconds(asked))
		return nil
	}
	err = probe() // the first also acquires the directory
	times = nil
	go func() {
		for more := true; more && err == nil; {
			err = probe()
			select {
			case <-ended:
				more = false
			case <-time.After(10 * time.Millisecond):
			}
		}
		result <- err
	}()
	return func() ([]float64, error) {
		close(ended)
		err := <-result
		return times, errors.Join(err, opened.Close())
	}
}

// percentile returns the value below which the share p of values lies.
func percentile(values []float64, p float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[int(p*float64(len(values)-1))]
}
