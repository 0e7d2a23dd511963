package recovery_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/parttest"
)

// replay restarts a node, and recovers its journal.
func replay(old *parttest.Node) *parttest.Node {
	n := old.Restart()
	ss := n.Hub.Current()
	sameSession := ss.Ticket.Session == old.Hub.Current().Ticket.Session
	n.Must(n.Recovery.Replay(n.Ctx, sameSession, func() { n.Sessions.Listen(ss) }))
	return n
}

// resume waits until a node has noticed the end of its session, and has resumed its files in the next one.
func resume(n *parttest.Node) *parttest.Node {
	time.Sleep(time.Minute)
	return n
}

func TestWritesOfALostSessionArePublishedOnlyOverTheirOwnBase(t *testing.T) {
	for name, comeBack := range map[string]func(*parttest.Node) *parttest.Node{"replay": replay, "resume": resume} {
		t.Run(name+" of an unchanged file", func(t *testing.T) {
			parttest.Run(t, func(_ *testing.T, n *parttest.Node) {
				ino := n.DirtyFile("ours")
				n.EndSession()
				n = comeBack(n)
				n.Must(n.Files.FlushAll(n.Ctx))
				n.WantAtHub(ino, "ours")
			})
		})
		t.Run(name+" of a changed file", func(t *testing.T) {
			parttest.Run(t, func(_ *testing.T, n *parttest.Node) {
				other := n.OtherSite()
				ino := n.DirtyFile("ours")
				synctest.Wait() // for the first renewal, so that the other site is done before the next
				n.EndSession()
				n.Must(parttest.Append(n.Ctx, other, ino, "their longer text"))
				n = comeBack(n)
				n.Must(n.Files.FlushAll(n.Ctx))
				n.WantAtHub(ino, "their longer text", "ours")
			})
		})
	}
}

func TestAReplayDropsWritesWhosePublishHasOnlyLostItsReply(t *testing.T) {
	parttest.Run(t, func(t *testing.T, n *parttest.Node) {
		ino := n.DirtyFile("ours")
		n.Reply.Fail(fabric.Unavailable)
		n.Blocked("a reply", func() error { return n.Files.Sync(n.Ctx, ino) })
		next := replay(n)
		next.WantAtHub(ino, "ours")
		if got := len(next.Replayable(journal.Write)); got != 0 {
			t.Errorf("the journal still has %d writes, want none", got)
		}
	})
}
