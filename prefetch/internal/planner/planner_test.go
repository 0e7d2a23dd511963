package planner

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/format"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

const (
	setDir   fabric.Ino = 5
	firstIno fabric.Ino = 100
	fileSize            = 100_000
)

// world is a flat data set behind a link without delay. Its searches know only the seeds seen before.
type world struct {
	*Planner
	files     int
	room      int64
	holding   map[Range]bool // nil: not tracked
	pending   []func()
	scan      bool
	seeds     uint32 // how many a scan tries; 0 for all
	drawn     int64  // how many drawn seeds a search may try
	numbers   bool   // a job's own numbering is sought
	searches  int
	lastDrawn *Search    // the latest search for a drawn seed
	client    netip.Addr // that reads
}

func newWorld(files int, room int64) *world {
	w := &world{files: files, room: room, holding: map[Range]bool{}}
	w.Planner = New(Config{InFlight: 256 << 20, ReadAhead: 256 << 20}, w)
	w.now = fabric.Instant(0).Add(time.Hour)
	w.Step(w.now)
	return w
}

func (w *world) Fetch(b *Batch) {
	res := Result{}
	for _, r := range b.Ranges {
		w.Retain(r, Hold)
		res.Bytes = append(res.Bytes, r.Len)
	}
	w.pending = append(w.pending, func() { w.Done(w.now, b, res) })
}

func (w *world) Retain(r Range, how Retention) {
	if w.holding == nil || how == Rehold {
		return
	}
	if w.holding[r] == (how == Hold) {
		panic(fmt.Sprintf("%v gets retention %d twice", r, how))
	}
	w.holding[r] = how == Hold
}

func (w *world) List(dir fabric.Ino) {
	w.pending = append(w.pending, func() { w.Listed(dir, nil, false) })
}

func (w *world) Survey(c detect.Candidate) {
	files := make([]walk.Entry, w.files)
	for i := range files {
		files[i] = walk.Entry{Name: fmt.Sprintf("%08d.jpg", i), Ino: firstIno + fabric.Ino(i), Size: fileSize}
	}
	w.pending = append(w.pending, func() { w.Surveyed(w.now, c, flatInventory(files)) })
}

func (w *world) Search(s *Search) {
	w.searches++
	if s.Drawn != nil {
		w.lastDrawn = s
	}
	if !w.scan {
		s.Prefix = 0
	}
	finish := w.scan || w.numbers && s.Numbering != nil
	for (s.Drawn == nil || s.Drawn.Allowed <= w.drawn) && !s.Step() && (finish || s.Drawn != nil) {
		if w.seeds > 0 && s.Tried() >= w.seeds {
			break
		}
	}
	w.pending = append(w.pending, func() { w.Searched(s) })
}

func (w *world) Cached(Range) bool                      { return false }
func (w *world) Prepare([]Range)                        {}
func (w *world) Parse(fabric.Ino, prefetch.Kind, int64) {}
func (w *world) Space(int64) int64                      { return w.room }

func (w *world) settleDown() {
	for w.Step(w.now); len(w.pending) > 0; w.Step(w.now) {
		pending := w.pending
		w.pending = nil
		for _, f := range pending {
			f()
		}
	}
}

func access(now fabric.Instant, file int32) prefetch.Access {
	return prefetch.Access{At: now, Op: prefetch.Read, Ino: firstIno + fabric.Ino(file), Parent: setDir, Kind: prefetch.Image, Len: fileSize, Size: fileSize}
}

// readAll reads files and returns the share that was held.
func (w *world) readAll(files []int32) float64 {
	hits := 0
	for _, file := range files {
		a := access(w.now.Add(5*time.Millisecond), file)
		if w.holding[Range{Ino: a.Ino, Len: fileSize}] {
			hits++
		}
		w.Observe(&a)
		w.settleDown()
	}
	return float64(hits) / float64(len(files))
}

func TestNoSeedIsSoughtWhileEverythingIsCached(t *testing.T) {
	const n = 1000
	w, random := newWorld(n, 2*n*fileSize), rand.New(rand.NewPCG(1, 2))
	searchesInEpoch := func(hit prefetch.Hit) int {
		w.searches = 0
		for _, file := range random.Perm(n) {
			a := access(w.now.Add(5*time.Millisecond), int32(file))
			a.Hit = hit
			w.Observe(&a)
			w.settleDown()
		}
		return w.searches
	}
	searchesInEpoch(prefetch.Miss)
	searchesInEpoch(prefetch.Resident) // it may still use what was fetched ahead
	if got := searchesInEpoch(prefetch.Resident); got != 0 {
		t.Errorf("%d searches in an epoch without a miss", got)
	}
	if searchesInEpoch(prefetch.Miss) == 0 {
		t.Error("no search once files are missed again")
	}
}

func reload(t *testing.T, st State) State {
	t.Helper()
	data, err := st.Encode()
	if err == nil {
		st, err = DecodeState(data)
	}
	if err != nil {
		t.Fatal(err)
	}
	return st
}

func TestRestartInMidEpochKeepsTheHitRatio(t *testing.T) {
	const n = 4000
	for _, seeded := range []bool{false, true} {
		w := newWorld(n, n*fileSize*3/10)
		w.scan = seeded
		second := randperm.Perm(4, n)
		w.readAll(randperm.Perm(3, n))
		w.readAll(second[:n/2])
		restarted := newWorld(n, w.room)
		restarted.Restore(reload(t, w.State()))
		w.readAll(second[n/2:][:n/50])
		restarted.readAll(second[n/2:][:n/50])
		rest := second[n/2+n/50:]
		if before, after := w.readAll(rest), restarted.readAll(rest); after < 0.95*before || before < 0.8 {
			t.Errorf("seeded %v: hit ratio %.2f with a restart and %.2f without", seeded, after, before)
		}
	}
}

