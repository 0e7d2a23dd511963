package shipping

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/namespace"
)

const (
	// verifyTime bounds how long a planned switch reads the standby's packs. A large bucket would take days.
	verifyTime = 5 * time.Minute
	// verifiers is how many packs it reads at once.
	verifiers = 16
)

// verifyCopy checks the standby's packs against their digests, and copies the damaged ones again. The namespaces share the time.
func (sh *Service) verifyCopy(ctx context.Context, r replica.Replica) error {
	end := sh.deps.Boot().Add(verifyTime)
	left := len(sh.node.Namespaces.Groups())
	return sh.eachStream(func(g *raftgroup.Group) error {
		share := end.Sub(sh.deps.Boot()) / time.Duration(max(left, 1))
		left--
		return sh.verifyPacks(ctx, r, g, share)
	})
}

// verifyPacks begins with a namespace's newest packs, which the standby's scrub is least likely to have read.
func (sh *Service) verifyPacks(ctx context.Context, r replica.Replica, g *raftgroup.Group, limit time.Duration) error {
	work, working := errgroup.WithContext(ctx)
	work.SetLimit(verifiers)
	brief, cancel := context.WithTimeout(working, limit)
	defer cancel()
	v, done := g.State.View()
	defer done()
	info, _ := namespace.GetInfo(v)
	var numbers []uint64
	for p := range namespace.Packs(v) {
		if hubbucket.InUse(p) {
			numbers = append(numbers, p.Number)
		}
	}
	var verified atomic.Int64
	for _, number := range slices.Backward(numbers) {
		if brief.Err() != nil {
			break
		}
		p, _ := namespace.GetPack(v, number)
		work.Go(func() error {
			intact, err := hubbucket.IsIntact(brief, r.Plain, info, p)
			switch {
			case err != nil && brief.Err() != nil:
				return nil
			case err != nil:
				return fmt.Errorf("verify the standby's pack %s: %w", p.Key, err)
			}
			if verified.Add(1); intact {
				return nil
			}
			return sh.repair(ctx, g, []string{p.Key})
		})
	}
	if err := work.Wait(); err != nil {
		return err
	}
	if n := int(verified.Load()); n < len(numbers) {
		sh.slog.Warn("the standby's packs were verified only in part; keep the old bucket until a scrub has passed at the new hub",
			"namespace", g.Namespace, "verified", n, "packs", len(numbers))
	}
	return ctx.Err()
}
