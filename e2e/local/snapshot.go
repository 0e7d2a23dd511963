package local

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Snapshot takes a snapshot of a directory, for tests that may not import the state machine.
func (h *Hub) Snapshot(ctx context.Context, name string, dir fabric.Ino) {
	h.must(h.engine.TakeSnapshot(ctx, &namespace.TakeSnapshot{Name: name, Root: dir}, true))
}
