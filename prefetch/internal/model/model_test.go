package model

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/epoch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/format"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/jumps"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

const unitSize, latency = 1 << 20, 60 * time.Millisecond

// bench runs one model alone. It is a data set of equal files, and an arbiter that issues each unit once.
type bench struct {
	View    // what a test does not expect the model to ask
	model   Model
	set     Set
	units   int32 // of each file
	kind    prefetch.Kind
	orders  follow.Orders
	parts   Parts
	wanted  []int32
	pieces  []extent.Range
	parsing []int32 // files
	elapsed time.Duration
}

func newBench(id gate.Model, files int, units int32) *bench {
	set := Set{ID: 1, Files: files, MeanSize: int64(units) * unitSize, InEpochs: true, Sorted: randperm.Identity(files)}
	set.Mode, set.Epochs = prefetch.Balanced, epoch.New(files)
	b := &bench{set: set, units: units}
	b.model = SpecOf(id).New()
	return b
}

func (b *bench) Now() fabric.Instant             { return fabric.Instant(0).Add(time.Hour + b.elapsed) }
func (b *bench) Set() Set                        { return b.set }
func (b *bench) Soon() int                       { return 2 }
func (b *bench) Ordered() bool                   { return b.orders.Trusted() }
func (b *bench) Upcoming() Upcoming              { return &b.orders }
func (b *bench) Parts() *Parts                   { return &b.parts }
func (b *bench) ExpectsRest() bool               { return true }
func (b *bench) Reach() (int, bool)              { return 4, false }
func (b *bench) Wanted(int32) bool               { return true }
func (b *bench) Kept(int32) bool                 { return true }
func (b *bench) Parse(f File)                    { b.parsing = append(b.parsing, f.N) }
func (b *bench) List(fabric.Ino)                 {}
func (b *bench) Expect(w Want, _ fabric.Instant) { b.Offer(w) }

func (b *bench) ExpectPiece(_ gate.Model, _ uint8, r extent.Range) { b.pieces = append(b.pieces, r) }

func (b *bench) ExpectSlice(m gate.Model, context uint8, r extent.Range) {
	b.ExpectPiece(m, context, r)
}

func (b *bench) Limits() Limits {
	return Limits{Latency: latency, Rate: 30e6, LeftToday: 1 << 40,
		Window: 4 << 20, ReadAhead: 1 << 30, Space: 1 << 30, Page: extent.MinPage}
}

func (b *bench) File(n int32) File {
	return File{N: n, Ino: inoOf(n), Size: int64(b.units) * unitSize, Kind: b.kind, First: n * b.units, Units: b.units, UnitSize: unitSize}
}

func (b *bench) Unit(u int32) Unit {
	return Unit{Ino: inoOf(u / b.units), Off: int64(u%b.units) * unitSize, Len: unitSize}
}

func inoOf(n int32) fabric.Ino { return 100 + fabric.Ino(n) }

func (b *bench) Locate(ino fabric.Ino, _ int64, _ prefetch.Kind) (View, File) {
	return b, b.File(int32(ino - inoOf(0)))
}

func (b *bench) Offer(w Want) Verdict {
	if slices.Contains(b.wanted, w.Unit) {
		return Refused
	}
	b.wanted = append(b.wanted, w.Unit)
	return Issued
}

// show shows an event that has missed the cache, and returns its claim.
func (b *bench) show(e Event, file int32, off, length int64) Claim {
	e.File = b.File(file)
	e.Access = prefetch.Access{At: b.Now(), Process: 1, Ino: e.File.Ino, Parent: 1, Kind: b.kind,
		Off: off, Len: length, Size: e.File.Size, Hit: prefetch.Miss, Waited: latency, Mode: b.set.Mode}
	b.model.Observe(b, &e)
	return e.Claim
}

func (b *bench) visit(files ...int32) {
	for _, n := range files {
		b.show(Event{What: Visit}, n, 0, 0)
		b.set.Visits++
		b.set.Epochs.Visit(n)
		b.show(Event{What: Matched}, n, 0, 0)
		b.show(Event{What: Counted}, n, 0, 0)
	}
}

