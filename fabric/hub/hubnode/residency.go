package hubnode

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/residency"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
)

// This file connects package residency to the calls of spokes.

var (
	_ wire.Guard = rpcHandler{}
	_ wire.Disks = rpcHandler{}
)

func nodeName(p identity.Peer) system.NodeName { return system.NodeName{Spoke: p.Spoke, Node: p.Node} }

// Refuses implements wire.Guard.
func (g rpcHandler) Refuses(p identity.Peer, ns string) error {
	return g.h.residency.Verdict(nodeName(p), ns)
}

// Purges implements wire.Disks. It answers revoked spokes too, and names only namespaces that the spoke knows of.
func (g rpcHandler) Purges(ctx context.Context, p identity.Peer, r wire.PurgeRequest) ([]wire.PurgeOrder, error) {
	v, done, err := g.h.system.Synced(ctx)
	if err != nil {
		return nil, g.redirect(g.h.system.Group, err)
	}
	changes := residency.PurgeChanges(v, nodeName(p), r)
	done()
	for _, c := range changes {
		if err := g.h.residency.Record(ctx, "record a purge", c); err != nil {
			return nil, g.redirect(g.h.system.Group, err)
		}
		if c.Report != nil && c.Report.Remains == (system.Remains{}) {
			g.h.slog.Info("a node has confirmed a purge", "node", p.SessionName(),
				"namespace", c.Report.Namespace, "discarded_files", c.Report.Discarded)
		}
	}
	if v, done, err = g.h.system.Synced(ctx); err != nil {
		return nil, g.redirect(g.h.system.Group, err)
	}
	defer done()
	return residency.PurgeOrders(v, nodeName(p)), nil
}

// publishTime is how long nodes that are about to be barred may take to publish their writes.
const publishTime = 10 * time.Second

// askToPublish has the connected nodes of some spokes publish their writes, and returns a warning for each that did not.
func (nl *nodeLinks) askToPublish(ctx context.Context, pairs []admin.NamespaceAtSpoke) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, publishTime)
	defer cancel()
	var mu sync.Mutex // guards warnings
	var asking sync.WaitGroup
	for _, l := range nl.SpokeLinks() {
		for _, p := range pairs {
			if p.Spoke != l.Spoke {
				continue
			}
			asking.Go(func() {
				if err := l.Client().PublishWrites(ctx, p.Namespace); err != nil {
					mu.Lock()
					defer mu.Unlock()
					warnings = append(warnings,
						fmt.Sprintf("%s did not publish all its writes to %s in time: %.200s", l.Name, p.Namespace, err))
				}
			})
		}
	}
	asking.Wait()
	slices.Sort(warnings)
	return warnings
}
