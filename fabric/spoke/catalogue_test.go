package spoke_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/prefetch"
)

func writeCatalogue(t testing.TB, h *local.Hub, policy fabric.Policy) {
	t.Helper()
	if err := h.Engine().WriteCatalogue(t.Context(), policy.SnapshotRoot, policy.SnapshotTaken); err != nil {
		t.Fatal(err)
	}
}

// sample is the content of a data set's file. Every tenth is too large to be inline.
func sample(i int) string {
	if i%10 == 0 {
		return strings.Repeat(fmt.Sprintln("sample", i), 3000)
	}
	return fmt.Sprint("sample ", i)
}

func samplePath(i int) string { return fmt.Sprintf("class%d/%d", i%5, i) }

// dataSet writes files below /set, and returns the policy of a portal for a snapshot of them.
func dataSet(t *testing.T, h *local.Hub, files int) fabric.Policy {
	live := site{h.Shaped("writer", spoke.Config{}, local.ParseShape(t, "1ms,1gbit"), 64<<20).Portal("main").As(fabric.Root()), t}
	dir := live.mkdir(live.Root(), "set", 0o755)
	for i := range 5 {
		live.mkdir(dir, fmt.Sprint("class", i), 0o755)
	}
	for i := range files {
		live.put("set/"+samplePath(i), sample(i))
	}
	return snapshotPolicy(t, h, "v1", dir)
}

// epoch lists a data set, and reads it in the order of its names. An order that looks shuffled costs a long search for a seed.
func (s site) epoch(files int) {
	s.t.Helper()
	listed := 0
	for i := range 5 {
		listed += len(strings.Fields(s.list(fmt.Sprint("class", i))))
	}
	if listed != files {
		s.t.Errorf("listed %d of %d files", listed, files)
	}
	for _, i := range byName(files) {
		s.holds(samplePath(i), sample(i))
	}
}

func byName(files int) []int {
	sorted := make([]int, files)
	for i := range sorted {
		sorted[i] = i
	}
	slices.SortFunc(sorted, func(a, b int) int { return strings.Compare(samplePath(a), samplePath(b)) })
	return sorted
}

// asked returns about how many inodes the hub was asked while f ran. Each name or attribute that it reports counts.
func asked(h *local.Hub, f func()) uint64 {
	before := h.Status().Counts
	f()
	synctest.Wait()
	after := h.Status().Counts
	return after.Granted + after.Refused - before.Granted - before.Refused
}

func TestHubCallsDoNotGrowWithFilesOrEpochs(t *testing.T) {
	for _, files := range []int{10, 300} {
		synctest.Test(t, func(t *testing.T) {
			h := local.NewHub(t)
			policy := dataSet(t, h, files)
			small := spoke.Config{Inodes: 64, Page: 16}
			plain := h.Shaped("plain", spoke.Config{}, local.ParseShape(t, "60ms,1gbit"), 64<<20)
			if n := asked(h, func() { showSet(t, plain, policy).epoch(files) }); n < uint64(files) {
				t.Fatalf("without a catalogue, %d files count as %d", files, n)
			}
			writeCatalogue(t, h, policy)

			node := h.Shaped("node", small, local.ParseShape(t, "60ms,1gbit"), 64<<20)
			var fetched int64
			for _, step := range []struct {
				name   string
				before func()
				want   uint64
			}{
				{"first epoch", func() {}, 1},
				{"second epoch", func() { time.Sleep(time.Minute) }, 0},
				{"new leader", func() { h.ReplaceLeader(); time.Sleep(time.Minute) }, 1},
				{"restart", func() { node.Restart(); fetched = 0 }, 1},
			} {
				n := asked(h, func() {
					step.before()
					showSet(t, node, policy).epoch(files)
				})
				now := node.Cache().Stats().FetchedRaw
				if n != step.want || step.name != "first epoch" && now != fetched {
					t.Errorf("%d files, %s: asked for %d inodes, want %d, and fetched %d bytes", files, step.name, n, step.want, now-fetched)
				}
				fetched = now
			}
		})
	}
}

// describe returns all that a tree shows.
func describe(t *testing.T, fs fabric.FS, ino fabric.Ino) (all []any) {
	ctx := t.Context()
	a, err := fs.Stat(ctx, ino)
	a.Fresh = 0
	names, xattrErr := fs.ListXattr(ctx, ino)
	target, linkErr := fs.ReadLink(ctx, ino)
	f, openErr := fs.Open(ctx, ino, fabric.OpenRead)
	_, lookupErr := fs.Lookup(ctx, ino, "absent")
	all = append(all, a, names, target)
	for _, err := range []error{err, xattrErr, linkErr, openErr, lookupErr} {
		all = append(all, fabric.CodeOf(err))
	}
	if openErr == nil {
		p := make([]byte, a.Size)
		_, err := f.ReadAt(ctx, p, 0)
		id, _, idErr := fs.(fabric.ContentIdentifier).ContentID(ctx, ino, 0)
		all = append(all, string(p), id, errors.Join(err, idErr, f.Close(ctx)))
	}
	for _, from := range []fabric.Pos{{}, {After: fabric.FirstCookie}, {ByName: true}, {ByName: true, At: "m"}} {
		for e, err := range fs.ReadDir(ctx, ino, from) {
			e.Attr.Fresh = 0
			if all = append(all, e, fabric.CodeOf(err)); err == nil && from == (fabric.Pos{}) {
				found, err := fs.Lookup(ctx, ino, e.Name)
				all = append(all, found.Ino, fabric.CodeOf(err), describe(t, fs, e.Attr.Ino))
			}
		}
	}
	return all
}

