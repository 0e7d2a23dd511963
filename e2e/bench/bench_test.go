package bench

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// TestMain lets the test binary be the router of a link.
func TestMain(m *testing.M) {
	if os.Getenv(routerEnv) != "" {
		os.Exit(Main())
	}
	os.Exit(harness.Main(testenv.LongPackage(m)))
}

var form = regexp.MustCompile(`^figure [a-z][a-z0-9-]+ (-|[0-9.]+) [A-Za-z/]+ target(<=|>=)[0-9.]+ (ok|short|unmeasured: .+)( [a-z]+=[0-9]+)*( peer absent)?$`)

// The whole benchmark on a tiny data set: all lines are there and well formed; what is read is held
// against its hash within.
func TestRun(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes and takes a while")
	}
	if err := errors.Join(fuse.Available(), linkable()); err != nil {
		if os.Getenv("SPOKEFS_REQUIRE_TOOLS") == "1" {
			t.Fatal(err)
		}
		t.Skip(err)
	}
	bin, err := harness.Binary()
	if err != nil {
		t.Fatal(err)
	}
	r, err := Run(t.Context(), Config{
		Binary: bin, Scale: 0.002, Mbit: 500, Spokes: 1, Least: 20 * time.Millisecond, Log: t.Output(),
	})
	if err != nil {
		t.Fatal(err)
	}
	want := reportOrder
	var got []string
	for _, l := range r.Lines() {
		if !form.MatchString(l) {
			t.Errorf("not a figure: %s", l)
		}
		got = append(got, strings.Fields(l)[1])
	}
	if !slices.Equal(got, want) {
		t.Errorf("figures %v, want %v", got, want)
	}
	for _, f := range r.figures {
		for _, c := range f.conditions {
			if c.absent == "" && c.value <= 0 && c.target != 0 || f.id == lostFsyncs && c.value != 0 {
				t.Errorf("%s, %s: %v", f.id, c.what, c.value)
			}
		}
	}
}