// jump makes jumps that miss the cache, each to an earlier place than the last, in some files in turn.
func (b *bench) jump(count int, length int64, files ...int32) {
	if b.set.Jumps == nil {
		b.set.Jumps = jumps.New()
	}
	for i := range count {
		f := b.File(files[i%len(files)])
		a := &prefetch.Access{Ino: f.Ino, Size: f.Size, Off: f.Size - int64(i+1)*4*length, Len: length, Hit: prefetch.Miss}
		run := &jumps.Run{Ino: a.Ino, Off: a.Off, Len: a.Len}
		if b.set.Jumps.Note(run, true, a).JudgeNow {
			b.set.Jumps.Judge(extent.MinPage, false)
		}
	}
}

// pull returns all units that the model has wanted so far.
func (b *bench) pull(urgent bool) []int32 {
	for b.model.Propose(b, urgent) == Issued {
	}
	return b.wanted
}

func wantUnits(t *testing.T, got []int32, want ...int32) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("the model wants the units %v, and should want %v", got, want)
	}
}

func TestSpecsAreDistinct(t *testing.T) {
	for _, spec := range Specs {
		if SpecOf(spec.ID).Name != spec.Name || !slices.Contains([]time.Duration{0, StaleAfter, NextFiles}, spec.Lifetime) {
			t.Errorf("%s shares its ID, or has a lifetime without a queue", spec.Name)
		}
	}
}

func TestStreamKeepsWithinAClaimedBound(t *testing.T) {
	b := newBench(Stream, 2, 64)
	b.show(Event{What: Read}, 0, 0, unitSize)
	b.show(Event{What: Read, Claim: Claim{Bounded: true, Lead: unitSize}}, 1, 0, unitSize)
	wantUnits(t, b.wanted, 1, 2, 3, 4, 65)
	if !b.show(Event{What: Read}, 0, unitSize, unitSize).Sequential {
		t.Error("the second read is not claimed as sequential")
	}
}

func TestTemplateWantsTheLikelyParts(t *testing.T) {
	b := newBench(Template, 3, 10)
	for file := range int32(2) {
		b.visit(file)
		b.show(Event{What: UnitRead, Unit: 10*file + 9}, file, 9*unitSize, 1)
		b.show(Event{What: UnitRead, Unit: 10*file + 2}, file, 2*unitSize, 1)
	}
	wantUnits(t, b.wanted)
	b.visit(2)
	wantUnits(t, b.wanted, 29, 22)
}

func TestFormatWantsTensorsByLayer(t *testing.T) {
	b := newBench(Format, 1, 4)
	b.kind = prefetch.Safetensors
	b.show(Event{What: Read, Claim: b.show(Event{What: Arriving}, 0, unitSize, 1)}, 0, unitSize, 1)
	parsed := Event{What: Parsed}
	for i, layer := range []int{3, 1, 4, 2} {
		parsed.Members = append(parsed.Members, format.Member{Off: int64(i) * unitSize, Len: unitSize, Tensor: layer})
	}
	b.show(parsed, 0, 0, 0)
	wantUnits(t, b.pull(true), 1, 3, 0, 2)
}

func TestStrideWantsTheNextStripes(t *testing.T) {
	b, claim := newBench(Stride, 1, 64), Claim{}
	for i := range int64(minStripes) {
		claim = b.show(Event{What: Arriving}, 0, i*unitSize, 100_000)
	}
	if !claim.Striped || len(b.pieces) < firstStripes || !b.pieces[0].Covers(extent.Range{Off: minStripes * unitSize, Len: 100_000}) {
		t.Errorf("the claim is %+v, and the pieces are %v", claim, b.pieces)
	}
}

func TestSampleHelpsOnlySmallRequests(t *testing.T) {
	b, miss := newBench(Sample, 1, 64), Event{What: RowMiss, Sample: extent.Range{Len: 200_000}}
	b.show(miss, 0, 0, 128<<10)
	b.show(miss, 0, 0, extent.MinPage)
	if !slices.Equal(b.pieces, []extent.Range{miss.Sample}) {
		t.Errorf("the pieces are %v", b.pieces)
	}
}

