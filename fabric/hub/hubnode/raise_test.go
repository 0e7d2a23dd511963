package hubnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/upgrade"
	"github.com/spokefs/spokefs/fabric/system"
)

func init() {
	upgrade.LookEvery = 100 * time.Millisecond
	upgrade.TrialTime = time.Hour
}

// passTrial restarts a hub node whose trial lacks only one more look. With lock, the node has run an older release meanwhile.
func (n *testNode) passTrial(t *testing.T, lock ...string) {
	t.Helper()
	n.stop()
	trial := fmt.Appendf(nil, `{"version":1,"cluster_version":%d,"passed_ns":%d}`, feature.Newest, upgrade.TrialTime-1)
	must(t, os.WriteFile(filepath.Join(n.cfg.Hub.Data, "raise"), trial, 0o600))
	for _, text := range lock {
		must(t, os.WriteFile(filepath.Join(n.cfg.Hub.Data, "LOCK"), []byte(text), 0o600))
	}
	n.restartAs(t, fabric.Spoken())
}

func (n *testNode) awaitPending(t *testing.T, what string, ok func(*system.PendingRaise) bool) {
	t.Helper()
	eventually(t, what, func() bool {
		s := n.status()
		if s.Level > feature.Floor {
			t.Fatalf("the hub has raised itself before %s", what)
		}
		return s.Raise != nil && ok(s.Raise)
	})
}

func waitsFor(node string) func(*system.PendingRaise) bool {
	return func(p *system.PendingRaise) bool { return p.At.IsZero() && strings.Contains(p.Obstacle, node) }
}

func hasWholeTrialLeft(p *system.PendingRaise) bool { return time.Until(p.At) > upgrade.TrialTime/2 }

func (n *testNode) raiseFailsFor(t *testing.T, node string) {
	t.Helper()
	if err := n.Raise(t.Context()); !errors.Is(err, fabric.Unsupported) || !strings.Contains(err.Error(), node) {
		t.Fatalf("a raise while %s is old: %v", node, err)
	}
}

// Hub nodes and a spoke are upgraded one by one. They work together all along, and the version waits for the last.
func TestRollingUpgrade(t *testing.T) {
	hubs := hubOfRelease(t, lastRelease, 3)
	h, last, s := hubs[0], hubs[2], hubs[0].west(t)
	s.restartAs(t, lastRelease)
	upgradeHubNode := func(n *testNode) {
		n.restartAs(t, fabric.Spoken())
		eventually(t, "the node announces itself", func() bool {
			_, self, _ := n.hub.cluster.members()
			return self.Speaks.Max == feature.Newest
		})
		expect(t, n.root(t), "old", "x")
	}
	upgradeHubNode(h)
	upgradeHubNode(hubs[1])
	h.raiseFailsFor(t, "west/")
	s.restartAs(t, fabric.Spoken())
	h.raiseFailsFor(t, "hub-3")
	h.awaitPending(t, "it waits for the last node", waitsFor("hub-3"))
	upgradeHubNode(last)
	for _, n := range append(hubs, s) {
		n.awaitPending(t, "each status has the time", hasWholeTrialLeft)
	}
	if marks := markOf(h.cfg.Hub.Data) + markOf(s.cfg.Spoke.Data); marks != fmt.Sprintf("%d%[1]d", feature.Floor) {
		t.Errorf("the last release could not come back: %s", marks)
	}

	must(t, h.Raise(t.Context()))
	awaitVersion(t, feature.Newest, append(hubs, s)...)
	for _, dir := range []string{h.cfg.Hub.Data, s.cfg.Spoke.Data} {
		eventually(t, "the directory is marked", func() bool { return markOf(dir) == fmt.Sprint(feature.Newest) })
	}
	s.stop()
	last.restartAs(t, lastRelease)
	if err := <-last.hub.Failed(); !errors.Is(err, fabric.Unsupported) {
		t.Errorf("the old program again: %v", err)
	}
}

func TestAHubRaisesItselfAfterItsTrial(t *testing.T) {
	t.Parallel()
	h := hubOfRelease(t, lastRelease, 1)[0]
	s := h.west(t)
	s.restartAs(t, lastRelease)
	h.passTrial(t)
	h.awaitPending(t, "it waits for the spoke", waitsFor("west/"))
	s.restartAs(t, fabric.Spoken())
	h.awaitPending(t, "the old spoke has begun the trial again", hasWholeTrialLeft)
	h.passTrial(t, `{"pid":0}`)
	h.awaitPending(t, "a rollback has begun it again", hasWholeTrialLeft)
	h.passTrial(t)
	awaitVersion(t, feature.Newest, h, s)
	if got := h.status().Raise; got != nil {
		t.Errorf("the status still has %+v", got)
	}
	if err := h.HoldVersion(t.Context()); !errors.Is(err, fabric.Precondition) {
		t.Errorf("a hold that comes too late: %v", err)
	}
}

func TestAHoldOutlastsRestartsAndAPromotion(t *testing.T) {
	t.Parallel()
	east, west := twoRegions(t, "")
	east.cfg.Hub.Speaks = lastRelease
	east.startWithMain(t)
	east.restartAs(t, fabric.Spoken())
	must(t, east.HoldVersion(t.Context()))
	isHeld := func(p *system.PendingRaise) bool { return p.Held && p.At.IsZero() }
	east.passTrial(t)
	east.awaitPending(t, "the hold is found", isHeld)
	eventually(t, "the standby's bucket has the hold", func() bool {
		_, err := os.Stat(filepath.Join(west.cfg.Hub.Bucket.Path, fmt.Sprint("claims/hold-cluster-version-", feature.Newest)))
		return err == nil
	})
	awaitShipped(t, 2, east.testNode)
	east.awaitPending(t, "the hold lasts", isHeld)
	east.stop()
	west.takeOver(t, 2)
	west.awaitPending(t, "the new hub has found the hold", isHeld)
	must(t, west.Raise(t.Context()))
	awaitVersion(t, feature.Newest, west.testNode)
}

func TestTheRaiseWaitsForTheStandby(t *testing.T) {
	t.Parallel()
	east, west := twoRegions(t, "")
	east.cfg.Hub.Speaks, west.cfg.Hub.Speaks = lastRelease, lastRelease
	east.startWithMain(t)
	west.follow(t)
	west.plan(t, 2)
	east.passTrial(t)
	east.awaitPending(t, "it waits for the standby", waitsFor("the standby supports"))
	east.raiseFailsFor(t, "the standby")
	east.link.block("")
	east.awaitPending(t, "it cannot tell", waitsFor("cannot read the standby's report"))
	must(t, east.Raise(t.Context())) // the operator does not depend on the other region
}
