package hubnode

import (
	"context"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/notice"
)

// warningsOf returns the warnings of a call that must succeed.
func warningsOf(t *testing.T, call func(context.Context, string) error, arg string) (all string) {
	t.Helper()
	must(t, call(notice.To(t.Context(), func(text string) { all += text }), arg))
	return all
}

func TestAWithdrawalThatTheStandbyLacksSaysSo(t *testing.T) {
	t.Parallel()
	east, _ := twoRegions(t, "")
	east.start(t)
	awaitShipped(t, 1, east.testNode)
	for _, cutOff := range []bool{false, true} {
		must(t, east.SetKey(t.Context(), system.Key{Access: "LEAKEDKEY", Secret: "Zq7LmT2xWv9RbK4nYc8HdJ3sPf6G"}))
		if cutOff {
			east.link.block("")
		}
		if got := warningsOf(t, east.RemoveKey, "LEAKEDKEY"); strings.Contains(got, "has not reached the standby") != cutOff {
			t.Errorf("cut off %v: the warning is %q", cutOff, got)
		}
	}
}

func TestACollectionThatDoesNothingSaysSo(t *testing.T) {
	t.Parallel()
	h := startSingle(t)
	fs := h.root(t)
	synced(t, fs, "file", noise(1, 100_000))
	must(t, second(fs.Remove(t.Context(), fs.Root(), "file", fabric.RemoveFile, fabric.Cond{})))
	h.stop() // which ends the session that pins the content
	h.start(t)
	var got string
	eventually(t, "a collection must wait for an earlier one", func() bool {
		got = warningsOf(t, h.Collect, "main")
		return got != ""
	})
	if !strings.Contains(got, "nothing was collected") || !strings.Contains(got, "hub.orphan") {
		t.Errorf("the warning is %q", got)
	}
}
