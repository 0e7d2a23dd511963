package spoke_test

import (
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func marksAt(h *local.Hub) []namespace.DirtyMark {
	return slices.Collect(namespace.DirtyMarks(h.State()))
}

// strand leaves a file that has "old" at the hub, and "new" after that acknowledged by a site that is cut off.
func (s *farSite) strand(p string) fabric.Ino {
	s.sync(s.add(p, "old"))
	time.Sleep(time.Second)
	s.Sever()
	ino := s.add(p, "new")
	s.sync(ino)
	return ino
}

func TestOnlyTheFirstSyncWaitsForTheHub(t *testing.T) {
	twoSites(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite) {
		ctx := t.Context()
		f := must[fabric.File](t)(a.fs().Open(ctx, a.make("log", fabric.TypeFile), fabric.OpenWrite))
		for i, want := range []int{1, 0, 0} {
			_, _, err := f.Append(ctx, []byte("x"))
			a.must(err)
			if got := trips(func() { a.must(f.Sync(ctx)) }); got != want {
				t.Errorf("sync %d took %d round trips, want %d", i, got, want)
			}
		}
		if got := a.Status().SingleCopy; got != 1 || len(marksAt(h)) != 1 {
			t.Errorf("%d files in the journal alone, marks %v", got, marksAt(h))
		}
		b.sees("log", "xxx")
		if left := marksAt(h); len(left) > 0 {
			t.Errorf("marks after a recall: %v", left)
		}
		a.sync(a.add("log", "y"))
		time.Sleep(expiry)
		if left := marksAt(h); len(left) > 0 {
			t.Errorf("marks of an idle file: %v", left)
		}
		a.who.Commit = fabric.CommitHub
		a.sync(a.add("log", "z"))
		if at, _ := namespace.GetAttr(h.State(), f.Ino()); at.Size != 5 {
			t.Errorf("after a sync as by S3 the hub has %d bytes", at.Size)
		}
	})
}

func TestDirtyFileIsHeldUntilItsSiteIsBack(t *testing.T) {
	eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		b.sync(b.add("other", "fine"))
		ino := a.strand("file")
		b.sees(".", "{file:<held> other:fine}")
		_, cut := b.fs().SetAttr(t.Context(), ino, fabric.SetAttr{Set: fabric.SetSize})
		_, chmod := b.fs().SetAttr(t.Context(), ino, fabric.SetAttr{Set: fabric.SetMode})
		for i, err := range []error{cut, chmod, b.remove("file")} {
			if fabric.CodeOf(err) != fabric.Held {
				t.Errorf("change %d of a held file: %v", i, err)
			}
		}
		b.must(h.Engine().TakeSnapshot(t.Context(), &namespace.TakeSnapshot{Name: "s", Root: fabric.RootIno, Path: "/"}, true))
		b.sees(".snapshot/s/file", "old")
		back()
		b.sees(".", "{file:oldnew other:fine}")
	})
}

func TestSyncedNamesAndDataSurviveALossOfPower(t *testing.T) {
	twoSites(t, durable, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		a.who.Commit = fabric.CommitReply
		a.mkdir("d")
		a.mkdir("d/sub")
		a.Sever()
		a.sync(a.add("d/sub/tmp", "text"))
		a.rename("d/sub/tmp", "d/file")
		b.sees(".", "{d:<held>}")
		a.crash(0)
		time.Sleep(expiry)
		b.sees(".", "{d:{file:text sub:{}}}")
	})
}

// A directory that has others' files is never held: its names are at the hub before they are acknowledged.
func TestSharedDirectoryIsNotHeld(t *testing.T) {
	twoSites(t, durable, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		b.mkdir("d")
		b.add("d/b", "b")
		a.who.Commit = fabric.CommitReply
		for _, p := range []string{"d/1", "d/2", "d/3"} {
			a.make(p, fabric.TypeFile)
		}
		a.Sever()
		b.sees("d", "{1: 2: 3: b:b}")
	})
}

// The file has changed under what is dirty of it, but by this site's own doing.
func TestPublishWithoutAnswerParksNothing(t *testing.T) {
	eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		a.sync(a.add("file", "1"))
		time.Sleep(time.Second)
		ino := a.add("file", "2")
		time.Sleep(rtt * 3 / 4)
		a.Sever()
		if at, _ := namespace.GetAttr(h.State(), ino); at.Size != 2 || a.Status().Dirty != 1 {
			t.Fatalf("the hub has %d bytes, the spoke is %+v", at.Size, a.Status())
		}
		a.sync(a.add("file", "3"))
		b.sees("file", "<held>")
		back()
		b.sees(".", "{file:123}")
	})
}

func TestHoldEndsAtHoldMax(t *testing.T) {
	policy := fabric.Policy{DurableAtSpoke: true, HoldMax: 2 * expiry}
	eachReturn(t, policy, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		a.strand("file")
		time.Sleep(expiry)
		if m := marksAt(h); len(m) != 1 || !m[0].Held || m[0].Node != "a" {
			t.Errorf("before anybody asks for the file: %+v", m)
		}
		time.Sleep(expiry)
		b.sees("file", "<held>")
		time.Sleep(expiry)
		b.sees("file", "old")
		back()
		b.sees(".", "{file:oldnew}") // nobody has changed it
	})
}

func TestAcceptedLossIsParked(t *testing.T) {
	for name, meanwhile := range map[string]func(b *farSite) (want string){
		"written": func(b *farSite) string { b.sync(b.add("file", "!")); return "old!" },
		"removed": func(b *farSite) string { b.must(b.remove("file")); return "<not exist>" },
		"held in turn": func(b *farSite) string {
			b.policy, b.who.Commit = durable, fabric.CommitSync
			b.strand("file")
			return "<held>"
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
				ino := a.strand("file")
				a.must(h.Engine().AcceptLoss(t.Context(), []fabric.Ino{ino}))
				b.sees("file", "<held>") // it was not held yet
				a.must(h.Engine().AcceptLoss(t.Context(), []fabric.Ino{ino}))
				want := meanwhile(b)
				back()
				a.sees("file", want)
				if got := a.show(namespace.ParkName); len(got) != len("{oldnew}") || got[4:7] != "new" || a.Status().Parked != 1 {
					t.Errorf("parked: %q, counted %d", got, a.Status().Parked)
				}
				returns["healed"](b)
			})
		})
	}
}
