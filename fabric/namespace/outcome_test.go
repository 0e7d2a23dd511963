package namespace

import (
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestOutcomeOutlivesItsSession(t *testing.T) {
	for _, end := range []Op{&ExpireSession{ID: fabric.SessionID{1}, Epoch: 1}, &Reopen{ID: fabric.SessionID{1}, Epoch: 1}} {
		s := newSlots(t)
		expect := func(want ...string) {
			t.Helper()
			for i := range want {
				c := Command{From: s.from, Ops: []Op{mkdir("a")}}
				c.From.Seq = uint32(i + 1)
				_, from, err := ParseOpID(NameOf("main", &c))
				if got := fmt.Sprint(OutcomeOf(&s.v, from)); err != nil || got != want[i] {
					t.Errorf("%T, seq %d: %s, %v; want %s", end, i+1, got, err, want[i])
				}
			}
		}
		anotherEnds := func(at fabric.Time) {
			id := fabric.SessionID{2}
			epoch := s.hub(&OpenSession{ID: id, Node: "other"}).Ops[0].Epoch
			Apply(&s.v, s.index, Command{Wall: at, Ops: []Op{&CloseSession{ID: id, Epoch: epoch}}})
		}
		s.send(1, mkdir("a"))
		s.send(2, mkdir("a"))
		expect("{carried out [ok]}", "{carried out [exist]}", "{pending []}")
		s.hub(end)
		s.goldenRecords(t, "epitaph-v1.golden", keyEnded, keySavedResults)
		anotherEnds(savedResultsTime)
		expect("{carried out [ok]}", "{carried out [exist]}", "{never []}")
		anotherEnds(savedResultsTime + 100)
		expect("{forgotten []}")
	}
}
