package remote_test

import (
	"errors"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/parttest"
)

func TestACommandWhoseRepliesAreLostTakesEffectOnce(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		for _, loss := range []fabric.Code{fabric.Unavailable, fabric.Unknown, fabric.Denied} {
			n.Reply.Fail(loss)
			done := n.Blocked("a reply", func() error {
				_, err := n.Commands.Run(n.Ctx, parttest.Create(fabric.RootIno, loss.Error()), 0)
				return err
			})
			n.Reply.Fail(nil)
			if err := <-done; err != nil {
				t.Errorf("a create that was repeated after %q returned %q, want the success of its first attempt", loss, err)
			}
		}
	})
}

func TestACommandIsNotRepeatedInTheNextSession(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		n.Reply.Fail(fabric.Unavailable)
		done := n.Blocked("a reply", func() error {
			_, err := n.Commands.Run(n.Ctx, parttest.Create(fabric.RootIno, "new"), 0)
			return err
		})
		n.EndSession()
		n.Reply.Fail(nil)
		var id fabric.OpID
		if err := <-done; !errors.As(err, &id) {
			t.Errorf("the create returned %v, want an error with the ID by which its outcome can be looked up", err)
		}
	})
}

func TestRequestsDoNotOvertakeARelatedDeferredOp(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		dir := n.DeferringDir()
		ino := n.Change(parttest.Create(dir, "asked"))
		found, err := n.Hub.Resolver().LookupAtHub(n.Ctx, dir, []string{"asked"}, 0)
		n.Must(err)
		if got := found[1].Inode.Ino; got != ino {
			t.Errorf("the hub found the inode %#x, want %#x from the deferred create", got, ino)
		}
		n.Change(parttest.Create(dir, "taken"))
		if _, err := n.Commands.Run(n.Ctx, parttest.Create(dir, "taken"), 0); !errors.Is(err, fabric.Exist) {
			t.Errorf("a second create at the hub returned %v, want %v", err, fabric.Exist)
		}
	})
}
