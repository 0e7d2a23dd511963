package sim

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// Two sites save versions of a model and load each other's, while bases are lost or wrong and links are cut. Every call succeeds,
// and every version is read as it was written.

func TestFirstVersions(t *testing.T) { runVersionSeeds(t, 0, 2) }

// TestSimVersions takes the variables of TestSim.
func TestSimVersions(t *testing.T) {
	testenv.Long(t)
	first, count := chosenSeeds(20)
	runVersionSeeds(t, first, count)
}

func runVersionSeeds(t *testing.T, first, count uint64) {
	eachSeed(t, first, count, func(t *testing.T, seed uint64) {
		faults := &deltaFaults{}
		adjust := func(w *world) { w.deltas, faults.chance = faults, w.chance }
		withTrainingAnd(t, seed, adjust, func(tr *training) { tr.exchangeVersions(seed) })
		if faults.up.Load() == 0 || faults.down.Load() == 0 || faults.struck.Load() == 0 {
			t.Errorf("%d deltas went up and %d down, with %d faults", faults.up.Load(), faults.down.Load(), faults.struck.Load())
		}
	})
}

func (tr *training) exchangeVersions(seed uint64) {
	for _, n := range tr.nodes {
		n.link.rate = 8 << 20
	}
	weights, last := local.Weights(seed, 8<<20, 2), ""
	for step := range 6 {
		site := tr.rng.IntN(2)
		writer, reader := tr.jobAt(site, 0), tr.jobAt(1-site, 0)
		name := fmt.Sprint("model-", step)
		if last != "" && tr.rng.IntN(2) == 0 {
			tr.must(fsutil.RemoveAll(tr.ctx, writer.fs, last))
		}
		tr.deltas.active.Store(step > 1)
		cut, delay := tr.nodes[tr.rng.IntN(2)].link, between(tr.rng, 0, 3*time.Second)
		tr.bg.Go(func() {
			pause(tr.ctx, delay)
			cut.cut(true, true)
			pause(tr.ctx, time.Second)
			cut.cut(false, false)
		})
		tr.must(fsutil.ReplaceFile(tr.ctx, writer.fs, name, bytes.NewReader(weights)))
		var loaded bytes.Buffer
		tr.must(fsutil.ReadFile(tr.ctx, reader.fs, name, &loaded))
		if !bytes.Equal(loaded.Bytes(), weights) {
			tr.t.Errorf("step %d is read with other bytes", step)
		}
		writer.stop(nil)
		reader.stop(nil)
		weights, last = local.Step(tr.rng.Uint64(), weights, 0.02), name
	}
}

func (tr *training) must(err error) {
	tr.t.Helper()
	if err != nil {
		tr.t.Fatal(err)
	}
}

// deltaFaults spoils deltas on their way, as a cache or a bucket would that has lost or damaged a base.
type deltaFaults struct {
	chance           *chance
	active           atomic.Bool
	up, down, struck atomic.Int64
}

// DeltasPay is as in package wire.
func (b blobs) DeltasPay() (up, down bool) { return b.c.l.w.deltas != nil, b.c.l.w.deltas != nil }

// strikePut may spoil the deltas of a Put. f is nil only if there are none.
func (f *deltaFaults) strikePut(list []storage.Blob) {
	for i, b := range list {
		if b.Form == delta.Form {
			f.up.Add(1)
			list[i] = f.spoil(b, f.chance.of("put", b.Ref), 2*len(list))
		}
	}
}

func (f *deltaFaults) fetch(
	ctx context.Context, hub transfer.Blobs, class storage.Class, refs []storage.Ref, bases delta.Bases,
) iter.Seq2[storage.Blob, error] {
	bases = maps.Clone(bases)
	for _, ref := range refs {
		if r := f.chance.of("ask", ref); bases[ref] != nil && f.strikes(r, 8) {
			bases[ref] = spoiled(bases[ref], r)
		}
	}
	return func(yield func(storage.Blob, error) bool) {
		for b, err := range hub.Fetch(ctx, transfer.Request{Class: class, Bases: bases}, refs) {
			if b.Form == delta.Form {
				f.down.Add(1)
				b = f.spoil(b, f.chance.of("answer", b.Ref), 8)
			}
			if !yield(b, err) {
				return
			}
		}
	}
}

func (f *deltaFaults) strikes(r *rand.Rand, oneIn int) bool {
	if !f.active.Load() || r.IntN(oneIn) != 0 {
		return false
	}
	f.struck.Add(1)
	return true
}

// spoil gives one delta in so many another base, or flips a bit of it.
func (f *deltaFaults) spoil(b storage.Blob, r *rand.Rand, oneIn int) storage.Blob {
	if !f.strikes(r, oneIn) {
		return b
	}
	base, changes, err := delta.Parse(b)
	if err != nil {
		panic(err)
	}
	if r.IntN(3) == 0 {
		b.Data = slices.Clone(b.Data)
		b.Data[r.IntN(len(b.Data))] ^= 1 << r.IntN(8)
	} else {
		b.Data = append(spoiled(base, r).Append(nil), changes...)
	}
	return b
}

// spoiled returns a base with a piece that nobody has, or with zeros in its place.
func spoiled(base delta.Base, r *rand.Rand) delta.Base {
	base = slices.Clone(base)
	piece := &base[r.IntN(len(base))]
	if r.IntN(2) == 0 && !piece.Ref.IsZero() {
		piece.Ref.Sum[0]++
	} else {
		piece.Ref = storage.Ref{}
	}
	return base
}
