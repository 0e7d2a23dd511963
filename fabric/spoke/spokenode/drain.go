package spokenode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/retry"
)

// copiesTime is how long Drain waits for other nodes to move the copies of their journals.
const copiesTime = 2 * time.Minute

// Drain prepares the node's removal. It hands its share of the site's cache to the other nodes, publishes its writes,
// and waits until it keeps no other node's journal. It goes on serving, with no share until it restarts.
func (r *Remote) Drain(ctx context.Context) (d admin.Drained, err error) {
	if r.peers != nil {
		var ids []uint64
		for _, sp := range r.ownNamespaces() {
			ids = append(ids, sp.Info().ID)
		}
		if d.Bytes, err = r.peers.Drain(ctx, ids); err != nil {
			return d, &fabric.Error{Op: "hand over the cache", Code: fabric.Precondition, Err: err}
		}
	}
	for name, sp := range r.ownNamespaces() {
		d.Files += sp.Status().Dirty
		if err := sp.FlushAll(ctx); err != nil {
			return d, fmt.Errorf("publish the writes to %s: %w", name, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, copiesTime)
	defer cancel()
	for r.receiver != nil && len(r.receiver.Copies()) > 0 {
		if !retry.Sleep(ctx, 100*time.Millisecond) {
			return d, &fabric.Error{
				Op: "drain", Code: fabric.Unavailable, Err: errors.New("the node still keeps another node's journal; see 'spokefs status'"),
			}
		}
	}
	return d, nil
}
