package spoke_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// publish appends to a file, and returns once the hub has the text and the file's dirty marker.
func (s *farSite) publish(p, text string) {
	s.sync(s.add(p, text))
	s.must(s.FlushAll(s.t.Context()))
}

// hasParked checks that exactly one file is parked, whole, with its path.
func (s *farSite) hasParked(path, text string) {
	s.t.Helper()
	ctx := s.t.Context()
	all := s.entries(namespace.ParkName)
	if len(all) != 1 {
		s.t.Fatalf("%d files are parked", len(all))
	}
	ino := all[0].Attr.Ino
	was := make([]byte, 100)
	if n, err := s.fs().Xattr(ctx, ino, parkname.PathXattr, was); string(was[:n]) != path {
		s.t.Errorf("the parked file's path is %q (%v), want %q", was[:n], err, path)
	}
	if _, err := s.fs().Xattr(ctx, ino, parkname.IncompleteXattr, was); err == nil {
		s.t.Error("the parked file is called incomplete")
	}
	f, err := s.fs().Open(ctx, ino, fabric.OpenRead)
	s.must(err)
	got := make([]byte, len(text)+1)
	n, err := f.ReadAt(ctx, got, 0)
	if err != nil || string(got[:n]) != text {
		s.t.Errorf("the parked file has %d bytes, %.30q (%v), want %d, %.30q", n, got[:n], err, len(text), text)
	}
}

func TestWritesOverLostContentAreParked(t *testing.T) {
	for _, lost := range []string{" lost", strings.Repeat(" lost", fabric.MaxInline)} {
		eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
			a.mkdir("d")
			a.publish("d/f", "kept")
			restore := h.Backup()
			a.publish("d/f", lost)
			a.Sever()
			a.sync(a.add("d/f", " journal"))
			restore()
			back()
			b.sees("d/f", "kept")
			b.hasParked("/d/f", "kept"+lost+" journal")
		})
	}
}

func TestWritesOverKeptContentArePublished(t *testing.T) {
	eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		a.publish("f", "kept")
		restore := h.Backup()
		a.Sever()
		a.sync(a.add("f", " journal"))
		restore()
		back()
		b.sees("f", "kept journal")
		b.sees(namespace.ParkName, "<not exist>")
	})
}

func TestAMarkerThatWasOverwrittenBeforeARestoreIsParked(t *testing.T) {
	eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		a.publish("1.pt", "old")
		a.publish("latest", "1.pt")
		restore := h.Backup()
		a.publish("2.pt", "new")
		a.Sever()
		_, err := a.fs().SetAttr(t.Context(), a.ino("latest"), fabric.SetAttr{Set: fabric.SetSize})
		a.must(err)
		a.sync(a.add("latest", "2.pt"))
		restore()
		back()
		b.sees("latest", "1.pt")
		b.hasParked("/latest", "2.pt")
	})
}

// startSave replaces last with a file that takes a minute to upload.
func (s *farSite) startSave(h *local.Hub) {
	s.publish("last", "old")
	h.Bucket.SlowPuts.Store(true)
	s.add("tmp", strings.Repeat("new", fabric.MaxInline))
	s.rename("tmp", "last")
	time.Sleep(time.Second)
}

func TestARenamedFileIsPublishedAfterARestore(t *testing.T) {
	eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		a.startSave(h)
		restore := h.Backup()
		a.Sever()
		h.Bucket.SlowPuts.Store(false)
		restore()
		time.Sleep(time.Minute)
		back()
		if got := b.show("last"); !strings.HasPrefix(got, "new") {
			t.Errorf("last has %.20q", got)
		}
	})
}

