package hub

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// SetLimits updates the namespace's copy of a spoke's limits. It proposes nothing if the copy is equal or newer.
func (n *Namespace) SetLimits(ctx context.Context, o *namespace.SetLimits) error {
	var has namespace.Allowance
	n.view(func(v kv.View) { has = namespace.GetAllowance(v, o.Spoke) })
	if has.Equal(o.Limits) || has.Index > o.Index {
		return nil
	}
	res, err := n.propose(ctx, o)
	if err == nil && res[0].Code != fabric.OK && res[0].Code != fabric.Stale {
		err = res[0].Code
	}
	return err
}

// Retire refuses a session's renewals, so that it expires at the end of its lease. Ending it at once would let others
// change what its node still serves.
func (n *Namespace) Retire(id fabric.SessionID, epoch uint64) {
	n.step(rights.Retired{Session: id, Epoch: epoch})
}
