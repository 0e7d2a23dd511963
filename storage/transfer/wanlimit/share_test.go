package wanlimit

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

const (
	linkRate  = 8 << 20
	roundTrip = 20 * time.Millisecond
	measured  = 20 * time.Second
)

var payload = make([]byte, chunk)

// tenantHub sends blobs one round trip after they are asked for, with 1 % of framing.
type tenantHub struct {
	transfer.Blobs
	limiter *Limiter
	stored  int // bytes of a compressed chunk
}

func (h tenantHub) Fetch(_ context.Context, _ transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		<-time.After(roundTrip)
		for _, ref := range refs {
			if h.limiter.Received(h.stored * 101 / 100); !yield(storage.Blob{Ref: ref, Data: payload[:h.stored]}, nil) {
				return
			}
		}
	}
}

// load is what the clients of a tenant do: each of them repeats step, which returns the bytes that it has moved.
type load struct {
	clients int
	step    func(ctx context.Context, l *Limiter, ns string) int
}

func reads(clients int, class storage.Class, chunksAtOnce, stored int) load {
	return load{clients, func(ctx context.Context, l *Limiter, ns string) (bytes int) {
		for blob := range l.Fetch(ctx, ns, tenantHub{limiter: l, stored: stored}, transfer.Request{Class: class}, chunks(chunksAtOnce)) {
			bytes += len(blob.Data)
		}
		return bytes
	}}
}

func smallFiles(clients int) load {
	return load{clients, func(ctx context.Context, l *Limiter, ns string) int {
		l.AwaitQuery(ctx, ns)
		<-time.After(roundTrip)
		l.Received(16 << 10)
		l.Exchanged(ns, 0, 16<<10)
		return 16 << 10
	}}
}

func uploads(clients int) load {
	return load{clients, func(ctx context.Context, l *Limiter, ns string) int {
		if l.AwaitUpload(ctx, ns, chunk) != nil {
			return 0
		}
		<-time.After(time.Millisecond)
		l.Sent(chunk * 101 / 100)
		return chunk
	}}
}

// compete runs a load for each tenant in simulated time, and returns the part of the rate that each got.
func compete(t *testing.T, weights []int, loads ...load) (parts []float64) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Limits{Download: linkRate, Upload: linkRate}, Usage{}, time.Now)
		var tenants []Tenant
		for i, weight := range weights {
			tenants = append(tenants, Tenant{string(rune('a' + i)), weight, []string{string(rune('a' + i))}})
		}
		l.SetTenants(tenants)
		ctx, stop := context.WithCancel(t.Context())
		moved := make([]atomic.Int64, len(loads))
		var clients sync.WaitGroup
		for i, load := range loads {
			for range load.clients {
				clients.Go(func() {
					for ns := string(rune('a' + i)); ctx.Err() == nil; {
						moved[i].Add(int64(load.step(ctx, l, ns)))
					}
				})
			}
		}
		<-time.After(5 * time.Second)
		for i := range moved {
			moved[i].Store(0)
		}
		<-time.After(measured)
		for i := range moved {
			parts = append(parts, float64(moved[i].Load())/measured.Seconds()/linkRate)
		}
		stop()
		clients.Wait()
	})
	return parts
}

func TestATenantKeepsItsShareOfTheLink(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates minutes of traffic")
	}
	reader, greedy := reads(1, storage.Demand, 4, chunk), reads(64, storage.Demand, 4, chunk)
	for name, c := range map[string]struct {
		weights       []int
		quiet, greedy load
	}{
		"one reader beside many":          {[]int{1, 1}, reader, greedy},
		"prefetch beside readers":         {[]int{1, 1}, reads(1, storage.Prefetch, 8, chunk), greedy},
		"a reader beside prefetch":        {[]int{1, 1}, reader, reads(16, storage.Prefetch, 16, chunk)},
		"compressed data":                 {[]int{1, 1}, reads(4, storage.Demand, 4, chunk/4), greedy},
		"a reader beside small files":     {[]int{1, 1}, reader, smallFiles(64)},
		"small files beside readers":      {[]int{1, 1}, smallFiles(8), greedy},
		"a small share":                   {[]int{1, 9}, reader, greedy},
		"a large share":                   {[]int{3, 1}, reader, greedy},
		"uploads":                         {[]int{1, 1}, uploads(1), uploads(64)},
		"the share of an idle third, too": {[]int{1, 1, 2}, reads(4, storage.Prefetch, 4, chunk), greedy},
	} {
		parts := compete(t, c.weights, c.quiet, c.greedy)
		share := float64(c.weights[0]) / float64(c.weights[0]+c.weights[1])
		t.Logf("%s: %.0f %% of its share; the link is at %.0f %%", name, 100*parts[0]/share, 100*(parts[0]+parts[1]))
		if parts[0] < 0.92*share || parts[0]+parts[1] < 0.95 || parts[0]+parts[1] > 1.02 {
			t.Errorf("%s: the tenants got %.3f of the rate", name, parts)
		}
	}
	if parts := compete(t, nil, reader, greedy); parts[0] > 0.1 {
		t.Errorf("without tenants they got %.3f of the rate, so the test shows nothing", parts)
	}
}

func TestAnIdleTenantsShareGoesToTheOthers(t *testing.T) {
	for name, busy := range map[string]load{"reads": reads(16, storage.Demand, 4, chunk), "prefetch": reads(1, storage.Prefetch, 8, chunk), "uploads": uploads(4), "small files": smallFiles(32)} {
		if parts := compete(t, []int{1, 99}, busy); parts[0] < 0.95 || parts[0] > 1.02 {
			t.Errorf("%s got %.3f of the rate", name, parts[0])
		}
	}
}

func TestChangesFreeWhatWaitsForAShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Limits{Upload: 1000}, Usage{}, time.Now)
		l.SetTenants([]Tenant{{"a", 1, []string{"a"}}, {"b", 1, []string{"b"}}})
		ctx, began := t.Context(), time.Now()
		l.AwaitUpload(ctx, "a", 1<<20)
		brief, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if err := l.AwaitUpload(brief, "a", chunk); err == nil {
			t.Error("an upload did not wait")
		}
		time.AfterFunc(time.Second, func() { l.SetTenants(nil) })
		time.AfterFunc(2*time.Second, func() { l.Set(Limits{}) })
		if err := l.AwaitUpload(ctx, "a", chunk); err != nil || time.Since(began) != 3*time.Second {
			t.Errorf("an upload waited until %v: %v", time.Since(began), err)
		}
	})
}
