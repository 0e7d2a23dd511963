package hub

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// BeginHistory does to a running namespace what a restore does. All sessions end, handles go stale, inode numbers that
// may have been used are skipped, and nothing is deleted from the bucket until an operator confirms.
func (n *Namespace) BeginHistory(ctx context.Context, history uint64) error {
	_, leaderCtx, err := n.leading(ctx)
	if err != nil {
		return err
	}
	res, err := n.propose(leaderCtx, &namespace.Reborn{History: history}) // once proposed, its outcome must be known
	if err != nil {
		return err
	}
	if res[0].Code != fabric.OK {
		return res[0].Code
	}
	for _, s := range n.Status().Sessions {
		logged := false
		n.view(func(v kv.View) { _, logged = namespace.GetSession(v, s.ID) })
		if !logged {
			n.removeSession(s.ID, s.Epoch)
		}
	}
	return nil
}
