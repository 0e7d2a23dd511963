package planner

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/format"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// unruly is a namespace whose answers come late, out of order or not at all, and whose files change.
type unruly struct {
	*Planner
	rand    *rand.Rand
	sizes   []int64 // by file; file i is in directory 1 + i%dirs
	holds   map[Range]int
	pending []func()
}

const dirs = 6

func (u *unruly) later(f func()) { u.pending = append(u.pending, f) }

func (u *unruly) Fetch(b *Batch) {
	var res Result
	for _, r := range b.Ranges {
		u.holds[r]++
		res.Bytes = append(res.Bytes, u.rand.Int64N(2*r.Len))
	}
	if u.rand.IntN(10) == 0 {
		res = Result{}
	}
	u.later(func() { u.Done(u.now, b, res) })
}

func (u *unruly) Cached(Range) bool { return u.rand.IntN(2) == 0 }

func (u *unruly) Prepare([]Range) {}

func (u *unruly) Retain(r Range, how Retention) {
	u.holds[r] += [...]int{Hold: 1, Unhold: -1, Release: -1}[how]
}

func (u *unruly) List(dir fabric.Ino) {
	var entries []walk.Entry
	for i := int(dir) - 1; i < len(u.sizes) && dir <= dirs; i += dirs {
		entries = append(entries, walk.Entry{Name: "f", Ino: firstIno + fabric.Ino(i), Size: u.sizes[i]})
	}
	entries = append(entries, walk.Entry{Name: "d", Ino: 1 + fabric.Ino(u.rand.IntN(dirs)), Dir: true})
	u.later(func() { u.Listed(dir, entries, u.rand.IntN(10) > 0) })
}

func (u *unruly) Survey(c detect.Candidate) {
	var files []walk.Entry
	for i, size := range u.sizes {
		if (c.Recursive || fabric.Ino(1+i%dirs) == c.Root) && u.rand.IntN(20) > 0 {
			files = append(files, walk.Entry{Ino: firstIno + fabric.Ino(i), Size: size})
		}
	}
	u.later(func() { u.Surveyed(u.now, c, flatInventory(files)) })
}

func (u *unruly) Search(s *Search) {
	s.Step()
	u.later(func() { u.Searched(s) })
}

func (u *unruly) Parse(ino fabric.Ino, _ prefetch.Kind, size int64) {
	u.later(func() {
		u.Parsed(ino, prefetch.Parquet, []format.Member{{Len: size / 2, Column: 1}, {Off: size / 2, Len: size / 2, Column: 1}})
	})
}

func (u *unruly) Space(int64) int64 { return 1 << (20 + u.rand.IntN(10)) }

func (u *unruly) answerOne() {
	i := u.rand.IntN(len(u.pending))
	f := u.pending[i]
	u.pending[i], u.pending = u.pending[len(u.pending)-1], u.pending[:len(u.pending)-1]
	f()
}

// Whatever happens, the planner does not panic, and in the end has given back all that it held.
func TestHoldsBalanceUnderRandomEvents(t *testing.T) {
	testenv.Long(t)
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		u := &unruly{rand: r, sizes: make([]int64, 20+r.IntN(600)), holds: map[Range]int{}}
		u.Planner = New(Config{InFlight: 64 << 20, ReadAhead: 16 << 20}, u)
		size := func() int64 { return r.Int64N(1 << (10 + r.IntN(17))) }
		for i := range u.sizes {
			u.sizes[i] = size()
		}
		kind, mode, file := prefetch.Kind(seed%6), prefetch.Mode(0), 0
		for range 3000 {
			if file = (file + 1) % len(u.sizes); seed%3 > 0 && r.IntN(int(seed%3)*3-2) == 0 {
				file = r.IntN(len(u.sizes))
			}
			switch r.IntN(300) {
			case 0:
				mode = prefetch.Mode(r.IntN(4))
			case 1, 2, 3:
				u.sizes[file] = size()
			case 4:
				plan := prefetch.Plan{Job: string(rune('a' + r.IntN(2)))}
				for i := range 1 + r.IntN(200) {
					n := (file + i) % len(u.sizes)
					plan.Files = append(plan.Files, prefetch.PlanFile{Ino: firstIno + fabric.Ino(n), Size: u.sizes[n]})
					if f := &plan.Files[i]; file%3 == 0 {
						f.Off, f.Len = r.Int64N(f.Size+1), 1+r.Int64N(2<<20)
					}
				}
				u.Submit(u.now, plan)
			case 5:
				u.now = u.now.Add(time.Duration(r.IntN(100)) * time.Second)
				u.Report(u.now)
				u.Explain(firstIno + fabric.Ino(file))
				reload(t, u.State())
			}
			a := prefetch.Access{At: u.now.Add(time.Millisecond), Ino: firstIno + fabric.Ino(file), Parent: fabric.Ino(1 + file%dirs),
				Above: [3]fabric.Ino{dirs + 1}, Size: u.sizes[file], Kind: kind, Mode: mode, Hit: prefetch.Hit(r.IntN(3)),
				Process: []uint32{0, uint32(1 + file%2), r.Uint32N(3)}[seed%3]}
			for _, a.Op = range []prefetch.Op{prefetch.Open, prefetch.Read, prefetch.Wait, prefetch.Read} {
				a.Off, a.Len = int64(r.IntN(2))*r.Int64N(a.Size+10), r.Int64N(1<<20)
				u.Observe(&a)
			}
			for u.Step(u.now); len(u.pending) > r.IntN(8); {
				u.answerOne()
			}
		}
		for round := 0; round < 1000 && (u.Busy() || len(u.pending) > 0); round++ {
			for u.Step(u.now.Add(2 * setIdle)); len(u.pending) > 0; {
				u.answerOne()
			}
		}
		for held, n := range u.holds {
			if n != 0 {
				t.Fatalf("seed %d: %v is held %d times", seed, held, n)
			}
		}
		if u.retainer.held != 0 {
			t.Fatalf("seed %d: %d bytes are held", seed, u.retainer.held)
		}
	}
}
