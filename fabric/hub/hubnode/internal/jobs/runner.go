// Package jobs runs a hub node's background work while the node leads, and knows of each job whether it fails or stalls.
package jobs

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

const (
	// defaultPatience is far more than a busy machine needs for one step.
	defaultPatience = 30 * time.Minute
	// ScanPatience is for a job that may read all of a large namespace's metadata without a sign of progress.
	ScanPatience = 12 * time.Hour
	// maxRetry bounds the pause after a round that has failed.
	maxRetry = time.Minute
)

// Job describes some background work.
type Job struct {
	Name      string // what it does, such as "collect garbage"
	Namespace string // "" for the whole hub
	// Patience is how long the job may work without progress before that is a problem. Default 30 min.
	Patience time.Duration
	// Timeout, if set, cuts an attempt short. That is no failure, but it is no progress either.
	Timeout time.Duration
}

// Schedule says when a job runs. Its functions are called by one goroutine.
type Schedule struct {
	Leads func() bool
	Every time.Duration
	Round func(context.Context) error

	// The rest is optional.
	Follow func()               // takes the place of Round while the node does not lead
	Next   func() time.Duration // replaces Every after a round that has succeeded
	Wake   <-chan struct{}      // begins a round early
}

// Runner has the jobs of one node. It is safe for concurrent use.
type Runner struct {
	now func() fabric.Instant
	log *slog.Logger

	mu       sync.Mutex
	trackers map[*Tracker]bool // those that have made an attempt since their last Forget
}

// NewRunner returns a Runner without jobs.
func NewRunner(now func() fabric.Instant, log *slog.Logger) *Runner {
	return &Runner{now: now, log: log, trackers: map[*Tracker]bool{}}
}

// Run runs a job's rounds whenever the node leads, until ctx ends. A round that has begun outlasts the leadership, so it
// must be safe at any node.
func (r *Runner) Run(ctx context.Context, j Job, s Schedule) {
	t := r.Track(j)
	defer t.Forget()
	period := s.Every
	tick := time.NewTicker(period)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-s.Wake:
		case <-ctx.Done():
			return
		}
		if next := s.step(ctx, t); next != period {
			period = next
			tick.Reset(period)
		}
	}
}

// step runs one round if the node leads, and returns the time until the next step.
func (s *Schedule) step(ctx context.Context, t *Tracker) time.Duration {
	if !s.Leads() {
		t.Forget()
		if s.Follow != nil {
			s.Follow()
		}
		return s.Every
	}
	if t.Attempt(ctx, s.Round) != nil {
		return min(s.Every, maxRetry)
	}
	if s.Next != nil {
		return s.Next()
	}
	return s.Every
}

// Log says whether this node leads a group. changed is closed when that may be different.
type Log interface {
	Leading() (_ fabric.Term, ours bool, changed <-chan struct{})
}

// Leads returns Schedule.Leads for a group's log.
func Leads(log Log) func() bool {
	return func() bool {
		_, ours, _ := log.Leading()
		return ours
	}
}

// WhileLeading is for work that must stop with the leadership. It calls work again and again while the node leads, with a
// context that ends when the leader changes, and returns when ctx ends.
func WhileLeading(ctx context.Context, log Log, work func(context.Context)) {
	for ctx.Err() == nil {
		_, ours, changed := log.Leading()
		term, cancel := context.WithCancel(ctx)
		var working sync.WaitGroup
		if ours {
			working.Go(func() {
				defer cancel()
				work(term)
			})
		}
		select {
		case <-changed:
		case <-term.Done():
		}
		cancel()
		working.Wait()
	}
}

// Status describes the jobs that have run at this node since it began to lead, by namespace and name.
func (r *Runner) Status() (all []admin.BackgroundJob) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for t := range r.trackers {
		all = append(all, t.describeLocked(r.now()))
	}
	slices.SortFunc(all, func(a, b admin.BackgroundJob) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return all
}
