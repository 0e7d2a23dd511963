package spoke_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
)

const cachedFiles = 600

// afterNewLeaders runs a test in which a has read the directories "same" and "changed", which b wrote.
func afterNewLeaders(t *testing.T, test func(t *testing.T, h *local.Hub, a, b *farSite)) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		site := func(name string) *farSite {
			return &farSite{t: t, Spoke: h.Shaped(name, spoke.Config{}, local.ParseShape(t, "20ms,1gbit"), 64<<20)}
		}
		a, b := site("a"), site("b")
		b.mkdir("same")
		b.mkdir("changed")
		for i := range cachedFiles {
			b.make(fmt.Sprintf("same/%d", i), fabric.TypeFile)
		}
		b.sync(b.add("same/0", "old"))
		b.sync(b.add("changed/removed", "old"))
		a.entries("same")
		a.entries("changed")
		a.sees("same/0", "old")
		test(t, h, a, b)
	})
}

// replaceLeader changes the leader, and waits until the nodes have heard of it.
func replaceLeader(h *local.Hub) {
	h.ReplaceLeader()
	time.Sleep(2 * rights.RenewEvery(rights.DefaultLease))
}

// work uses the cache for a while, without touching the directories of the test.
func (s *farSite) work() {
	for range 100 {
		_, _ = s.find("absent")
		time.Sleep(100 * time.Millisecond)
	}
}

func answers(h *local.Hub) uint64 { return h.Status().Counts.Granted + h.Status().Counts.Refused }

func TestCachedFilesNeedNoCallsAfterNewLeaders(t *testing.T) {
	afterNewLeaders(t, func(t *testing.T, h *local.Hub, a, _ *farSite) {
		replaceLeader(h)
		replaceLeader(h)
		if time.Sleep(time.Minute); h.Status().Rights.Rights != 0 {
			t.Errorf("idle nodes have asked for %d rights", h.Status().Rights.Rights)
		}
		a.work()
		before := answers(h)
		for i := range cachedFiles {
			a.ino(fmt.Sprintf("same/%d", i))
		}
		_, err := a.find("same/absent")
		if listed := len(a.entries("same")); listed < cachedFiles || fabric.CodeOf(err) != fabric.NotExist {
			t.Errorf("%d entries, and an absent name: %v", listed, err)
		}
		if n := answers(h) - before; n != 0 {
			t.Errorf("the hub answered for %d inodes", n)
		}
	})
}

func TestChangesUnderANewLeaderAreSeen(t *testing.T) {
	testenv.Long(t)
	for name, checkedFirst := range map[string]bool{"before the check": false, "after the check": true} {
		t.Run(name, func(t *testing.T) {
			afterNewLeaders(t, func(t *testing.T, h *local.Hub, a, b *farSite) {
				if replaceLeader(h); checkedFirst {
					a.work()
				}
				b.must(b.remove("changed/removed"))
				b.sync(b.add("changed/added", "new"))
				b.sync(b.add("same/0", " and new"))
				a.work()
				if _, err := a.find("changed/removed"); fabric.CodeOf(err) != fabric.NotExist {
					t.Errorf("a removed name: %v", err)
				}
				a.sees("changed/added", "new")
				a.sees("same/0", "old and new")
			})
		})
	}
}