func TestSampleGuessesTheRestOfAJump(t *testing.T) {
	const length = 100_000
	b := newBench(Sample, 1, 64)
	b.jump(fillAfter, length, 0)
	b.set.Share = 64 * unitSize // the file is being fetched whole, which reaches the sample too late
	b.show(Event{What: JumpMiss, Sample: extent.Range{Off: unitSize, Len: extent.MinPage}}, 0, unitSize, extent.MinPage)
	if want := []extent.Range{{Off: unitSize + extent.MinPage, Len: length - extent.MinPage}}; !slices.Equal(b.pieces, want) {
		t.Errorf("the pieces are %v, want %v", b.pieces, want)
	}
}

func TestOrderGoesAsFarAsItIsCertain(t *testing.T) {
	b := newBench(Order, 8, 1)
	b.orders.AddPlan(&follow.Set{Files: 8}, "job", []int32{7, 2, 5, 0, 3, 6, 1, 4})
	wantUnits(t, b.pull(true), 7, 2, 5)
	wantUnits(t, b.pull(false), 7, 2, 5, 0, 3)
}

func TestRepeatedOrdersAreFollowed(t *testing.T) {
	for _, id := range []gate.Model{Successor, Trail} {
		b, files := newBench(id, 100, 1), randperm.Perm(1, 100)
		b.visit(files...)
		wantUnits(t, b.pull(true))
		b.visit(files[:20]...)
		wantUnits(t, b.pull(true), files[20:][:max(3, len(b.wanted))]...)
	}
}

func TestWalkWantsTheRestOfADirectory(t *testing.T) {
	b, listed := newBench(Walk, 10, 1), Event{What: Listed, Ino: 1, Complete: true}
	b.set.ID = 0
	for n := range int32(10) {
		listed.Entries = append(listed.Entries, walk.Entry{Name: fmt.Sprint(n), Ino: inoOf(n), Size: unitSize})
	}
	b.visit(0, 1, 2)
	b.model.Observe(b, &Event{What: Step})
	b.model.Observe(b, &listed)
	b.visit(3, 4, 5, 6)
	if got := b.pull(true); !slices.Contains(got, 9) {
		t.Errorf("the model wants only %v", got)
	}
}

func TestFillWantsOnlyTheFilesThatAreRead(t *testing.T) {
	b := newBench(Fill, 3, 2)
	b.set.Share = 4 * unitSize
	b.jump(fillAfter-1, 4<<10, 2, 0)
	wantUnits(t, b.pull(false))
	b.jump(1, 4<<10, 2)
	wantUnits(t, b.pull(true))
	wantUnits(t, b.pull(false), 4, 5, 0, 1)
}

func TestWaitsFromBeforeADataSetWasFoundCountForIt(t *testing.T) {
	const units = 64 // ten waits pay for them
	b := newBench(Rest, 1, units)
	b.set.Bytes, b.set.LargeFiles, b.set.Fits = units*unitSize, true, true
	b.kind = prefetch.KindOf("shard.distcp")
	wait := func(set, times int) (wanted int) {
		b.set.ID = set
		for range times {
			b.elapsed += latency
			b.show(Event{What: Waited}, 0, unitSize, extent.MinPage)
		}
		b.set.ID = 1
		return len(b.pull(false))
	}
	wait(0, 8)
	if ninth, tenth := wait(1, 1), wait(1, 1); ninth != 0 || tenth != units {
		t.Errorf("%d units are wanted after nine waits, and %d after ten", ninth, tenth)
	}
}

func TestUnreadLeavesOutTheShardsOfOtherNodes(t *testing.T) {
	b := newBench(Epoch, 14, 1)
	b.visit(9, 1, 13)
	wantUnits(t, b.pull(false), 5)
	b.visit(3)
	wantUnits(t, slices.Sorted(slices.Values(b.pull(false))), 5, 7, 11)
}

