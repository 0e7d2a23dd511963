package plan

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestRangesGolden(t *testing.T) {
	text, err := os.ReadFile("testdata/plan-v2.json")
	if err != nil {
		t.Fatal(err)
	}
	doc, err := Parse(text, "")
	if err != nil {
		t.Fatal(err)
	}
	const size = 66_000
	tr := newTree(t, "d/a/b", "d/c")
	fs := tr.As(fabric.Root())
	for _, name := range []string{"d/a/b", "d/c"} {
		if _, err := fs.SetAttr(t.Context(), tr.inos[name], fabric.SetAttr{Set: fabric.SetSize, Size: size}); err != nil {
			t.Fatal(err)
		}
	}
	files, result, err := doc.Resolve(t.Context(), fs)
	want := []File{
		{Ino: tr.inos["d/c"], Parent: tr.inos["d"], Size: size, Off: 4096, Len: 100},
		{Ino: tr.inos["d/a/b"], Parent: tr.inos["d/a"], Size: size, Len: 32768},
		{Ino: tr.inos["d/c"], Parent: tr.inos["d"], Size: size, Off: 65000, Len: 1000},
	}
	if err != nil || !slices.Equal(files, want) || result.Files != 3 || result.Bytes != 33868 || result.Skipped != 2 {
		t.Errorf("got %+v, %+v, %v", files, result, err)
	}
}

func TestUnplannedGolden(t *testing.T) {
	text, err := os.ReadFile("testdata/plan-v3.json")
	if err != nil {
		t.Fatal(err)
	}
	doc, err := Parse(text, "")
	if err != nil || doc.Unplanned != "iterable" {
		t.Fatalf("got %+v, %v", doc, err)
	}
	tr := newTree(t, "d/c")
	if files, _, err := doc.Resolve(t.Context(), tr.As(fabric.Root())); err != nil || !slices.Equal(files, []File{{Ino: tr.inos["d"]}}) {
		t.Errorf("got %+v, %v", files, err)
	}
}

func TestBadRangesAreRefused(t *testing.T) {
	const head = `{"version":2,"files":["a"],"ranges":`
	for text, want := range map[string]string{
		`{"unplanned":"order"}`:                            "needs version 3",
		`{"version":3,"unplanned":"order","files":["a"]}`:  "neither files",
		`{"version":4,"files":["a"]}`:                      "version must be",
		`{"files":["a"],"ranges":[0,0,1]}`:                 "need version 2",
		`{"version":2,"sampler":{"n":1},"ranges":[0,0,1]}`: "need version 2 and files",
		head + `[]}`:            "three numbers",
		head + `[0,0]}`:         "three numbers",
		head + `[0,0,1.5]}`:     "cannot unmarshal",
		head + `[0,0,1,1,0,1]}`: "range 1: file",
		head + `[0,-1,1]}`:      "not a part",
		head + `[0,0,0]}`:       "not a part",
		head + `[0,9223372036854775807,9223372036854775807]}`: "not a part",
	} {
		if _, err := Parse([]byte(text), "job"); fabric.CodeOf(err) != fabric.Invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", text, err, want)
		}
	}
	var r Ranges
	if err := r.UnmarshalJSON([]byte("[" + strings.Repeat("0,", 3*MaxFiles) + "0]")); fabric.CodeOf(err) != fabric.TooBig {
		t.Errorf("too many ranges: got %v", err)
	}
}
