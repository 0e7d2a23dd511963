package raftgroup

import (
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// TransferGate keeps the rebalancing of a group's leadership apart from admin operations at its leader. A transfer would
// fail an operation halfway, and some operations cannot be repeated. The zero value is ready for use.
type TransferGate struct {
	mu         sync.Mutex
	operations int
	transfer   chan struct{} // closed when the transfer in progress ends; nil if there is none
}

// Enter waits for a transfer in progress. Unless it fails, no other transfer starts until the caller calls Leave.
func (g *TransferGate) Enter(ctx context.Context) error {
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
		g.Leave()
		return fabric.Canceled
	}
}

// Leave ends an operation.
func (g *TransferGate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.operations--
}

// IfIdle calls transfer, unless an operation or another transfer is in progress.
func (g *TransferGate) IfIdle(transfer func() error) error {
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
