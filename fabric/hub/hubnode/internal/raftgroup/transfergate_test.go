package raftgroup

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/fabric"
)

func transfers(g *TransferGate) (ran bool) {
	g.IfIdle(func() error {
		ran = true
		return nil
	})
	return ran
}

func TestLeadershipStaysUntilTheLastOperationEnds(t *testing.T) {
	var g TransferGate
	if err := errors.Join(g.Enter(t.Context()), g.Enter(t.Context())); err != nil {
		t.Fatal(err)
	}
	g.Leave()
	if transfers(&g) {
		t.Error("a transfer interrupted an operation")
	}
	g.Leave()
	if !transfers(&g) {
		t.Error("an idle group was not transferred")
	}
}

func TestAnOperationWaitsForATransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g TransferGate
		outcome, entered := make(chan error), make(chan error, 2)
		go g.IfIdle(func() error { return <-outcome })
		synctest.Wait()

		impatient, giveUp := context.WithCancel(t.Context())
		go func() { entered <- g.Enter(impatient) }()
		go func() { entered <- g.Enter(t.Context()) }()
		synctest.Wait()
		if len(entered) > 0 {
			t.Error("an operation began during a transfer")
		}
		giveUp()
		if err := <-entered; !errors.Is(err, fabric.Canceled) {
			t.Errorf("an operation that was canceled: %v", err)
		}
		outcome <- fabric.Unavailable
		if err := <-entered; err != nil {
			t.Errorf("an operation after a failed transfer: %v", err)
		}
		g.Leave()
		if !transfers(&g) {
			t.Error("the canceled operation still prevents transfers")
		}
	})
}
