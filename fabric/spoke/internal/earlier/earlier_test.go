package earlier_test

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric/spoke/internal/earlier"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

func fileOf(name, size int) earlier.File {
	return earlier.File{Root: storage.Ref{Sum: [32]byte{byte(name), byte(name >> 8)}, Len: 1}, Size: int64(size)}
}

func TestChoose(t *testing.T) {
	const size = 100_000
	weights := local.Weights(1, size, 2)
	near, far := local.Step(2, weights, 0.01), local.Step(3, weights, 2)
	other := local.Weights(4, size, 2)
	sparse := func(p []byte) []byte { return slices.Concat(p[:size/2], make([]byte, size/2)) }
	for _, c := range []struct {
		name       string
		later      []byte
		candidates [][]byte
		want       int // -1 for none
		shift      int64
	}{
		{"the closest version", weights, [][]byte{other, far, near}, 2, 0},
		{"a distant version", weights, [][]byte{other, far}, 1, 0},
		{"the first of equals", weights, [][]byte{near, near}, 0, 0},
		{"a longer header", weights, [][]byte{slices.Concat(make([]byte, 64), near)}, 0, 64},
		{"a shorter header", weights, [][]byte{near[8:]}, 0, -8},
		{"a file that is still growing", weights[:size/5], [][]byte{near}, 0, 0},
		{"a growing file with a shorter header", weights[:size/5], [][]byte{other, slices.Concat(make([]byte, 1000), far)}, 1, 1000},
		{"a growing file with a longer header", weights[:size/5], [][]byte{near[8:]}, 0, -8},
		{"a version of one part", slices.Concat(weights[:size/4], other[size/4:]), [][]byte{near}, 0, 0},
		{"unrelated weights", weights, [][]byte{other}, -1, 0},
		{"unrelated values in fp32", local.Weights(5, size, 4), [][]byte{local.Weights(6, size, 4)}, -1, 0},
		{"shared zeros", sparse(weights), [][]byte{sparse(other)}, -1, 0},
		{"a version that is not cached", weights, [][]byte{nil}, -1, 0},
	} {
		var files []earlier.File
		for i, content := range c.candidates {
			files = append(files, fileOf(i, len(content)))
		}
		read := func(f earlier.File, p []byte, off int64) bool {
			content := c.candidates[f.Root.Sum[0]]
			return off >= 0 && off <= f.Size && copy(p, content[off:]) == len(p)
		}
		var samples []earlier.Sample
		for _, off := range []int{len(c.later) / 16, len(c.later) / 2, len(c.later) / 8 * 7} {
			samples = append(samples, earlier.SampleOf(c.later[off:], int64(off)))
		}
		got, found := earlier.Choose(int64(len(c.later)), samples, files, read)
		if found != (c.want >= 0) || found && got != (earlier.Match{File: files[c.want], Shift: c.shift}) {
			t.Errorf("%s: chose %v, %v", c.name, got, found)
		}
	}
}

func TestCandidates(t *testing.T) {
	const size = 100 << 20
	var r earlier.Recent
	old, longer, large, small, later := fileOf(1, size), fileOf(2, size+64), fileOf(3, 2*size), fileOf(4, size/2), fileOf(5, size)
	for _, f := range []earlier.File{old, longer, large, small, later, old} {
		r.Add(f)
	}
	if got := r.CandidatesToFetch(r.Add(later)); !slices.Equal(got, []earlier.File{longer, old}) {
		t.Errorf("for a complete file: %v", got)
	}
	r.Forget(longer)
	if got := r.CandidatesToSend(size); !slices.Equal(got, []earlier.File{later, old, large}) {
		t.Errorf("for a growing file: %v", got)
	}
	for i := range 2000 {
		r.Add(fileOf(10+i, size))
	}
	if got := r.CandidatesToSend(size); len(got) != 1024 {
		t.Errorf("%d candidates", len(got))
	}
}

func TestADataSetDisplacesNoModel(t *testing.T) {
	var r earlier.Recent
	loaded, saved := fileOf(1, 1<<30), fileOf(2, 2<<30)
	r.Add(loaded)
	r.Known.Add(saved, true)
	for i := range 60_000 {
		r.Add(fileOf(10+i, 100<<20+1000*i))
	}
	list, _ := r.Known.EncodeSince(0)
	var restarted earlier.Recent
	if err := restarted.Known.AddEncoded(list); err != nil {
		t.Fatal(err)
	}
	for _, r := range []*earlier.Recent{&r, &restarted} {
		if got := r.CandidatesToFetch(r.Add(fileOf(3, 1<<30))); !slices.Equal(got, []earlier.File{loaded}) {
			t.Errorf("for a load: %v", got)
		}
		if got := r.CandidatesToSend(8 << 20); got[0] != saved {
			t.Errorf("a save is first compared with %v", got[0])
		}
	}
}

func TestTheListIsBoundedAndKeepsItsFormat(t *testing.T) {
	var k earlier.Known
	k.Add(fileOf(1, 5<<20), true)
	k.Add(fileOf(2, 6<<20), false)
	list, _ := k.EncodeSince(0)
	golden.Format(t, "testdata/versions-v1.golden", list)
	for _, bad := range [][]byte{nil, list[:len(list)-1], append([]byte{2}, list[1:]...)} {
		if new(earlier.Known).AddEncoded(bad) == nil {
			t.Errorf("%x passes", bad)
		}
	}
	for i := range 140_000 {
		k.Add(fileOf(3, 7<<20+5000*i), false)
	}
	if _, files := k.Last(); files > 1<<17 || len(k.About(5<<20)) > 0 || len(k.Written()) > 0 {
		t.Errorf("it has %d files, and of the oldest %v", files, k.About(5<<20))
	}
}

func TestOnlyFilesOfTheSizeOfAFailedSearchAreDoubtful(t *testing.T) {
	const shard, model = 100 << 20, 300 << 20
	var r earlier.Recent
	search := func(f earlier.File, found *earlier.Match) (wasDoubtful bool) {
		seen := r.Add(f)
		seen.BeginSearch()
		seen.EndSearch(found, len(r.CandidatesToFetch(seen)))
		return seen.Doubtful
	}
	got := []bool{
		search(fileOf(1, shard), nil), search(fileOf(2, shard), nil), search(fileOf(3, model), nil),
		search(fileOf(4, shard), &earlier.Match{}), search(fileOf(5, shard), nil),
	}
	if want := []bool{false, false, false, true, false}; !slices.Equal(got, want) {
		t.Errorf("doubtful: %v, want %v", got, want)
	}
}
