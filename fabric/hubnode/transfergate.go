package hubnode

import (
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// transferGate keeps the rebalancing of a group's leadership apart from admin operations at its leader. A transfer would
// fail an operation halfway, and some operations cannot be repeated. The zero value is ready for use.
type transferGate struct {
	mu         sync.Mutex
	operations int
	transfer   chan struct{} // closed when the transfer in progress ends; nil if there is none
}

// enter waits for a transfer in progress. Unless it fails, no other transfer starts until the caller calls leave.
func (g *transferGate) enter(ctx context.Context) error {
	g.mu.Lock()
	g.operations++
	transfer := g.transfer
	g.mu.Unlock()
	if transfer == nil {
		return nil
	}
	select {
	case <-transfer:
		return nil
	case <-ctx.Done():
		g.leave()
		return fabric.Canceled
	}
}

func (g *transferGate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.operations--
}

// ifIdle calls transfer, unless an operation or another transfer is in progress.
func (g *transferGate) ifIdle(transfer func() error) error {
	g.mu.Lock()
	if g.operations > 0 || g.transfer != nil {
		g.mu.Unlock()
		return nil
	}
	g.transfer = make(chan struct{})
	g.mu.Unlock()

	err := transfer()

	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.transfer)
	g.transfer = nil
	return err
}
