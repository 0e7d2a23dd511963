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
		files := t.payloads(1, longLinkFile)
		fig := figure{id: longLink, what: fmt.Sprintf("one file over 1 Gbit/s at %v", longRTT)}
		for _, x := range []struct {
			name     string
			transfer func(dir string) (pass, error)
		}{
			{"written", func(dir string) (pass, error) { return save(ctx, dir, files) }},
			{"read cold", func(dir string) (pass, error) {
				return readAll(ctx, mounted{dir: dir, size: 1 << 20}, filesOf(files), 1)
			}},
		} {
			n, err := t.spoke(ctx, nil, shape)
			if err != nil {
				return err
			}
			stop := probeNames(t.mount(n))
			m, err := t.meter(ctx, n, func() (pass, error) { return x.transfer(t.mount(n)) })
			waits, probeErr := stop()
			if err := errors.Join(err, probeErr, t.resident(n, "long-link, "+x.name), t.retire(n)); err != nil {
				return err
			}
			t.row(x.name, m)
			fig.conditions = append(fig.conditions,
				condition{what: "share of the link, " + x.name, value: m.mb() * 8e6 / longLinkBits, unit: "ratio", target: 0.9},
				condition{what: "p99 of a lookup at the hub meanwhile", value: percentile(waits, 0.99), unit: "ms", target: float64(longRTT.Milliseconds() + 20), most: true})
		}
		t.report.figure(fig)
		return nil
	})
}

// probeNames looks up names that do not exist, one after the other, until stop is called. Each lookup takes a round trip.
// stop returns their times in milliseconds.
func probeNames(dir string) (stop func() ([]float64, error)) {
	var times []float64
	ended, result := make(chan struct{}), make(chan error, 1)
	probe := func() error {
		asked := time.Now()
		if _, err := os.Lstat(filepath.Join(dir, fmt.Sprint("missing", asked.UnixNano()))); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("lookup of a missing name: %v", err)
		}
		times = append(times, milliseconds(asked))
		return nil
	}
	err := probe() // the first also acquires the directory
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
		return times, err
	}
}

// percentile returns the value below which the share p of values lies.
func percentile(values []float64, p float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[int(p*float64(len(values)-1))]
}