func TestLines(t *testing.T) {
	for want, f := range map[string]figure{
		"figure warm-nfs-read 1.27 ratio target>=1 ok": {id: warmNFSRead, conditions: []condition{{value: 1.27, unit: "ratio", target: 1}}},
		// The condition that misses most speaks, whichever way its target lies.
		"figure first-copy 0.50 busy target>=0.95 short": {id: firstCopy, conditions: []condition{
			{value: 1.2, unit: "ratio", target: 1.03, most: true}, {value: 0.5, unit: "busy", target: 0.95}}},
		"figure warm-small-files 0.80 ratio target>=0.70 ok peer absent": {id: warmSmallFiles, conditions: []condition{
			{value: 0.8, unit: "ratio", target: 0.7}, {unit: "ratio", target: 3, peer: true, absent: noPeer}}},
		"figure create-rate 9000 creates/s target>=8000 short voters=1": {id: createRate, note: "voters=1", conditions: []condition{{value: 9000, unit: "creates/s", target: 8000}}},
		"figure cold-first-byte - ms target<=55 unmeasured: not root":   {id: coldFirstByte, conditions: []condition{{unit: "ms", target: 55, most: true, absent: "not root"}}},
		"figure first-copy 1.0341 ratio target<=1.03 short":             {id: firstCopy, conditions: []condition{{value: 1.0341, unit: "ratio", target: 1.03, most: true}}},
		"figure cached-read 3 allocs target<=0 short":                   {id: cachedRead, conditions: []condition{{value: 3, unit: "allocs", most: true}}},
	} {
		if got := f.line(); got != want || !form.MatchString(got) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// The data set is the same on every machine.
func TestDataIsDeterministic(t *testing.T) {
	d := newData(0.002, 1)
	h := xxh3.New()
	for _, f := range d.all() {
		h.WriteString(f.path)
		h.Write(f.content())
	}
	sum := h.Sum128().Bytes()
	if got := hex.EncodeToString(sum[:]); got != wantData {
		t.Errorf("the data set is %s now: figures are not comparable with those before", got)
	}
}

const wantData = "80de9b0811d6639f405fe02e3bb31838"

// What it looks like: a mean of 110 KB, and as much to compress and to find again as image folders
// have.
func TestDataIsLikeAnImageFolder(t *testing.T) {
	d := newData(0.02, 1)
	dir := t.TempDir()
	small := refs(d.small)
	if err := write(dir, small); err != nil {
		t.Fatal(err)
	}
	unique, err := newBound().add(dir, small)
	if err != nil {
		t.Fatal(err)
	}
	all := bytesOf(small)
	if mean := all / int64(len(small)); mean < 90_000 || mean > 130_000 {
		t.Errorf("files have %d bytes in the mean", mean)
	}
	if left := float64(unique) / float64(all); left < 0.75 || left > 0.92 {
		t.Errorf("of %d bytes %.2f are unique after compression", all, left)
	}
}

// A second version has new chunks for what was changed and added, and for nothing else.
func TestEditedVersion(t *testing.T) {
	d := newData(0.02, 1)
	dir := t.TempDir()
	part := d.part()
	if err := write(dir, part); err != nil {
		t.Fatal(err)
	}
	b := newBound()
	first, err := b.add(dir, part)
	if err != nil {
		t.Fatal(err)
	}
	v2, err := edit(dir, part, 2)
	if err != nil {
		t.Fatal(err)
	}
	second, err := b.add(dir, v2)
	if err != nil {
		t.Fatal(err)
	}
	if share := float64(second) / float64(first); share < 0.02 || share > 0.25 {
		t.Errorf("the second version has %.2f of the first one's bytes anew", share)
	}
	if len(v2) <= len(part) {
		t.Errorf("%d files became %d", len(part), len(v2))
	}
}

// One wrong byte anywhere is an error of the pass.
func TestWrongBytesAreFound(t *testing.T) {
	dir := t.TempDir()
	fs := refs(newData(0.002, 1).small)
	if err := write(dir, fs); err != nil {
		t.Fatal(err)
	}
	r := mounted{dir: dir, size: 1 << 20}
	if _, err := readAll(t.Context(), r, fs, 4); err != nil {
		t.Fatal(err)
	}
	name := r.at(fs[7])
	p, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for what, wrong := range map[string][]byte{"a bit": append([]byte{p[0] ^ 1}, p[1:]...), "shorter": p[:len(p)-1], "longer": append(bytes.Clone(p), 0)} {
		if err := os.WriteFile(name, wrong, 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := readAll(t.Context(), r, fs, 4); err == nil {
			t.Errorf("%s: read as if nothing were wrong", what)
		}
	}
}

// A page keeps what is around its marks.
func TestReplace(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(page, []byte("before\n"+beginMark+"old\n"+endMark+"after\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := replace(page, (&Report{machine: "a machine", data: "data"}).summary("measured", condition.cell)); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if s := string(got); !strings.HasPrefix(s, "before\n"+beginMark+"a machine") || !strings.HasSuffix(s, endMark+"after\n") || strings.Contains(s, "old") {
		t.Errorf("the page is %q", s)
	}
}

func TestOnlyTheFullReportShowsTargets(t *testing.T) {
	r := &Report{figures: []figure{{conditions: []condition{versus("a peer", 1, 2, 3)}}}}
	if page := r.summary("measured", condition.cell); !strings.Contains(page, "| against a peer | 0.50 |") {
		t.Errorf("the page is %q", page)
	}
	var full strings.Builder
	if _, err := r.WriteTo(&full); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(full.String(), "| against a peer | **0.50** (>=3) |") {
		t.Errorf("the full report is %q", full.String())
	}
}

func TestLostFsyncsAreCounted(t *testing.T) {
	site, fs, err := openSite(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer site.Close(t.Context())
	name, size := syncedFile(1)
	if err := errors.Join(storeSynced(t.Context(), fs, 0), store(t.Context(), fs, name, size, 99)); err != nil {
		t.Fatal(err)
	}
	if lost, err := (&fsyncs{acked: []int{0, 1, 2}}).lost(t.Context(), fs); lost != 2 || err != nil {
		t.Errorf("%d lost of one that is whole, one with other bytes and one that is missing: %v", lost, err)
	}
}
