package order

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
)

var job, neighbour = Writer{"runs", 1000, fabric.CommitSync}, Writer{"runs", 1001, fabric.CommitSync}

func expect[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAVersionIsPendingUntilAllOfItIsSettled(t *testing.T) {
	var closed Tracker
	first, second, recovered := Version{1, 10, 100}, Version{1, 20, 150}, Version{2, 5, 7}
	closed.Recover(job.UID, recovered)
	closed.Close(job, first)
	closed.Close(job, second)
	closed.Follow(job, []Version{first, recovered}, 11)
	closed.Settle(1, first.Seq)
	expect(t, closed.Pending(job, 0), []Version{recovered, second})
	expect(t, closed.Unfollowed(job, 0), []Version{second})
	closed.LoseFile(1)
	expect(t, closed.State(job, 2), State{Files: 1, Bytes: 150, Losses: 1, LastOp: 11})
	expect(t, closed.State(neighbour, 0), State{})
	closed.Settle(1, second.Seq)
	closed.Remove(2)
	expect(t, closed.Pending(job, 0), nil)
}

func TestARoundOutlastsTheRemovalOfItsFiles(t *testing.T) {
	var closed Tracker
	for ino := fabric.Ino(1); ino <= 3; ino++ { // each replaces the one before
		closed.Close(job, Version{Ino: ino, Seq: uint64(ino)})
		closed.Change(job)
		closed.Follow(job, closed.Unfollowed(job, 0), 0)
		closed.Remove(ino - 1)
	}
	expect(t, []bool{closed.Keeps(1), closed.Keeps(2), closed.Postpones(1), closed.Postpones(3)}, []bool{true, false, false, true})
	closed.Remove(3) // nothing is left that needs an older version
	expect(t, closed.TakeReleased(), []fabric.Ino{1})
	expect(t, closed.Keeps(1), false)
}

func TestTheWindowFollowsTheLink(t *testing.T) {
	var w Window
	var now fabric.Instant
	// upload sends files of one size side by side.
	upload := func(files int, bytes int64, took time.Duration) {
		began := now
		now = now.Add(took)
		for range files {
			w.Add(Upload{began, now, bytes})
		}
	}
	expect(t, w.Bytes(), leastWindow)
	upload(4, 1<<20, time.Second/4)
	expect(t, w.Bytes(), 32<<20)
	upload(1, 100, time.Second/4) // says nothing about the link
	expect(t, w.Bytes(), 32<<20)
	upload(8, 16<<20, 64*time.Second) // they end together, but have not crossed the link in that moment
	expect(t, w.Bytes(), 4<<20)
	upload(1, 1<<30, time.Second)
	expect(t, w.Bytes(), mostWindow)
	expect(t, len(Excess(slices.Repeat([]Version{{Bytes: 4}}, 5), 11)), 3)
}

func TestRuleFormat(t *testing.T) {
	rule := Rule{UndoLog: job.ID(), Hold: time.Hour, Follows: []Version{{Ino: 300, Seq: 2}, {Ino: 4, Seq: 500}}}
	p := rule.Append(nil)
	golden.Format(t, "testdata/rule-v1.golden", fmt.Appendf(nil, "%x\n", p))
	got, err := DecodeRule(p)
	expect(t, err, nil)
	expect(t, got, rule)
	rule.Queue = job.ID()
	p = rule.Append(nil)
	golden.Format(t, "testdata/rule-v2.golden", fmt.Appendf(nil, "%x\n", p))
	got, err = DecodeRule(p)
	expect(t, err, nil)
	expect(t, got, rule)
	for _, bad := range [][]byte{p[:len(p)-1], p[:len(p)-2], {2, 0, 0}, {3, 0, 0, 0}} {
		_, err := DecodeRule(bad)
		expect(t, err, errRule)
	}
}
