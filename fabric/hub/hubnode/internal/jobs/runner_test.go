package jobs

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/retry"
)

func newRunner() *Runner {
	began := time.Now()
	return NewRunner(func() fabric.Instant { return fabric.Instant(time.Since(began)) }, slog.New(slog.DiscardHandler))
}

func statusAfter(r *Runner, d time.Duration) []admin.BackgroundJob {
	time.Sleep(d)
	synctest.Wait()
	return r.Status()
}

func TestAJobRunsAndFailsOnlyAtTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leads, fixed atomic.Bool
		var rounds, follows atomic.Int64
		r := newRunner()
		go r.Run(t.Context(), Job{Name: "test"}, Schedule{
			Leads: leads.Load, Every: time.Hour, Follow: func() { follows.Add(1) },
			Round: func(context.Context) error {
				if rounds.Add(1); fixed.Load() {
					return nil
				}
				return errors.New("broken")
			},
		})
		if got := statusAfter(r, time.Hour); got != nil || rounds.Load() != 0 || follows.Load() != 1 {
			t.Fatalf("a follower has %+v", got)
		}
		leads.Store(true)
		if got := statusAfter(r, time.Hour+2*maxRetry)[0]; got.Error != "broken" || got.Failing != 2*maxRetry || rounds.Load() != 3 {
			t.Errorf("after %d failures: %+v", rounds.Load(), got)
		}
		fixed.Store(true)
		if got := statusAfter(r, time.Hour)[0]; got != (admin.BackgroundJob{Name: "test", Patience: defaultPatience}) || rounds.Load() != 4 {
			t.Errorf("after a success: %+v", got)
		}
		leads.Store(false)
		if got := statusAfter(r, time.Hour); got != nil {
			t.Errorf("a former leader has %+v", got)
		}
	})
}

func TestOnlyAJobWithoutProgressStalls(t *testing.T) {
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	crawl := func(ctx context.Context) error {
		for retry.Sleep(ctx, time.Minute) {
			Progress(ctx)
		}
		return ctx.Err()
	}
	for _, c := range []struct {
		job   Job
		round func(context.Context) error
		want  time.Duration
	}{{Job{Name: "frozen"}, hang, time.Hour}, {Job{Name: "cut short", Timeout: 5 * time.Second}, hang, time.Hour}, {Job{Name: "slow"}, crawl, 0}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRunner()
			go r.Run(t.Context(), c.job, Schedule{Leads: func() bool { return true }, Every: time.Second, Round: c.round})
			if got := statusAfter(r, time.Second+time.Hour)[0]; got.Stalled != c.want || got.Error != "" {
				t.Errorf("got %+v, want a stall of %v", got, c.want)
			}
		})
	}
}

// alternatingLog leads in every second term. A value on changed begins the next term.
type alternatingLog struct {
	term    fabric.Term
	changed chan struct{}
}

func (l *alternatingLog) Leading() (fabric.Term, bool, <-chan struct{}) {
	l.term++
	return l.term, l.term%2 == 0, l.changed
}

func TestWorkEndsWithTheLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &alternatingLog{changed: make(chan struct{})}
		var working atomic.Bool
		go WhileLeading(t.Context(), log, func(ctx context.Context) {
			working.Store(true)
			<-ctx.Done()
			working.Store(false)
		})
		for i, want := range []bool{false, true, false, true} {
			if synctest.Wait(); working.Load() != want {
				t.Errorf("term %d: working is %v", i+1, !want)
			}
			log.changed <- struct{}{}
		}
	})
}
