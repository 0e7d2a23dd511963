package rights

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Two nodes flush without progress. Only the one whose uploads the hub keeps waiting is given time, and only for so long.
func TestWaitingForTheHubDoesNotCountAgainstAFlush(t *testing.T) {
	waiting, stuck, reader := sid("waiting"), sid("stuck"), sid("reader")
	writers := []fabric.SessionID{waiting, stuck}
	table := NewTable(Config{})
	table.Step(0, Led{Term: 1}, nil)
	table.Step(0, Opened{reader, 1}, nil)
	for i, id := range writers {
		ino := fabric.Ino(7 + i)
		for _, e := range []Event{
			Opened{id, 1}, Wanted{ID: 1, Session: id, Epoch: 1, Want: Want{Ino: ino, Right: W}}, Logged{Session: id, Ino: ino},
			Wanted{ID: uint64(2 + i), Session: reader, Epoch: 1, Want: Want{Ino: ino, Right: R, Wait: true}},
		} {
			table.Step(0, e, nil)
		}
	}
	const wait = 2 * FlushDeadline
	taken := map[fabric.SessionID]time.Duration{}
	for passed := time.Second; passed < wait+2*ProgressWithin(DefaultLease); passed += time.Second {
		now := fabric.Instant(passed)
		for i, id := range writers {
			table.Step(now, Renewed{Session: id, Epoch: 1}, nil)
			table.Step(now, Acked{id, 1, Ack{Ino: fabric.Ino(7 + i), Seq: 1<<32 | 1, Left: 100, Kept: R}}, nil)
		}
		if passed < wait && passed%RenewEvery(DefaultLease) == 0 {
			table.Step(now, UploadsWaited{waiting, 1}, nil)
		}
		for _, e := range table.Step(now, Ticked{}, nil) {
			if r, ok := e.(RecallEffect); ok && r.Recall.Kind == Take {
				taken[r.Session] = passed
			}
		}
	}
	if taken[stuck] == 0 || taken[stuck] > ProgressWithin(DefaultLease)+time.Second || taken[waiting] < wait {
		t.Errorf("W was asked back after %v from the stuck node and after %v from the waiting one", taken[stuck], taken[waiting])
	}
}
