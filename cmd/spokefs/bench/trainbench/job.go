package trainbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/internal/retry"
)

// prefetchFactor is how many batches each worker runs ahead: the default of PyTorch's DataLoader.
const prefetchFactor = 2

// Job is a training run over a workload's data set.
type Job struct {
	Workload
	Ranks  int    `json:"ranks"` // accelerators, which step together
	Epochs int    `json:"epochs"`
	Order  Order  `json:"order"`
	Seed   uint32 `json:"seed"`
	// PlanAhead submits each plan one epoch early, as a sampler whose next order is known can.
	PlanAhead bool `json:"plan_ahead,omitempty"`
	// Subset is the share of the files that an epoch reads. Overlap is the share of a subset that the
	// next epoch reads again.
	Subset  float64 `json:"subset"`
	Overlap float64 `json:"overlap"`
}

func (j Job) validate() error {
	var order error
	if j.Order != Torch && j.Order != Random && j.Order != Plan {
		order = fmt.Errorf("unknown order %q", j.Order)
	}
	return errors.Join(j.Workload.validate(), order, inRange("ranks", j.Ranks, 1, maxRanks), inRange("epochs", j.Epochs, 1, 1000),
		inRange("subset", j.Subset, 0.001, 1), inRange("overlap", j.Overlap, 0, 1))
}

// RunOptions are the settings of one measurement.
type RunOptions struct {
	Limit    time.Duration // ends each epoch early after this long; 0: never
	Progress io.Writer     // receives progress bars; nil: none
}

// Run lists the data set on a target and then trains on it.
func (j Job) Run(ctx context.Context, d *Dataset, t Target, opt RunOptions) (Row, error) {
	if err := j.validate(); err != nil {
		return Row{}, err
	}
	row, err := listFirst(ctx, d, t)
	if err != nil {
		return row, err
	}
	for i := 1; i < len(t.nodes); i++ {
		if _, err := listFirst(ctx, d, t.nodes[i]); err != nil {
			return row, err
		}
	}
	orders := j.orders(d, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	submitted := 0
	for epoch, ranks := range orders {
		var e Epoch
		run := j.newEpochRun(d, t, ranks)
		bar := newBar(opt.Progress, fmt.Sprintf("%s, epoch %d", t.Name, epoch+1), run.steps)
		err := t.measure(ctx, &e, func() error {
			began := time.Now()
			upTo := epoch + 1
			if j.PlanAhead {
				upTo = min(epoch+2, len(orders))
			}
			for ; submitted < upTo; submitted++ {
				if err := j.submit(ctx, d, t, orders[submitted]); err != nil {
					return err
				}
			}
			return run.run(ctx, began, opt.Limit, bar, &e)
		})
		bar.close()
		if err != nil {
			return row, fmt.Errorf("%s, epoch %d: %w", t.Name, epoch+1, err)
		}
		row.Epochs = append(row.Epochs, e)
	}
	return row, nil
}

// listFirst starts a row with the listing that a job makes before it trains.
func listFirst(ctx context.Context, d *Dataset, t Target) (Row, error) {
	began := time.Now()
	err := t.withReader(d, false, nil, func(r *reader) error { return d.scan(ctx, r.client) })
	if err != nil {
		err = fmt.Errorf("%s: %w", t.Name, err)
	}
	return Row{Name: t.Name, ListSeconds: time.Since(began).Seconds()}, err
}

// submit sends one epoch's order, if the job uses plans. Every rank is a job of its own.
func (j Job) submit(ctx context.Context, d *Dataset, t Target, ranks [][]*File) error {
	if j.Order != Plan || t.Submit == nil {
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	for rank, files := range ranks {
		paths := make([]string, len(files))
		for i, f := range files {
			paths[i] = f.Path
		}
		g.Go(func() error {
			return t.ofRank(rank).Submit(ctx, fmt.Sprintf("bench-%d-rank%d", j.Seed, rank), d.Name, paths)
		})
	}
	if err := g.Wait(); err != nil {
		return fmt.Errorf("submit plan: %w", err)
	}
	return nil
}

// epochRun is one epoch in progress.
type epochRun struct {
	job     Job
	data    *Dataset
	workers []*worker
	sources [][]*worker // by step: the workers, one per rank, whose batches it needs
	steps   int
	bytes   atomic.Int64
}

// worker is one loader process.
type worker struct {
	target  Target
	batches []batch
	slots   chan struct{}  // holds a token for each batch begun and not yet taken
	ready   chan time.Time // when each batch was complete
}

func (j Job) newEpochRun(d *Dataset, t Target, ranks [][]*File) *epochRun {
	r := &epochRun{job: j, data: d}
	for rank, files := range ranks {
		first := len(r.workers)
		for range j.Workers {
			r.workers = append(r.workers,
				&worker{target: t.ofRank(rank), slots: make(chan struct{}, prefetchFactor), ready: make(chan time.Time, prefetchFactor)})
		}
		for step, b := range j.batches(files) {
			w := r.workers[first+b.worker]
			w.batches = append(w.batches, b)
			if step == len(r.sources) {
				r.sources = append(r.sources, nil)
			}
			r.sources[step] = append(r.sources[step], w)
		}
	}
	r.steps = len(r.sources)
	return r
}

func (r *epochRun) run(ctx context.Context, began time.Time, limit time.Duration, bar *bar, e *Epoch) error {
	g, ctx := errgroup.WithContext(ctx)
	finished := make(chan struct{})
	for _, w := range r.workers {
		g.Go(func() error {
			return w.target.withReader(r.data, r.job.Format != NPZ, &r.bytes, func(rd *reader) error { return w.load(ctx, rd, finished) })
		})
	}
	g.Go(func() error {
		defer close(finished)
		return r.train(ctx, began, limit, bar, e)
	})
	err := g.Wait()
	e.Bytes = r.bytes.Load()
	return err
}

// load reads the worker's batches, as far ahead as its slots allow, until the loop has finished.
func (w *worker) load(ctx context.Context, r *reader, finished <-chan struct{}) error {
	for _, b := range w.batches {
		select {
		case w.slots <- struct{}{}:
		case <-finished:
			return nil
		}
		for _, rd := range b.reads {
			select {
			case <-finished:
				return nil
			default:
			}
			if err := r.read(ctx, rd); err != nil {
				return err
			}
		}
		w.ready <- time.Now()
	}
	return nil
}

// train is the training loop. A step starts when the previous one has ended and all ranks have
// their batch. Those times are computed, so that oversleeping counts as neither compute nor stall.
func (r *epochRun) train(ctx context.Context, began time.Time, limit time.Duration, bar *bar, e *Epoch) error {
	clock, firstEnd := began, began
	for _, workers := range r.sources {
		if limit > 0 && e.Steps >= 2 && clock.Sub(began) >= limit {
			break
		}
		for _, w := range workers {
			select {
			case at := <-w.ready:
				<-w.slots
				if at.After(clock) {
					clock = at
				}
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		clock = clock.Add(r.job.Step)
		if err := sleepUntil(ctx, clock); err != nil {
			return err
		}
		if e.Steps++; e.Steps == 1 {
			firstEnd = clock
		}
		bar.increment()
	}
	compute := time.Duration(e.Steps-1) * r.job.Step
	e.TotalSteps = r.steps
	e.setTimes(compute, clock.Sub(firstEnd)-compute, firstEnd.Sub(began)-r.job.Step, clock.Sub(began))
	return nil
}

func sleepUntil(ctx context.Context, t time.Time) error {
	if !retry.Sleep(ctx, time.Until(t)) {
		return ctx.Err()
	}
	return nil
}
