package changes_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/changes"
	"github.com/spokefs/spokefs/fabric/spoke/internal/parttest"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
	"github.com/spokefs/spokefs/storage/disk"
)

func create(n *parttest.Node, dir fabric.Ino) error {
	_, err := n.Changes.Do(n.Ctx, parttest.Mount(), parttest.Create(dir, "marker"))
	return err
}

// closeSlowFile closes a file whose upload takes a minute.
func closeSlowFile(n *parttest.Node) fabric.Ino {
	n.Server.Bucket.SlowPuts.Store(true)
	ino := n.DirtyFile(strings.Repeat("x", 2*fabric.MaxInline))
	n.Meta.CloseVersion(parttest.Mount().Writer, ino, pending.NoWindow)
	return ino
}

func TestADeferredChangeReachesTheHubAfterTheClosedFile(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		dir := n.DeferringDir()
		ino := closeSlowFile(n)
		n.Must(create(n, dir))
		n.Must(<-n.Blocked("the upload", func() error { return n.Meta.AwaitAllOps(n.Ctx) }))
		state, _ := namespace.GetInode(n.Server.State(), ino)
		if named := n.HubHas(dir, "marker"); !named || state.Size == 0 {
			t.Errorf("the hub has the marker: %v, and %d bytes of the file; want both", named, state.Size)
		}
	})
}

func TestAChangeAtTheHubWaitsForTheClosedFileAndFailsIfThatIsLost(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		n.Changes = changes.New(n.Changes.Deps, false)
		ino := closeSlowFile(n)
		done := n.Blocked("the upload", func() error { return create(n, fabric.RootIno) })
		n.Must(n.Files.HandleRefusal(n.Meta.File(ino), fabric.Stale))
		err := <-done
		if named := n.HubHas(fabric.RootIno, "marker"); named || !errors.Is(err, fabric.Fenced) {
			t.Errorf("the create returned %v, and the hub has the marker: %v; want %v and no marker", err, named, fabric.Fenced)
		}
	})
}

func TestAChangeThatOvertakesATinyFileIsRefusedAndSentAgain(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		n.Renewal.Set(func() error {
			time.Sleep(100 * time.Millisecond) // so the hub is far
			return nil
		})
		time.Sleep(time.Minute)
		n.Changes = changes.New(n.Changes.Deps, false)
		ino := n.DirtyFile("tiny")
		n.Meta.CloseVersion(parttest.Mount().Writer, ino, pending.NoWindow)
		var commands atomic.Int32
		n.Command.Set(func() error {
			commands.Add(1)
			return nil
		})

		flush := &n.Meta.File(ino).Flush
		flush.Lock()
		done := n.Blocked("the publish", func() error { return create(n, fabric.RootIno) })
		if named := n.HubHas(fabric.RootIno, "marker"); named || commands.Load() != 1 {
			t.Errorf("after %d commands, the hub has the marker: %v; want one command and no marker", commands.Load(), named)
		}
		flush.Unlock()
		n.Must(<-done)
		n.WantAtHub(ino, "tiny")
		if !n.HubHas(fabric.RootIno, "marker") {
			t.Error("the hub lacks the marker after the publish")
		}
	})
}

func TestAChangeThatTheJournalRefusesWaitsForTheHub(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		dir := n.DeferringDir()
		n.JournalWrite.Fail(disk.ErrNoSpace)
		thaw := n.Command.Freeze(t)
		done := n.Blocked("the hub", func() error { return create(n, dir) })
		thaw()
		n.Must(<-done)
		if !n.HubHas(dir, "marker") {
			t.Error("the hub lacks the name, want it there when the create returns")
		}
	})
}

func TestAStoppingNodeDefersNothing(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		dir := n.DeferringDir()
		n.Meta.StopDeferring()
		n.Must(create(n, dir))
		if !n.HubHas(dir, "marker") {
			t.Error("the hub lacks the name, want it there when the create returns")
		}
	})
}