func TestAnUndoneFileIsWholeOnceItsNodeHasPublishedIt(t *testing.T) {
	twoSites(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite) {
		a.startSave(h)
		text := strings.Repeat("next", fabric.MaxInline)
		next := a.add("next", text)
		a.mkdir("marker")
		a.must(a.remove("last"))
		time.Sleep(time.Second)
		a.Sever()
		h.Bucket.SlowPuts.Store(false)
		b.sees("next", "<held>")
		a.must(h.Engine().AcceptLoss(t.Context(), []fabric.Ino{next}))
		time.Sleep(time.Minute)
		returns["healed"](a)
		// The undo has also parked the marker and some notes, and perhaps the removed version.
		for _, e := range b.entries(namespace.ParkName) {
			if e.Attr.Ino != next {
				_, err := b.fs().Remove(t.Context(), b.ino(namespace.ParkName), e.Name, fabric.RemoveAny, fabric.Cond{})
				b.must(err)
			}
		}
		b.hasParked("/next", text)
	})
}

func TestAFileThatTheHubHasLostKeepsItsPath(t *testing.T) {
	eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		restore := h.Backup()
		a.mkdir("run")
		a.publish("run/shard", "lost")
		a.Sever()
		a.sync(a.add("run/shard", " journal"))
		restore()
		back()
		b.hasParked("/run/shard", "lost journal")
	})
}

func TestARestoredMarkerHoldsNoFile(t *testing.T) {
	eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		a.publish("f", "kept")
		restore := h.Backup()
		b.sees("f", "kept") // which clears the marker
		a.Sever()
		restore()
		if _, marked := namespace.GetDirtyMark(h.State(), b.ino("f")); !marked {
			t.Fatal("the backup has no marker")
		}
		back()
		b.sees("f", "kept")
	})
}

// The journal still has records from before the restore, with versions that the file has not reached again.
func TestARestartLongAfterARestoreParksNothing(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		a.publish("f", "kept")
		restore := h.Backup()
		for range 5 {
			a.publish("f", " lost")
		}
		restore()
		time.Sleep(expiry)
		f := a.open("f")
		a.must(a.write(f, " journal"))
		a.Sever()
		returns["restarted"](a)
		b.sees("f", "kept journal")
		b.sees(namespace.ParkName, "<not exist>")
	})
}

func TestAPartlyLostFileReplacesNoWholeOne(t *testing.T) {
	eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		dir := a.mkdir("d")
		for _, name := range []string{"1", "2", "3", "4", "5", "6", "7", "8"} { // from here on, changes of names are deferred
			a.make("d/"+name, fabric.TypeFile)
		}
		a.publish("d/latest", "whole")
		a.publish("d/next", "first half")
		restore := h.Backup()
		a.publish("d/next", ", second half")
		a.Sever()
		a.rename("d/next", "d/latest")
		a.sync(dir)
		restore()
		back()
		b.sees("d/latest", "whole")
	})
}

func TestAParkedFileKeepsItsOwnerAndSaysWhatItLacks(t *testing.T) {
	eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		const lost = 2 * fabric.MaxInline
		restore := h.Backup()
		b.who.UID = 1000
		b.publish("f", strings.Repeat("x", lost)) // a never has these bytes
		b.who.UID = 0
		original, err := b.find("f")
		b.must(err)
		f, err := a.fs().Open(t.Context(), original.Ino, fabric.OpenWrite)
		a.must(err)
		a.must(errors.Join(a.write(f, "one"), a.write(f, "two")))
		a.Sever()
		restore()
		back()
		parked := b.entries(namespace.ParkName)[0].Attr
		valid := make([]byte, 100)
		n, err := b.fs().Xattr(t.Context(), parked.Ino, parkname.IncompleteXattr, valid)
		if want := fmt.Sprintf("%d-%d", lost, lost+5); string(valid[:n]) != want {
			t.Errorf("the valid bytes are %q (%v), want %s", valid[:n], err, want)
		}
		if parked.UID != 1000 || parked.Mode != original.Mode {
			t.Errorf("the owner is %d, and the mode %o", parked.UID, parked.Mode)
		}
	})
}
