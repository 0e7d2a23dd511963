package session_test

import (
	"context"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/parttest"
)

// kernel is an observer that a test can keep from dropping pages.
type kernel struct{ parttest.Fault }

func (k *kernel) InvalidateAll(context.Context) error { return k.Pass() }

func (k *kernel) Invalidate(_ context.Context, keys []fabric.Key) error {
	if slices.ContainsFunc(keys, func(key fabric.Key) bool { return key.Kind == fabric.KeyPages }) {
		return k.Pass()
	}
	return nil
}

func TestARecallWaitsForTheKernel(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		n.Sessions.Listen(n.Hub.Current())
		other := n.OtherSite()
		ino := n.DirtyFile("ours")
		var k kernel
		n.Observers.Add(&k)
		thaw := k.Freeze(t)
		done := n.Blocked("the kernel", func() error { return parttest.Append(n.Ctx, other, ino, ", theirs") })
		thaw()
		n.Must(<-done)
		n.WantAtHub(ino, "ours, theirs")
	})
}

func TestARecallOfWWaitsForAPublishThatKeepsFailing(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		n.Sessions.Listen(n.Hub.Current())
		other := n.OtherSite()
		ino := n.DirtyFile("ours")
		n.Command.Fail(fabric.Invalid)
		done := n.Blocked("the publish", func() error { return parttest.Append(n.Ctx, other, ino, ", theirs") })
		n.Command.Fail(nil)
		n.Must(<-done)
		n.WantAtHub(ino, "ours, theirs")
	})
}

func TestANewSessionKeepsNoLocksAndAsksOnlyAfterKernelsHaveForgotten(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		old := n.Hub.Current()
		oldLocks := n.Held.Table()
		var k kernel
		n.Observers.Add(&k)
		thaw := k.Freeze(t)
		n.EndSession()
		<-old.Ctx.Done()
		_, err := n.Hub.AwaitSession(n.Ctx)
		n.Must(err)
		if n.Held.Table() == oldLocks {
			t.Error("the new session has the old one's table of locks, want a new table")
		}
		done := n.Blocked("the kernel", func() error {
			_, err := n.Hub.Resolver().Stat(n.Ctx, fabric.RootIno)
			return err
		})
		thaw()
		n.Must(<-done)
	})
}
