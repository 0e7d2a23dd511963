package hub

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// accessPage is how many changed records one call returns, which is less than 1 MiB.
const accessPage = 16 << 10

// Access implements spoke.Hub.
func (s *Session) Access(ctx context.Context, q namespace.AccessQuery) (page namespace.AccessPage, err error) {
	end, err := s.begin(ctx)
	if err != nil {
		return page, err
	}
	defer end()
	if len(q.Inos) > s.n.cfg.MaxWants {
		return page, fabric.TooBig
	}
	if len(q.Inos) > 0 { // the node keeps the answer, whereas it asks for changes again and again
		if err := s.n.confirmTerm(ctx, s.term); err != nil {
			return page, err
		}
	}
	s.n.view(func(v kv.View) { page = namespace.ReadAccess(v, q, accessPage) })
	return page, nil
}

// trackAccess makes the namespace keep records of access, once the cluster can. That happens before its first snapshot,
// or in the background if it has some already.
func (n *Namespace) trackAccess(ctx context.Context, beforeSnapshot bool) error {
	if n.deps.ClusterVersion != nil && !feature.Has(n.deps.ClusterVersion(), feature.SnapshotAccess) {
		return nil
	}
	for {
		due := false
		n.view(func(v kv.View) { due = !namespace.TracksAccess(v) && namespace.HasSnapshots(v) != beforeSnapshot })
		if !due {
			return nil
		}
		if err := n.administer(ctx, &namespace.TrackAccess{Max: sweepStep}); err != nil {
			return err
		}
	}
}
