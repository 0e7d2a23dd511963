package planner

import (
	"fmt"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// wastrel wants units or pieces of a file that nobody reads.
type wastrel struct {
	model.Model
	pieces bool
	next   int64
}

func (m *wastrel) Propose(v model.View, _ bool) model.Verdict {
	if m.next++; m.pieces {
		v.ExpectPiece(model.Sample, 0, record{Ino: 7, Off: m.next << 20, Len: 1 << 20})
		return model.Refused
	}
	_, f := v.Locate(7, 1<<32, prefetch.NoSuffix)
	return v.Offer(model.Want{Model: model.Sample, Unit: f.First + int32(m.next)%f.Units})
}

func TestNoWantPassesByTheBudgetOrTheGuard(t *testing.T) {
	for _, pieces := range []bool{false, true} {
		w, spec := newWorld(0, 1<<30), model.SpecOf(model.Sample)
		w.catalog.loose.models = []instance{{&wastrel{Model: spec.New(), pieces: pieces}, spec}}
		fetchedIn10s := func() int64 {
			before := w.Report(w.now).Total.Fetched
			for range 100 {
				w.now = w.now.Add(Tick)
				w.settleDown()
			}
			return w.Report(w.now).Total.Fetched - before
		}
		if got := fetchedIn10s(); got == 0 || got > looseCredit+pieceCredit {
			t.Errorf("pieces %v: %d bytes were fetched before any read", pieces, got)
		}
		w.catalog.loose.account.Read(1 << 40)
		fetchedIn10s()
		if got := fetchedIn10s(); got > 0 {
			t.Errorf("pieces %v: %d more bytes were fetched after all others were wasted", pieces, got)
		}
	}
}

func TestEvictedFilesAreFetchedForTheNextJob(t *testing.T) {
	const n = 400
	for _, planned := range []bool{true, false} {
		w, all := newWorld(n, 2*n*fileSize), []fabric.Ino{}
		for i := range fabric.Ino(n) {
			all = append(all, firstIno+i)
		}
		for job := range uint32(3) {
			files, want := randperm.Perm(1<<30+job, n), 0.6
			if planned {
				if err := w.Submit(w.now, planOf(fmt.Sprint(job), setDir, files)); err != nil {
					t.Fatal(err)
				}
				want = 0.95
			}
			if hits := w.run(loader{1, 1, 1}.openings(files, 1)); hits < want {
				t.Errorf("planned %v, job %d: hit ratio %.2f", planned, job, hits)
			}
			w.Evicted(all)
			w.now = w.now.Add(5 * time.Second)
			if w.settleDown(); w.retainer.held > 0 {
				t.Errorf("planned %v: %d bytes are held after the eviction", planned, w.retainer.held)
			}
		}
	}
}
