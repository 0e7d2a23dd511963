package hubnode

import (
	"errors"
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func TestOperatorAsksForAnOutcome(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	s, ticket, _, _, err := h.main(t).Engine.Open(t.Context(), "west/1", false, namespace.Ticket{})
	must(t, err)
	c := namespace.Command{From: namespace.Origin{Session: ticket.Session, Epoch: ticket.Epoch, Seq: 1},
		Ops: []namespace.Op{&namespace.Remove{Dir: fabric.RootIno, Name: "none"}}}
	_, _, err = s.Apply(t.Context(), c)
	must(t, errors.Join(err, s.Close(t.Context())))
	if o, err := h.Outcome(t.Context(), namespace.NameOf("main", &c)); fmt.Sprint(o) != "{carried out [not exist]}" {
		t.Error(o, err)
	}
	if _, err := h.Outcome(t.Context(), "main.00.1.1.1.make"); !errors.Is(err, fabric.Invalid) {
		t.Errorf("half an id: %v", err)
	}
}
