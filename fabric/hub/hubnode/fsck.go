package hubnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/fsck"
	"github.com/spokefs/spokefs/internal/retry"
)

// FsckOffline is Fsck for a stopped hub node. A check needs no other node and sees the state as it was last flushed. A
// repair goes through the log, so it requires a hub of one node.
func FsckOffline(ctx context.Context, cfg config.Hub, f admin.Fsck, on host.Host) ([]admin.Problem, error) {
	if _, err := os.Stat(filepath.Join(cfg.Data, "system")); err != nil {
		return nil, fmt.Errorf("no hub has run in %s: %w", cfg.Data, err)
	}
	if !f.Repair {
		return fsck.Stopped(ctx, cfg, f.Namespace, on)
	}
	if cfg.Cluster != "" {
		return nil, errors.New("a hub with several nodes cannot be repaired offline: start the nodes, and run fsck without --offline")
	}
	h, err := Open(ctx, cfg, Deps{Host: on}) // it does not listen
	if err != nil {
		return nil, err
	}
	out, err := h.admin().Fsck(ctx, f)
	return out, errors.Join(err, h.Close())
}

// compareReplicas compares the replicas of a namespace, or of the system group if ns is "".
func (ms *membership) compareReplicas(ns string) fsck.Compare {
	return func(ctx context.Context) (replicas []fsck.Replica, err error) {
		g := ms.system.Group
		if ns != "" {
			g = ms.groups()["ns-"+ns]
		}
		if g == nil {
			return nil, &fabric.Error{Op: "namespace " + ns, Code: fabric.NotExist}
		}
		log, ok := g.Log.(raftLog)
		if !ok || ms.peers == nil {
			return nil, nil
		}
		var synced error
		leaderChanged := func(err error) bool {
			return synced == nil && (errors.Is(err, fabric.Unavailable) || errors.Is(err, fabric.Unknown))
		}
		digests, err := retry.Race(leaderChanged, func() ([]consensus.Digest, error) {
			synced = g.Sync(ctx) // waits for a leader
			if synced != nil {
				return nil, synced
			}
			return log.Digests(ctx)
		})
		for _, d := range digests {
			replicas = append(replicas, fsck.Replica{Node: cmp.Or(ms.system.NameOf(d.ID), d.Addr), Digest: d.Sum, Err: d.Err})
		}
		return replicas, err
	}
}
