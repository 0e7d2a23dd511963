package rights

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

// A creation that is answered a second time, after its W was asked back: the recall is for both grants, or
// who waits for it waits for ever.
func TestCreatedTwice(t *testing.T) {
	a, b := fabric.SessionID{1}, fabric.SessionID{2}
	table := NewTable(Config{})
	var out []Effect
	step := func(e Event) { out = table.Step(0, e, nil) }
	step(Led{Term: 1, Sessions: []Known{{a, 1}, {b, 2}}, W: []Owned{{a, 7}}})
	step(Renewed{Session: a, Epoch: 1, Dropped: 1})
	step(Renewed{Session: b, Epoch: 2, Dropped: 1})
	step(Changing{ID: 1, Session: b, Epoch: 2, Marks: []Intent{{Ino: 7}}})
	step(Created{ID: 2, Session: a, Epoch: 1, Ino: 7})
	grant := out[0].(GrantEffect).Grant
	if len(out) != 2 || out[1].(RecallEffect).Recall.Seq != grant.Seq {
		t.Fatalf("after a second answer: %+v", out)
	}
	step(Acked{Session: a, Epoch: 1, Ack: Ack{Ino: 7, Seq: grant.Seq}})
	step(Dropped{Session: a, Ino: 7})
	if len(out) != 1 || out[0] != (Effect)(Proceed{ID: 1}) {
		t.Errorf("the change goes on with %+v", out)
	}
}

// W is asked to be shared, then for all of it, and the second answer overtakes the first. The node has nothing
// more to say: a table that waited for its R would end its session.
func TestAcksOvertakeEachOther(t *testing.T) {
	a, b := fabric.SessionID{1}, fabric.SessionID{2}
	table := NewTable(Config{})
	for _, e := range []Event{
		Led{Term: 1, Sessions: []Known{{a, 1}, {b, 2}}, W: []Owned{{a, 7}}},
		Wanted{ID: 1, Session: b, Epoch: 2, Want: Want{Ino: 7, Right: R, Wait: true}},
		Changing{ID: 2, Session: b, Epoch: 2, Marks: []Intent{{Ino: 7}}},
		Acked{Session: a, Epoch: 1, Ack: Ack{Ino: 7, Seq: 1 << 32}},
		Acked{Session: a, Epoch: 1, Ack: Ack{Ino: 7, Seq: 1 << 32, Kept: R}},
		Dropped{Session: a, Ino: 7},
	} {
		table.Step(0, e, nil)
	}
	if left := table.Has(a, 7); left != 0 {
		t.Errorf("the table waits for right %v", left)
	}
}

func TestOneNodeAtATimeWaitsToWriteADirectory(t *testing.T) {
	a, b, c := fabric.SessionID{1}, fabric.SessionID{2}, fabric.SessionID{3}
	for right, waiting := range map[Right]int{R | D | W: 1, W: 2} {
		table := NewTable(Config{})
		table.Step(0, Led{Term: 1, Sessions: []Known{{a, 1}, {b, 2}, {c, 3}}, W: []Owned{{a, 7}}}, nil)
		table.Step(0, Wanted{ID: 1, Session: b, Epoch: 2, Want: Want{Ino: 7, Right: right, Wait: true}}, nil)
		table.Step(0, Wanted{ID: 2, Session: c, Epoch: 3, Want: Want{Ino: 7, Right: right, Wait: true}}, nil)
		if got := table.Stats().Waiting; got != waiting || table.Has(c, 7) != 0 {
			t.Errorf("%d wants of right %v wait, want %d", got, right, waiting)
		}
	}
}