func TestACatalogueShowsWhatTheHubDoes(t *testing.T) {
	h, ctx := local.NewHub(t), t.Context()
	s := h.Remote("a", spoke.Config{Page: 2})
	live := site{s.Portal("main").As(fabric.Root()), t}
	dir := live.mkdir(live.Root(), "set", 0o755)
	live.mkdir(live.mkdir(dir, "private", 0o700), "below", 0o755)
	for i, name := range []string{"set/z", "set/inline", "set/secret", "set/private/file", "outside"} {
		live.put(name, sample(i))
	}
	_, _, err1 := live.Make(ctx, dir, "link", fabric.NodeSpec{Type: fabric.TypeSymlink, Target: "z"})
	_, _, err2 := live.Make(ctx, dir, "empty", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	_, _, err3 := live.Link(ctx, live.must("set/z").Ino, dir, "also-z")
	_, err4 := live.SetAttr(ctx, live.must("set/secret").Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600})
	err5 := live.SetXattr(ctx, live.must("set/inline").Ino, "user.label", []byte("cat"), fabric.XattrAny)
	if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
		t.Fatal(err)
	}
	policy := snapshotPolicy(t, h, "v1", dir)
	set := showSet(t, s, policy)
	both := func() []any {
		return []any{describe(t, set.FS, set.Root()), describe(t, s.Portal("set").As(fabric.Cred{UID: 5, GID: 5}), set.Root())}
	}
	want := both()
	if reflect.DeepEqual(want[0], want[1]) {
		t.Fatal("permissions make no difference")
	}

	writeCatalogue(t, h, policy) // the portal is in use, and switches to it
	if got := both(); !reflect.DeepEqual(got, want) {
		t.Errorf("from the catalogue:\n%.3000s\nfrom the hub:\n%.3000s", fmt.Sprint(got), fmt.Sprint(want))
	}
	if _, err := set.Stat(ctx, live.must(".snapshot/v1/outside").Ino); !errors.Is(err, fabric.Stale) {
		t.Errorf("a file that only the hub knows: %v", err)
	}
	if got := s.PathOf(set.must("private/below").Ino); got != "/set/private/below" {
		t.Errorf("reports call it %s", got)
	}
	if err := h.Engine().WriteCatalogue(ctx, policy.SnapshotRoot, policy.SnapshotTaken); !errors.Is(err, fabric.Exist) {
		t.Errorf("a second catalogue: %v", err)
	}
	if err := h.Engine().DropSnapshot(ctx, "v1"); err != nil {
		t.Fatal(err)
	}
	if _, err := set.walk("z"); !errors.Is(err, fabric.Stale) {
		t.Errorf("after the snapshot's removal: %v", err)
	}
}

func TestACatalogueOutlivesTheSourceOfAMigratedImport(t *testing.T) {
	body := objectBody(1, 2<<20+9)
	w := newImported(t, "set/f", body)
	w.run()
	policy := snapshotPolicy(t, w.hub, "v1", w.must("set").Ino)
	writeCatalogue(t, w.hub, policy)
	showSet(t, w.hub.Default("before"), policy).holds("f", body)
	w.spec.Migrate = true
	w.run()
	w.hub.Source.Delete("in/set/f")
	w.run()
	showSet(t, w.hub.Default("after"), policy).holds("f", body)
}

func TestTheHubAnswersWhileACatalogueCannotBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		policy := dataSet(t, h, 10)
		writeCatalogue(t, h, policy)
		node, _ := h.Far("node", spoke.Config{}, rtt)
		h.Bucket.Away.Store(true)
		set := showSet(t, node, policy)
		set.holds(samplePath(1), sample(1))
		h.Bucket.Away.Store(false)
		time.Sleep(time.Minute)
		if n := asked(h, func() { set.epoch(10) }); n != 0 {
			t.Errorf("with the bucket back, asked for %d inodes", n)
		}
	})
}

func TestALostCatalogueLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		policy := dataSet(t, h, 20)
		keys := func() (all []string) {
			for object, err := range h.Bucket.List(t.Context(), "", "") {
				if err != nil {
					t.Fatal(err)
				}
				all = append(all, object.Key)
			}
			return all
		}
		before := keys()
		writeCatalogue(t, h, policy)
		for _, key := range keys() {
			if slices.Contains(before, key) {
				continue
			}
			if err := h.Bucket.Delete(t.Context(), key); err != nil {
				t.Fatal(err)
			}
		}
		node, _ := h.Far("node", spoke.Config{}, rtt)
		if n := asked(h, func() { showSet(t, node, policy).epoch(20) }); n < 20 {
			t.Errorf("asked for only %d inodes, so the catalogue was not lost", n)
		}
	})
}

func TestACatalogueIsServedWhileTheHubIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		policy := dataSet(t, h, 100)
		writeCatalogue(t, h, policy)
		node, link := h.Far("node", spoke.Config{Inodes: 16}, rtt)
		policy.StaleOK, policy.FailAfter = 10*time.Minute, time.Second
		set := showSet(t, node, policy)
		set.epoch(100)
		link.Sever()
		h.Bucket.Away.Store(true)
		time.Sleep(policy.StaleOK / 2)
		set.epoch(100)
		time.Sleep(policy.StaleOK)
		if _, err := set.walk(samplePath(0)); !errors.Is(err, fabric.Unavailable) {
			t.Errorf("beyond stale-ok: %v", err)
		}
		link.Heal()
		h.Bucket.Away.Store(false)
		time.Sleep(time.Minute)
		set.epoch(100)
	})
}

func TestPlansAndWarmUpsUseTheCatalogue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files = 200
		h := local.NewHub(t)
		policy := dataSet(t, h, files)
		writeCatalogue(t, h, policy)
		node, _ := h.Far("node", spoke.Config{}, rtt)
		set := showSet(t, node, policy)
		plan := prefetch.Plan{Job: "job"}
		var inos []fabric.Ino
		for i := 0; i < files; i += 10 {
			a, dir := set.must(samplePath(i)), set.must("class0")
			plan.Files, inos = append(plan.Files, prefetch.PlanFile{Ino: a.Ino, Parent: dir.Ino, Size: a.Size}), append(inos, a.Ino)
		}
		n := asked(h, func() {
			if err := node.SubmitPlan(plan); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			blobs, _, err := node.FileRuns(t.Context(), inos)
			for i := range blobs {
				if len(blobs[i]) == 0 || !node.Cache().Has(blobs[i][len(blobs[i])-1]) {
					t.Errorf("the plan's file %d was not fetched", i)
				}
			}
			if err != nil {
				t.Error(err)
			}
		})
		if n != 0 {
			t.Errorf("asked for %d inodes", n)
		}
	})
}

// shuffledWith42 is the start of PyTorch's order of 400 files with the seed 42.
var shuffledWith42 = []int{
	342, 318, 306, 314, 94, 145, 236, 177, 358, 251, 248, 322, 294, 76, 111, 367, 243, 182, 363, 278, 109, 293, 239, 37, 235, 113, 291,
	105, 155, 262, 92, 133, 283, 11, 237, 214, 75, 240, 346, 267, 186, 19, 385, 265, 203, 268, 16, 274, 365, 132, 170, 175, 362, 227,
	70, 344, 14, 370, 72, 296, 246, 61, 302, 189, 118, 181, 127, 230, 135, 374, 357, 52, 192, 110, 58, 209, 151, 1, 210, 372, 35, 353,
	300, 141, 80, 150, 247, 185, 315, 379, 53, 147, 121, 208, 389, 215, 169, 104, 153, 154, 50, 202, 361, 288, 329,
}

func TestAnOrderIsInferredFromTheCatalogue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files = 400
		h := local.NewHub(t)
		policy := dataSet(t, h, files)
		writeCatalogue(t, h, policy)
		node, _ := h.Far("node", spoke.Config{}, rtt)
		set := showSet(t, node, policy)
		sorted := byName(files)
		n := asked(h, func() {
			for _, at := range shuffledWith42 {
				set.holds(samplePath(sorted[at]), sample(sorted[at]))
				time.Sleep(10 * time.Millisecond)
			}
		})
		report, err := node.PrefetchReport(t.Context())
		inferred := func(j prefetch.Job) bool { return j.Files == files && j.Pattern == "shuffled with seed 42" }
		if err != nil || n != 0 || !slices.ContainsFunc(report.Jobs, inferred) {
			t.Errorf("asked for %d inodes, and found %+v: %v", n, report.Jobs, err)
		}
	})
}

func TestASnapshotIsPagedPastNamesThatWereRemovedSince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		policy := dataSet(t, h, 15)
		live := site{h.Volatile("remover", spoke.Config{}).Portal("main").As(fabric.Root()), t}
		dir := live.must("set/class0").Ino
		for _, name := range []string{"10", "5"} {
			if _, err := live.Remove(t.Context(), dir, name, fabric.RemoveFile, fabric.Cond{}); err != nil {
				t.Fatal(err)
			}
		}
		if err := live.Sync(t.Context(), dir); err != nil {
			t.Fatal(err)
		}
		for _, source := range []string{"hub", "catalogue"} {
			if source == "catalogue" {
				writeCatalogue(t, h, policy)
			}
			set := showSet(t, h.Volatile(source, spoke.Config{}), policy)
			var names []string
			for e, err := range set.ReadDir(t.Context(), set.must("class0").Ino, fabric.Pos{ByName: true, At: "10\x00"}) {
				if err != nil {
					t.Fatal(err)
				}
				names = append(names, e.Name)
			}
			if !slices.Equal(names, []string{"5"}) {
				t.Fatalf("after 10, the %s lists %q", source, names)
			}
			set.epoch(15)
		}
	})
}
