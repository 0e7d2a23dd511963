package spoke_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// flipInJournal changes one bit of the first place in a spoke's journal that has a text.
func flipInJournal(t *testing.T, data disk.Dir, text string) {
	t.Helper()
	dir, err := data.Dir("journal")
	if err != nil {
		t.Fatal(err)
	}
	files, _ := dir.List()
	for _, info := range files {
		f, err := dir.Open(info.Name, disk.ReadWrite)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		all := make([]byte, info.Size)
		f.ReadAt(all, 0)
		if at := bytes.Index(all, []byte(text)); at >= 0 {
			f.WriteAt([]byte{text[0] ^ 1}, int64(at))
			return
		}
	}
	t.Fatalf("the journal lacks %q", text)
}

func TestDamageInTheJournalCostsOnlyItsFile(t *testing.T) {
	for name, restarts := range map[string]bool{"running": false, "restarted": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, data, ctx := local.NewHub(t), disk.NewMem(), t.Context()
				a := &farSite{t: t, Spoke: h.On(data, "a", spoke.Config{}), who: fabric.Cred{Commit: fabric.CommitSync}}
				b := &farSite{t: t, Spoke: h.Default("b")}
				for _, name := range []string{"damaged", "whole"} {
					a.sync(a.add(name, "old "))
				}
				h.Bucket.FailPuts(storage.ErrUnavailable)
				f := a.open("damaged")
				a.must(errors.Join(a.write(f, strings.Repeat("good", 5000)), a.write(f, "marker")))
				a.add("whole", strings.Repeat("w", 20000))
				flipInJournal(t, data, "marker")
				if _, err := f.ReadAt(ctx, make([]byte, 6), 20004); fabric.CodeOf(err) != fabric.Corrupt {
					t.Error("a read of the damaged bytes:", err)
				}
				if restarts {
					a.crash(100)
				}
				h.Bucket.FailPuts(nil)
				if !restarts && f.Sync(ctx) == nil {
					t.Error("fsync reports no error")
				}
				time.Sleep(expiry)

				b.sees("damaged", "old ")
				b.sees("whole", "old "+strings.Repeat("w", 96))
				parked := b.entries(namespace.ParkName)
				if len(parked) != 1 || !strings.Contains(a.Status().JournalError, "damaged") {
					t.Fatalf("parked: %v; status: %+v", parked, a.Status())
				}
				valid := make([]byte, 100)
				n, err := b.fs().Xattr(ctx, parked[0].Attr.Ino, parkname.IncompleteXattr, valid)
				if string(valid[:n]) != "4-20003" {
					t.Errorf("the valid bytes of the parked file are %q: %v", valid[:n], err)
				}
			})
		})
	}
}

func TestChangesAfterADamagedOneAreParked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, data := local.NewHub(t), disk.NewMem()
		a := &farSite{t: t, Spoke: h.On(data, "a", spoke.Config{}), who: fabric.Cred{Commit: fabric.CommitSync}}
		b := &farSite{t: t, Spoke: h.Default("b")}
		a.mkdir("d")
		a.sync(a.add("d/old", "1"))
		a.mkdir("d/before") // these ops linger in the queue
		a.add("d/damaged", "2")
		a.must(a.remove("d/old"))
		flipInJournal(t, data, "damaged")
		a.crash(100)
		time.Sleep(expiry)
		b.sees("d", "{before:{} old:1}")
		b.sees(namespace.ParkName, "{ 2}")
	})
}

func TestADamagedChangeCostsOtherUsersNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, data := local.NewHub(t), disk.NewMem()
		a := &farSite{t: t, Spoke: h.On(data, "a", spoke.Config{}), who: fabric.Cred{Commit: fabric.CommitSync}}
		b := &farSite{t: t, Spoke: h.Default("b")}
		alice, bob := a.user("alice", 1), a.user("bob", 2)
		alice.mkdir("alice/damaged") // these ops linger in the queues
		alice.mkdir("alice/later")
		bob.add("bob/later", "2")
		flipInJournal(t, data, "damaged")
		a.crash(100)
		time.Sleep(expiry)
		b.sees("alice", "{}")
		b.sees("bob", "{later:2}")
		b.sees(namespace.ParkName, "{{}}")
	})
}
