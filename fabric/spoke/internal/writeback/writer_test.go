package writeback_test

import (
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/parttest"
	"github.com/spokefs/spokefs/storage/disk"
)

func wantWrites(t *testing.T, n *parttest.Node, when string, want int) {
	t.Helper()
	if got := len(n.Replayable(journal.Write)); got != want {
		t.Errorf("a replay finds %d writes %s, want %d", got, when, want)
	}
}

func TestAWriteThatTheJournalRefusesFailsAndIsNotPublished(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		ino := n.DirtyFile("ours")
		n.JournalWrite.Fail(disk.ErrNoSpace)
		n.Must(n.Files.Sync(n.Ctx, ino))
		if n.Write(ino, "refused") == nil {
			t.Error("a write to a full disk succeeded, want an error")
		}
		n.Must(n.Files.Sync(n.Ctx, ino))
		n.WantAtHub(ino, "ours")
	})
}

func TestAWriteStaysInTheJournalUntilItsOwnPublish(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		ino := n.DirtyFile("first")
		n.Command.Fail(fabric.Invalid)
		if n.Files.Sync(n.Ctx, ino) == nil {
			t.Error("the sync succeeded without a publish, want an error")
		}
		wantWrites(t, n, "after a refused publish", 1)

		thaw := n.Command.Freeze(t)
		synced := n.Blocked("the hub", func() error { return n.Files.Sync(n.Ctx, ino) })
		n.Must(n.Write(ino, "second"))
		wantWrites(t, n, "during the first publish", 2)
		thaw()
		n.Must(<-synced)
		n.WantAtHub(ino, "first")
		wantWrites(t, n, "after the first publish", 1)
	})
}

func TestAWriteStaysInTheJournalUntilItsParkedCopyIsPublished(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		ino := n.DirtyFile("ours")
		commands := 0
		n.Command.Set(func() error {
			commands++
			if commands == 3 { // the first two create the directory and the copy
				return fabric.Invalid
			}
			return nil
		})
		if n.Files.Park(n.Ctx, n.Meta.File(ino)) == nil {
			t.Fatal("parking succeeded without a publish, want an error")
		}
		wantWrites(t, n, "after parking has failed", 1)
		time.Sleep(time.Second) // the name of a copy contains the time
		n.Must(n.Files.Park(n.Ctx, n.Meta.File(ino)))
		wantWrites(t, n, "after parking", 0)
	})
}

// The hub pins an upload only for its session, and refuses to publish it in a later one.
func TestParkingUploadsAgainInANewSession(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		f := n.Meta.File(n.DirtyFile(strings.Repeat("x", 2*fabric.MaxInline)))
		first, replies := n.Hub.Current(), 0
		n.Reply.Set(func() error {
			replies++
			if replies == 2 { // the copy has been uploaded and created
				n.EndSession()
				time.Sleep(time.Minute)
			}
			return nil
		})
		f.Flush.Lock()
		defer f.Flush.Unlock()
		n.Must(n.Files.Park(n.Ctx, f))
		if n.Hub.Current() == first {
			t.Error("the node still has its first session")
		}
		wantWrites(t, n, "after parking", 0)
	})
}
