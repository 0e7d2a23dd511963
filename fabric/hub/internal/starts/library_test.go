package starts

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/internal/golden"
)

// reading returns a list that reads the files with the given numbers.
func reading(files ...[]int) *startlist.List {
	l := &startlist.List{Names: []startlist.Name{{}}}
	for _, n := range slices.Concat(files...) {
		l.Steps = append(l.Steps, startlist.Step{Op: startlist.Read, Name: int32(len(l.Names)), Len: 1})
		l.Names = append(l.Names, startlist.Name{Name: fmt.Sprint("file", n), Size: 1})
	}
	return l
}

func span(from, to int) (files []int) {
	for n := from; n < to; n++ {
		files = append(files, n)
	}
	return files
}

func (lib *Library) after(files []int, known ...uint64) *Stored {
	m, _ := lib.Find(&startlist.Query{Known: known, MaxBytes: math.MaxInt64}, reading(files).Keys())
	return m.Stored
}

func TestAJobGetsTheListThatItsLatestReadsFitBest(t *testing.T) {
	var lib Library
	first, second := Prepare("a", reading(span(0, 100), span(100, 200))), Prepare("a", reading(span(0, 100), span(200, 300)))
	var strided []int
	for n := range 5000 {
		strided = append(strided, n*1237%5000)
	}
	for _, s := range []*Stored{first, second, Prepare("a", reading(strided))} {
		if !lib.Add(s) {
			t.Fatal("a new list was not kept")
		}
	}
	for name, c := range map[string]struct{ got, want *Stored }{
		"the common part":       {lib.after(span(10, 14)), second},
		"the same, asked again": {lib.after(span(10, 14), second.id), first},
		"the first job's own":   {lib.after(span(98, 102)), first},
		"unknown files before":  {lib.after([]int{9000, 9001, 250, 251}), second},
		"an unknown file last":  {lib.after([]int{250, 251, 9000}), nil},
		"one file":              {lib.after([]int{9000, 250}), nil},
	} {
		if c.got != c.want {
			t.Errorf("%s: got the wrong list", name)
		}
	}
	if _, ok := lib.Find(&startlist.Query{MaxBytes: 100}, reading(span(10, 14)).Keys()); ok {
		t.Error("a list was found that is longer than the query allows")
	}
}

func TestManyStartsOfOneJobLeaveOneList(t *testing.T) {
	var lib Library
	for node := range 100 {
		lib.Add(Prepare(fmt.Sprint(node), reading(span(0, 500), []int{1000 + node})))
	}
	longer := Prepare("a", reading(span(0, 600)))
	if lib.Add(longer); len(lib.lists) != 1 || lib.lists[0] != longer {
		t.Errorf("%d lists, want only the longer one", len(lib.lists))
	}
}

func TestASpokeThatSendsManyListsDisplacesOnlyItsOwn(t *testing.T) {
	for _, c := range []struct{ lists, steps int }{{MaxLists + 20, 8}, {40, startlist.MaxSteps - 1}} {
		var lib Library
		quiet := Prepare("quiet", reading(span(-100, 0)))
		lib.Add(quiet)
		for n := range c.lists {
			lib.Add(Prepare("busy", reading(span(n*c.steps, (n+1)*c.steps))))
		}
		if lib.Bytes() > MaxBytes || len(lib.lists) > min(MaxLists, c.lists) {
			t.Errorf("%d lists of %d bytes are kept", len(lib.lists), lib.Bytes())
		}
		last := c.lists * c.steps
		if lib.after(span(-50, -47)) != quiet || lib.after(span(0, 3)) != nil || lib.after(span(last-3, last)) == nil {
			t.Errorf("lists of %d steps: want the quiet spoke's and the busy one's last, but not its first", c.steps)
		}
	}
}

func TestASavedLibraryHasTheSameLists(t *testing.T) {
	var lib Library
	lib.Add(Prepare("east", reading(span(0, 3))))
	lib.Add(Prepare("west", reading(span(3, 6))))
	p := lib.Encode()
	golden.Format(t, "testdata/library-v1.golden", p)
	loaded, err := Decode(p)
	if s := loaded.after(span(3, 5)); err != nil || s == nil || s.id != lib.lists[1].id || s.spoke != "west" {
		t.Errorf("found %+v, %v", s, err)
	}
	for i := range p {
		damaged := slices.Clone(p)
		damaged[i] ^= 1
		for _, bad := range [][]byte{damaged, p[:i]} {
			if _, err := Decode(bad); err == nil {
				t.Fatalf("a fault at byte %d was not noticed", i)
			}
		}
	}
}

func TestTheRangesOfALibraryDoNotApplyToAnotherVersion(t *testing.T) {
	const large = 4 * startlist.Region
	read := func(off, length int64) startlist.Step {
		return startlist.Step{Op: startlist.Read, Off: off, Len: length}
	}
	for _, c := range []struct {
		step      startlist.Step
		then, now int64
		wantLen   int64 // 0 if the step is left out
	}{
		{read(0, 100), 100, 300, 300}, {read(0, 100), 100, large, 0}, {read(4096, 4096), large, large, 4096},
		{read(4096, 4096), large, large + 1, 0}, {read(4096, 4096), large, 100, 0}, {read(large, 4096), large, large, 0},
	} {
		if got, ok := fit(c.step, c.then, c.now); ok != (c.wantLen > 0) || ok && got.Len != c.wantLen {
			t.Errorf("%+v: got %+v, %v", c, got, ok)
		}
	}
}
