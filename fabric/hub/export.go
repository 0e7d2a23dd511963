package hub

import (
	"context"
	"errors"
	"iter"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// ChangeExport commits what change makes of an export's record, which is zero if there is none. change is called again if
// the record has changed meanwhile.
func (n *Namespace) ChangeExport(ctx context.Context, id uint64, change func(*namespace.Export) error) (err error) {
	for range n.cfg.Races {
		op := &namespace.SetExport{}
		n.view(func(v kv.View) { op.Export, _ = namespace.GetExport(v, id) })
		if err := change(&op.Export); err != nil {
			return err
		}
		err = n.administer(ctx, op)
		if !errors.Is(err, fabric.Precondition) {
			break
		}
	}
	return err
}

// FetchOnce fetches blobs from packs and imported objects, without displacing what clients read from the hub's cache.
// It works without Run.
func (n *Namespace) FetchOnce(ctx context.Context, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return n.fetch(ctx, transfer.Request{Class: storage.Scrub}, refs)
}
