package wanlimit

import (
	"context"
	"errors"
	"iter"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

const chunk = 64 << 10

// fastHub sends every blob one round trip after it is asked for, compressed to half its size.
type fastHub struct {
	transfer.Blobs
	limiter *Limiter
}

func (h fastHub) Fetch(_ context.Context, _ transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		<-time.After(60 * time.Millisecond)
		for _, ref := range refs {
			if h.limiter.Received(int(ref.Len / 2)); !yield(storage.Blob{Ref: ref}, nil) {
				return
			}
		}
	}
}

func chunks(n int) (refs []storage.Ref) {
	for i := range n {
		refs = append(refs, storage.Ref{Sum: [32]byte{byte(i), byte(i >> 8)}, Len: chunk})
	}
	return refs
}

// fetch returns how many of n chunks arrived.
func fetch(ctx context.Context, l *Limiter, how transfer.Request, n int) (got int, err error) {
	for _, err := range l.Fetch(ctx, "", fastHub{limiter: l}, how, chunks(n)) {
		if err != nil {
			return got, err
		}
		got++
	}
	return got, nil
}

func TestFetchesKeepToTheRateAndReadersGoFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate, fetches, each = 1 << 20, 16, 200
		l, began := New(Limits{Download: rate}, Usage{}, time.Now), time.Now()
		var prefetch sync.WaitGroup
		for range fetches {
			prefetch.Go(func() {
				if got, err := fetch(t.Context(), l, transfer.Request{Class: storage.Prefetch}, each); got != each || err != nil {
					t.Errorf("%d chunks, %v", got, err)
				}
			})
		}
		for range 20 {
			<-time.After(1100 * time.Millisecond)
			asked := time.Now()
			l.AwaitQuery(t.Context(), "")
			if _, err := fetch(t.Context(), l, transfer.Request{Class: storage.Demand}, 1); err != nil || time.Since(asked) > 60*time.Millisecond {
				t.Errorf("a lookup and a read beside prefetch took %v: %v", time.Since(asked), err)
			}
		}
		prefetch.Wait()
		if got := float64(l.Status().Bytes) / time.Since(began).Seconds() / rate; got < 0.98 || got > 1.02 {
			t.Errorf("the link ran at %.3f of its rate", got)
		}
	})
}

func TestParallelUploadsKeepToTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began := New(Limits{Upload: chunk}, Usage{}, time.Now), time.Now()
		var uploads sync.WaitGroup
		for range 16 {
			uploads.Go(func() {
				if err := l.AwaitUpload(t.Context(), "", chunk); err != nil {
					t.Error(err)
				}
				<-time.After(time.Millisecond)
				l.Sent(chunk)
			})
		}
		if uploads.Wait(); time.Since(began).Round(time.Second) != 15*time.Second {
			t.Errorf("the last of 16 chunks left after %v", time.Since(began))
		}
	})
}

func TestLiftingTheRateFreesWhatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began := New(Limits{Upload: 1000}, Usage{}, time.Now), time.Now()
		l.Sent(1 << 30)
		if l.AwaitCommand(t.Context(), ""); time.Since(began) != maxMetadataWait {
			t.Errorf("a command waited for %v", time.Since(began))
		}
		time.AfterFunc(time.Second, func() { l.Set(Limits{}) })
		if err := l.AwaitUpload(t.Context(), "", chunk); err != nil || time.Since(began) != maxMetadataWait+time.Second {
			t.Errorf("an upload waited until %v: %v", time.Since(began), err)
		}
	})
}

// takeover is a transfer.QueueWatcher whose owner has fetched all but the first chunks itself.
type takeover int

func (takeover) Queued() {}

func (n takeover) Dequeued() []storage.Ref { return chunks(int(n)) }

func TestAWaitingPrefetchLeavesOutWhatAReaderHasTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Limits{Download: 1 << 20}, Usage{}, time.Now)
		if got, err := fetch(t.Context(), l, transfer.Request{Class: storage.Prefetch, Queue: takeover(10)}, 100); got != 10 || err != nil {
			t.Errorf("%d chunks, %v", got, err)
		}
	})
}

func TestTheBudgetStopsPrefetchThenReadsUntilMidnight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1000 * chunk
		ctx, l := t.Context(), New(Limits{DailyEgress: limit}, Usage{}, time.Now)
		var prefetch sync.WaitGroup
		for range 16 {
			prefetch.Go(func() {
				if _, err := fetch(ctx, l, transfer.Request{Class: storage.Prefetch}, 4000); !errors.Is(err, ErrPrefetchStopped) {
					t.Errorf("a prefetch beyond the budget: %v", err)
				}
			})
		}
		prefetch.Wait()
		if used := l.Status().Bytes; used < 0.75*limit || used > 0.83*limit {
			t.Errorf("prefetch stopped at %.2f of the budget", float64(used)/limit)
		}
		for l.Status().Stage != ReadsStopped {
			if _, err := fetch(ctx, l, transfer.Request{Class: storage.Demand}, 10); err != nil {
				t.Fatalf("a read within the budget: %v", err)
			}
		}
		if _, err := fetch(ctx, l, transfer.Request{Class: storage.Demand}, 1); !errors.Is(err, ErrBudgetSpent) || l.MayPrefetch() == nil {
			t.Errorf("a read beyond the budget: %v", err)
		}
		if _, err := fetch(ctx, l, transfer.Request{Class: storage.Demand, Essential: true}, 1); err != nil {
			t.Errorf("a fetch for a flush: %v", err)
		}
		<-time.After(time.Until(l.Status().Day.Add(day)))
		if _, err := fetch(ctx, l, transfer.Request{Class: storage.Prefetch}, 1); err != nil || l.Status().Bytes != chunk/2 {
			t.Errorf("on the next day: %v, %+v", err, l.Status())
		}
	})
}

func TestUsageFormatAndClockSteps(t *testing.T) {
	golden, err := os.ReadFile("testdata/egress-v1")
	if err != nil {
		t.Fatal(err)
	}
	want := Usage{time.Date(2026, 12, 26, 0, 0, 0, 0, time.UTC), 123456789}
	if got, err := DecodeUsage(golden); got != want || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
	for n := range len(golden) {
		if u, err := DecodeUsage(golden[:n]); err == nil {
			t.Errorf("%q decodes as %v", golden[:n], u)
		}
	}
	for step, keeps := range map[time.Duration]bool{-time.Minute: true, day - 1: true, day: false, -400 * day: false} {
		if got := want.at(want.Day.Add(step)); (got == want) != keeps {
			t.Errorf("at %v: %v", step, got)
		}
	}
}

func TestDownloadLimitsAreTheRateAndWhatIsLeftToday(t *testing.T) {
	l := New(Limits{}, Usage{}, time.Now)
	l.Received(300)
	if rate, bytes := l.DownloadLimits(); rate < 1<<60 || bytes < 1<<60 {
		t.Errorf("without limits: %d a second, and %d", rate, bytes)
	}
	l.Set(Limits{Download: 7, DailyEgress: 1000})
	if rate, bytes := l.DownloadLimits(); rate != 7 || bytes != 700 {
		t.Errorf("with limits: %d a second, and %d", rate, bytes)
	}
}
