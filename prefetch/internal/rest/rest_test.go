package rest

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// Each wait pays for 4 MB.
const trip, perWait = 100 * time.Millisecond, 4_000_000

// reader is a tree and a program that waits in it. The directory n has the subdirectories 10n+1 to 10n+fanOut, down to
// the given depth, and the files 1000n to 1000n+files-1. Those with odd numbers are headers, and the others modules.
type reader struct {
	Ledger
	terms                Terms
	now                  fabric.Instant
	depth, fanOut, files int
	size, listedSize     int64
	data                 bool
	tooLarge             fabric.Ino
	private              map[fabric.Ino]uint32 // directories, with their owners
	listed               []fabric.Ino
}

func newReader(files int, size int64) *reader {
	return &reader{terms: Terms{Rate: 10e6, Room: 1 << 40}, now: fabric.Instant(0).Add(time.Hour), depth: 3, fanOut: 3, files: files, size: size}
}

func nameOf(file fabric.Ino) string { return fmt.Sprint(file, []string{".pyc", ".h"}[file%2]) }

func (r *reader) entries(dir fabric.Ino) (all []walk.Entry) {
	for i := range fabric.Ino(r.files) {
		all = append(all, walk.Entry{Name: nameOf(i), Ino: 1000*dir + i, Size: cmp.Or(r.listedSize, r.size)})
	}
	for i := 1; i <= r.fanOut && len(fmt.Sprint(dir)) < r.depth; i++ {
		sub := walk.Entry{Ino: 10*dir + fabric.Ino(i), Dir: true}
		sub.Owner, sub.Private = r.private[sub.Ino]
		all = append(all, sub)
	}
	return all
}

// wait waits for some files, one after the other, and answers the listings that the ledger asks for.
func (r *reader) wait(files ...fabric.Ino) {
	for _, file := range files {
		dir := file / 1000
		a := prefetch.Access{Ino: file, Parent: dir, Above: [3]fabric.Ino{dir / 10, dir / 100}, Size: r.size, Kind: prefetch.KindOf(nameOf(file))}
		r.now = r.now.Add(trip)
		r.Waited(&a, Wait{End: r.now, Took: trip, Data: r.data}, r.terms)
		for range r.depth + 1 {
			r.now = r.now.Add(reviewEvery)
			r.Review(r.now, r.terms)
			for dir, ok := r.NextListing(); ok; dir, ok = r.NextListing() {
				r.listed = append(r.listed, dir)
				r.Listed(dir, r.entries(dir), dir != r.tooLarge)
			}
		}
	}
}

func (r *reader) fetch() (files []fabric.Ino) {
	for f, ok := r.Next(r.terms); ok; f, ok = r.Next(r.terms) {
		files = append(files, f.Ino)
		r.Offered(f.Ino)
	}
	return files
}

// modules returns the first modules of some directories, in turns.
func modules(count int, dirs ...fabric.Ino) (files []fabric.Ino) {
	for i := range count {
		files = append(files, 1000*dirs[i%len(dirs)]+fabric.Ino(i/len(dirs)*2))
	}
	return files
}

func TestAFileIsFetchedOnceItsWaitsPayForIt(t *testing.T) {
	for _, c := range []struct {
		size  int64
		waits int
	}{{2 << 20, minWaits}, {10*perWait - fileCharge, 10}} {
		r := newReader(1, c.size)
		r.wait(slices.Repeat([]fabric.Ino{1000}, c.waits-1)...)
		early := r.fetch()
		r.wait(1000)
		if got := r.fetch(); len(early) > 0 || len(got) != 1 {
			t.Errorf("%d bytes: %v were fetched before wait %d, and %v after it", c.size, early, c.waits, got)
		}
	}
}

func TestADirectoryGetsOnlyTheSuffixThatWasWaitedFor(t *testing.T) {
	r := newReader(20, 10_000)
	r.wait(modules(minWaits-1, 11)...)
	if len(r.listed) > 0 {
		t.Errorf("%v were listed too soon", r.listed)
	}
	r.wait(11018)
	if got := r.fetch(); !slices.Equal(got, modules(10, 11)) {
		t.Errorf("fetched %v", got)
	}
}

func TestATreeIsFetchedOnlyAsHighAsItsWaitsAreSpread(t *testing.T) {
	r := newReader(40, 10_000)
	r.wait(modules(2*minTreeWaits, 111, 112)...)
	got := r.fetch()
	slices.Sort(got)
	want := modules(4*20, 11, 111, 112, 113)
	slices.Sort(want)
	if !slices.Equal(got, want) || slices.Contains(r.listed, 1) {
		t.Errorf("listed %v, and fetched %v", r.listed, got)
	}
}

func TestWaitsBoundTheBytesOfAllBetsTogether(t *testing.T) {
	r, fetched := newReader(60, 1<<20), 0
	for i, file := range modules(120, 111, 112, 121, 12, 133) {
		r.wait(file)
		fetched += len(r.fetch())
		if int64(fetched)*r.size > int64(i+1)*perWait {
			t.Fatalf("%d waits have paid for %d files", i+1, fetched)
		}
	}
	if fetched != 13*30 {
		t.Errorf("%d files were fetched, want the whole tree", fetched)
	}
}