// openTable shows a Parquet file's index. Each of its row groups has a narrow column between two wide ones.
func (b *bench) openTable(file int32, groups int) (narrow []extent.Range) {
	b.kind = prefetch.Parquet
	parsed, off := Event{What: Parsed}, int64(4)
	for range groups {
		for column, length := range []int64{3*unitSize + 1, 20_000, 3 * unitSize} {
			parsed.Members = append(parsed.Members, format.Member{Off: off, Len: length, Column: column + 1})
			if column == 1 {
				narrow = append(narrow, extent.Range{Ino: inoOf(file), Off: off, Len: length}.Pages(extent.MinPage, 1<<40))
			}
			off += length
		}
	}
	b.show(Event{What: Read, Claim: Claim{Indexed: true}}, file, b.File(file).Size-8, 8)
	b.show(parsed, file, 0, 0)
	return narrow
}

func (b *bench) readRun(r extent.Range, run int64) Claim {
	return b.show(Event{What: Arriving, Run: run}, int32(r.Ino-inoOf(0)), r.Off, r.Len)
}

func TestANarrowColumnIsFetchedAloneAlthoughItsOffsetsAreRounded(t *testing.T) {
	b := newBench(Format, 2, 200)
	first := b.openTable(0, 20)
	if claim := b.readRun(first[0], first[0].Len); claim.Striped || !slices.Equal(b.pieces, first[1:1+columnGrowth]) {
		t.Errorf("after one row group the claim is %+v, and the pieces are %v", claim, b.pieces)
	}
	var claim Claim
	for _, r := range first[1:] {
		claim = b.readRun(r, r.Len)
	}
	second := b.openTable(1, 20)
	if want := slices.Concat(first[1:], second); !claim.Striped || !slices.Equal(b.pieces, want) {
		t.Errorf("the claim is %+v, and the pieces are %v, want %v", claim, b.pieces, want)
	}
	wantUnits(t, b.wanted)
}

func TestAQueryInOrderGetsTheIndexesOfItsNextFiles(t *testing.T) {
	for _, c := range []struct{ files, next []int32 }{{[]int32{0}, []int32{1, 2, 3}}, {[]int32{9, 0}, []int32{10, 11}}} {
		b, listed := newBench(Format, 12, 200), Event{What: Listed, Ino: 1, Complete: true}
		for n := range int32(12) {
			listed.Entries = append(listed.Entries, walk.Entry{Name: fmt.Sprintf("%02d.parquet", n), Ino: inoOf(n), Size: b.File(n).Size})
		}
		for _, n := range c.files {
			for _, r := range b.openTable(n, 20) {
				b.readRun(r, r.Len)
			}
			b.model.Observe(b, &listed)
		}
		next := slices.DeleteFunc(b.parsing, func(n int32) bool { return slices.Contains(c.files, n) })
		if !slices.Equal(next, c.next) {
			t.Errorf("after the files %v the model parses %v, want %v", c.files, next, c.next)
		}
	}
}

// DuckDB reads the header of a column by itself, and the kernel takes the next read for the start of a stream.
func TestTheKernelsReadAheadIsNotTakenForAWideColumn(t *testing.T) {
	const ahead = 64 << 10
	b := newBench(Format, 1, 200)
	narrow := b.openTable(0, 20)
	b.readRun(extent.Range{Ino: inoOf(0), Off: narrow[0].Off, Len: extent.MinPage}, extent.MinPage)
	b.readRun(extent.Range{Ino: inoOf(0), Off: narrow[0].Off + extent.MinPage, Len: ahead}, extent.MinPage+ahead)
	var fetched extent.Set
	for _, piece := range b.pieces {
		fetched.Add(piece)
	}
	if next := narrow[1].Off; fetched.GapFrom(next) < next+ahead {
		t.Errorf("the pieces %v lack what the kernel will ask for", fetched)
	}
	wantUnits(t, b.wanted)
}

func TestAWideColumnIsFetchedInUnits(t *testing.T) {
	b := newBench(Format, 1, 200)
	after := b.openTable(0, 20)[0].End() - extent.MinPage // the page in which the third column begins
	claim := b.readRun(extent.Range{Ino: inoOf(0), Off: after, Len: unitSize}, unitSize)
	if claim.Probe || len(b.pieces) > 0 {
		t.Errorf("the claim is %+v, and the pieces are %v", claim, b.pieces)
	}
	wantUnits(t, b.wanted, 3, 4, 5, 6, 9, 10, 11, 12)
}
