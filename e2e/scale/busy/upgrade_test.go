package busy

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/internal/testenv"
)

// train reads one sample for each step through a DataLoader of four workers, each of which is two samples ahead. It returns
// how long the accelerator has waited after its first step.
func (w *worker) train(ctx context.Context, portal, dir string) (waited time.Duration, err error) {
	fs, err := root(w.Remote, portal)
	if err == nil {
		_, err = w.list(ctx, fs, fs.Root())
	}
	if err != nil {
		return 0, err
	}
	order := randperm.Perm(0, w.files)
	loaders := make([]chan error, 4)
	for n := range loaders {
		loaders[n] = make(chan error, 1)
		go func() {
			for step := n; step < len(order); step += len(loaders) {
				i := int(order[step])
				loaders[n] <- expectFile(ctx, fs, dir+samplePath(i), content('s', i, w.fileBytes))
			}
		}()
	}
	for step := range order {
		began := time.Now()
		if failed := <-loaders[step%len(loaders)]; failed != nil {
			err = failed
		}
		if step > 0 {
			waited += time.Since(began)
		}
		time.Sleep(stepTime)
	}
	return waited, err
}

// All hub nodes restart in turn during a first epoch of one minute, in which each sample comes from the hub.
func TestARollingUpgradeUnderAJob(t *testing.T) {
	testenv.Long(t)
	synctest.Test(t, func(t *testing.T) {
		w, s := newWorld(t), sizes{nodes: 2, sites: 2, files: int(time.Minute / stepTime), fileBytes: 20 << 10}
		w.publishDataSet(s)
		workers := w.startWorkers(s)
		var jobs errgroup.Group
		for i, source := range []struct{ portal, dir string }{{"set", ""}, {"main", "/set"}} {
			jobs.Go(func() error {
				waited, err := workers[i].train(t.Context(), source.portal, source.dir)
				utilisation := 100 * float64(time.Minute) / float64(time.Minute+waited)
				t.Logf("portal %s: waited %v, AU %.2f %%", source.portal, waited, utilisation)
				if utilisation < 98 {
					t.Errorf("portal %s: the upgrade has cost over 2 points", source.portal)
				}
				return err
			})
		}
		first := slices.Index(w.hubs, w.leader())
		for n := range w.hubs {
			i := (first + n) % len(w.hubs)
			time.Sleep(10 * time.Second)
			must(t, w.hubs[i].stop())
			time.Sleep(5 * time.Second)
			w.hubs[i] = w.startHub(t.Context(), i)
		}
		must(t, jobs.Wait())
	})
}