func TestIdleJobGivesBackTheCache(t *testing.T) {
	w := newWorld(500, 200*fileSize)
	w.readAll(randperm.Perm(1, 500)[:300])
	if w.retainer.held < 190*fileSize {
		t.Fatalf("%d bytes are held", w.retainer.held)
	}
	w.Step(w.now.Add(setIdle + time.Minute))
	for r, held := range w.holding {
		if held {
			t.Fatalf("%v is still held", r)
		}
	}
}

func TestColumnsOfLaterRowGroupsAreFetched(t *testing.T) {
	const chunk, ino = 512 << 10, 7
	w := newWorld(0, 1<<30)
	var members []format.Member
	for i := range int64(40) {
		members = append(members, format.Member{Off: i * chunk, Len: chunk, Column: int(i%10) + 1})
	}
	w.Observe(&prefetch.Access{At: w.now, Op: prefetch.Read, Ino: ino, Kind: prefetch.Parquet, Off: 3 * chunk, Len: 4096, Size: 41 * chunk})
	w.Parsed(ino, prefetch.Parquet, members)
	w.settleDown()
	for i, m := range members {
		if got := w.holding[Range{Ino: ino, Off: m.Off + chunk/2, Len: chunk / 2}]; got != (i%10 == 3) {
			t.Errorf("column chunk %d: fetched is %v", i, got)
		}
	}
}

func TestWeightsWithoutASuffixAreFetchedWhole(t *testing.T) {
	const size, ino = 64 << 20, 7
	for kind, whole := range map[prefetch.Kind]bool{prefetch.Safetensors: true, prefetch.NoSuffix: false} {
		w := newWorld(0, 1<<30)
		w.catalog.loose.account.Credit = size
		read := prefetch.Access{At: w.now, Op: prefetch.Read, Ino: ino, Len: 4096, Size: size, Hit: prefetch.Miss}
		w.Observe(&read)
		w.Parsed(ino, kind, nil)
		read.Off = size / 2
		w.Observe(&read)
		w.settleDown()
		if got := w.retainer.held > size*9/10; got != whole {
			t.Errorf("kind %d: %d of %d bytes were fetched", kind, w.retainer.held, size)
		}
	}
}

func TestWeightsAreRecognisedWhicheverRequestComesFirst(t *testing.T) {
	const size, ino, request = 64 << 20, 7, 32 << 10
	for name, offsets := range map[string][]int64{
		"the kernel's read-ahead overtakes the header": {request, 0},
		"the header is cached":                         {size / 4, size/4 + request},
	} {
		w := newWorld(0, 1<<30)
		w.catalog.loose.account.Credit = size
		read := prefetch.Access{At: w.now, Op: prefetch.Read, Ino: ino, Len: request, Size: size, Hit: prefetch.Miss}
		for _, read.Off = range offsets {
			w.Observe(&read)
		}
		w.Parsed(ino, prefetch.Safetensors, nil)
		read.Off = size / 2
		w.Observe(&read)
		w.settleDown()
		if w.retainer.held < size*9/10 {
			t.Errorf("%s: %d of %d bytes were fetched", name, w.retainer.held, size)
		}
	}
}

func TestStateGolden(t *testing.T) {
	const file = "testdata/state-v1.golden"
	order := randperm.Perm(9, 200)
	if golden.Updating() {
		w := newWorld(200, 60*fileSize)
		w.scan = true
		w.readAll(order[:100])
		data, _ := w.State().Encode()
		golden.File(t, file, data)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	st, err := DecodeState(data)
	if err != nil || len(st.Sets) != 1 {
		t.Fatal(len(st.Sets), err)
	}
	if s := st.Sets[0]; s.Root != setDir || !slices.Equal(s.Seeds, []uint32{9}) || !s.Read.has(order[99]) || !s.Residual.has(order[100]) {
		t.Errorf("decoded %+v", s)
	}
	if again, _ := st.Encode(); !bytes.Equal(again, data) {
		t.Error("the state is encoded differently now")
	}
	for _, at := range []int{0, 4, 8, len(data) / 2} {
		damaged := slices.Clone(data)
		damaged[at]++
		if _, err := DecodeState(damaged); err == nil {
			t.Errorf("a change of byte %d is not noticed", at)
		}
	}
}

// largeWorld has found the order of a job on 1.3 million files.
func largeWorld() (*world, []int32) {
	const n = 1_300_000
	w := newWorld(n, n*fileSize*3/10)
	w.holding, w.scan = nil, true
	order := randperm.Perm(1, n)
	w.run(loader{1, 1, 1}.openings(order[:2000], 0))
	return w, order[2000:]
}

func TestLargeDataSetCostsLittle(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("memory is measured without the race detector, which the short run has")
	}
	heap := func() uint64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before := heap()
	w, order := largeWorld()
	if used := heap() - before - 4*uint64(len(order)); used > 128<<20 || w.catalog.sets[0].orders.Len() != 2 {
		t.Errorf("%d MiB of state for %d schedules, want at most 128 MiB for two", used>>20, w.catalog.sets[0].orders.Len())
	}
	allocs := testing.AllocsPerRun(100_000, func() {
		a := access(w.now.Add(time.Millisecond), order[0])
		order = order[1:]
		w.Observe(&a)
	})
	if allocs > 0 {
		t.Errorf("Observe allocates %v times", allocs)
	}
}

// BenchmarkObserve measures a read that is the first of its file, which is the dearest kind.
func BenchmarkObserve(b *testing.B) {
	w, order := largeWorld()
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		a := access(w.now.Add(time.Millisecond), order[i%len(order)])
		w.Observe(&a)
	}
}