func TestWaitsBoundTheListings(t *testing.T) {
	r := newReader(999, 1)
	r.depth, r.fanOut = 6, 9
	r.terms.Rate /= 10
	r.wait(modules(minTreeWaits, 11, 12)...)
	if most := minTreeWaits*perWait/10/(999*fileCharge) + maxListings*2; len(r.listed) > most {
		t.Errorf("%d directories were listed, want at most %d", len(r.listed), most)
	}
}

func TestNothingIsFetchedWithoutAReason(t *testing.T) {
	for name, read := range map[string]func(*reader){
		"it does not fit": func(r *reader) {
			r.terms.Room = 100_000
			r.wait(modules(100, 11, 12)...)
		},
		"its size is not known": func(r *reader) {
			r.tooLarge = 11
			r.wait(modules(100, 11)...)
		},
		"the waits are far apart": func(r *reader) {
			for _, file := range modules(100, 11) {
				r.now = r.now.Add(maxPause)
				r.wait(file)
			}
		},
		"one small file waits": func(r *reader) { r.wait(slices.Repeat([]fabric.Ino{11000}, 100)...) },
		"each large file has a few waits": func(r *reader) {
			r.size = 2 << 20
			for _, file := range modules(100, 11) {
				r.wait(slices.Repeat([]fabric.Ino{file}, minWaits-1)...)
			}
		},
		"the link turns out to be slow": func(r *reader) {
			r.wait(modules(minWaits, 11)...)
			r.terms.Rate /= 100
		},
		"the reader is gone": func(r *reader) {
			r.wait(modules(minWaits, 11)...)
			r.Expire(r.now.Add(maxPause))
		},
	} {
		r := newReader(200, 10_000)
		read(r)
		if got := r.fetch(); len(got) > 0 {
			t.Errorf("%s: %d files were fetched", name, len(got))
		}
	}
}

func TestWaitsThatOverlapCountOnce(t *testing.T) {
	var tally Tally
	now, terms := fabric.Instant(0).Add(time.Hour), Terms{Rate: 10e6, Room: 1 << 40}
	for range 100 { // ten readers
		now = now.Add(trip / 10)
		tally.Add(Wait{End: now, Took: trip})
	}
	if !tally.Pays(0, 10*perWait, terms) || tally.Pays(0, 11*perWait, terms) {
		t.Errorf("ten round trips count as %v", tally.waited)
	}
}

// On a busy spoke some reader always waits, and a bet may never get its room.
func TestABetThatIsStuckDoesNotKeepOldListings(t *testing.T) {
	r := newReader(20, 10_000)
	for end := r.now.Add(maxAge + maxPause); r.now < end; r.now = r.now.Add(maxPause / 2) {
		r.wait(modules(10, 11)...)
	}
	if len(r.listed) != 2 {
		t.Errorf("listed %v, want the directory twice", r.listed)
	}
}

// PyTorch's wheel has a directory of 7,000 headers.
func TestADirectoryThatIsTooLargeIsLeftOutOfItsTree(t *testing.T) {
	r := newReader(40, 10_000)
	r.tooLarge = 113
	r.wait(modules(2*minTreeWaits, 111, 112)...)
	if got := r.fetch(); len(got) != 3*20 {
		t.Errorf("fetched %v", got)
	}
}

func TestATreeLeavesOutThePrivateDirectoriesOfOthers(t *testing.T) {
	const reader, other = 1000, 1001
	r := newReader(20, 10_000)
	r.private = map[fabric.Ino]uint32{11: reader, 122: reader, 13: other}
	r.wait(modules(minTreeWaits, 111, 121)...)
	fetched := map[fabric.Ino]bool{}
	for _, file := range r.fetch() {
		fetched[file/1000] = true
	}
	if !fetched[112] || !fetched[122] || fetched[13] || fetched[131] || slices.Contains(r.listed, 13) {
		t.Errorf("the directories %v were listed, and %v fetched", r.listed, fetched)
	}
}

func TestALargeBetOnDataNeedsManyMissesAndTakesOnlySmallFiles(t *testing.T) {
	for size, want := range map[int64]int{100_000: 200, 2 << 20: 0} {
		r := newReader(400, 10_000)
		r.data, r.listedSize = true, size
		files := modules(minDataMisses, 11)
		r.wait(files[1:]...)
		if got := r.fetch(); len(got) > 0 {
			t.Errorf("%d files were fetched too soon", len(got))
		}
		r.wait(files[0])
		if got := r.fetch(); len(got) != want {
			t.Errorf("%d files of %d bytes were fetched, want %d", len(got), size, want)
		}
	}
}

func TestCodeIsToldFromData(t *testing.T) {
	for name, want := range map[string][2]bool{ // if it is not executable, and if it is
		"nn.cpython-314.pyc": {true, true},
		"libcudnn.so.9.1.0":  {true, true},
		"__0_0.distcp":       {true, true},
		"python3.14":         {false, true},
		"ffmpeg":             {false, true},
		"results.db":         {false, false},
		"so.so.jpg":          {false, false},
	} {
		for i, want := range want {
			if got := IsCode(&prefetch.Access{Kind: prefetch.KindOf(name), Executable: i == 1}); got != want {
				t.Errorf("%s, executable %v: got %v", name, i == 1, got)
			}
		}
	}
}
