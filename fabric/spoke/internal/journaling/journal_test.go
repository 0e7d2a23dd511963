package journaling_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/parttest"
	"github.com/spokefs/spokefs/internal/waits"
)

// deferCreate queues and journals a create.
func deferCreate(n *parttest.Node, dir fabric.Ino, name string) error {
	change := n.Meta.NewChange(parttest.Mount(), parttest.Create(dir, name), math.MaxInt64)
	step, err := change.Next(n.Ctx)
	if step != meta.Defer || err != nil {
		return fmt.Errorf("got the step %d and the error %v, want to defer", step, err)
	}
	_, _, err = n.Journal.Defer(n.Ctx, change, func() error { return nil })
	return err
}

func TestAFrozenDiskHoldsBackLaterOpsButNoCachedRead(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		dir := n.DeferringDir()
		thaw := n.JournalWrite.Freeze(t)
		first := n.Blocked("the disk", func() error { return deferCreate(n, dir, "a") })
		second := n.Blocked("the first op's record", func() error { return deferCreate(n, dir, "b") })
		if _, cached := n.Meta.Name(dir, "first"); !cached {
			t.Error("an older name is not served, want it from the cache")
		}
		if n.HubHas(dir, "a") {
			t.Error("the hub has the op, want it held back until the journal has it")
		}
		if got := n.Waits.List(); !slices.ContainsFunc(got, func(w waits.Summary) bool { return w.For == "the journal's disk" }) {
			t.Errorf("the status has the waits %+v, want one for the journal's disk", got)
		}
		n.Command.Freeze(t)
		thaw()
		n.Must(errors.Join(<-first, <-second))
		if got := len(n.Replayable(journal.Step)); got != 2 {
			t.Errorf("a replay finds %d ops, want 2", got)
		}
	})
}

func TestAnOpStaysInTheJournalUntilTheHubHasAnswered(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		dir := n.DeferringDir()
		n.Reply.Fail(fabric.Unavailable)
		n.Must(deferCreate(n, dir, "a"))
		sent := n.Blocked("a reply", func() error { return n.Meta.AwaitAllOps(n.Ctx) })
		before := len(n.Replayable(journal.Step))
		n.Reply.Fail(nil)
		n.Must(<-sent)
		if after := len(n.Replayable(journal.Step)); before != 1 || after != 0 {
			t.Errorf("a replay finds %d ops before the reply and %d after it, want 1 and 0", before, after)
		}
	})
}

func TestTheSkipNoteComesBeforeTheRecordOfTheLoss(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		dir := n.DeferringDir()
		ino := n.DirtyFile("lost")
		n.Command.Freeze(t)
		n.Meta.CloseVersion(parttest.Mount().Writer, ino, math.MaxInt64)
		n.Change(parttest.Create(dir, "marker"))
		synctest.Wait()

		check := func() error {
			notes := n.Replayable(journal.Step)
			if len(n.Replayable(journal.Write)) == 0 && !slices.Equal(notes, []string{"skip"}) {
				t.Errorf("a replay finds ops with the notes %q without the file that they follow, want one skip note", notes)
			}
			return nil
		}
		n.JournalWrite.Set(check) // the node may be killed before any write
		n.Meta.LoseFile(ino)
		lost := n.Meta.Discard(n.Meta.File(ino))
		n.Journal.Discard(ino, lost.Seq, lost.Places)
		n.JournalWrite.Fail(nil)
		n.Must(check())
		if got := len(n.Replayable(journal.Write)); got != 0 {
			t.Errorf("a replay finds %d discarded writes, want none", got)
		}
	})
}
