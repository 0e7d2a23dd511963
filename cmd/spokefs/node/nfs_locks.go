package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spokenode"
	"github.com/spokefs/spokefs/internal/base/retry"
	"github.com/spokefs/spokefs/internal/feature"
	"github.com/spokefs/spokefs/storage/disk"
)

// lockClientsFile, in the data directory, lists the NFS clients that have locks.
const lockClientsFile = "nfs-lock-clients"

// lockNode implements nfs.LockNode.
type lockNode struct {
	node   *spokenode.Node
	hub    frontEndHub
	raised atomic.Bool // the hub has raised its version, and may not have announced that yet
}

// frontEndHub is what front ends ask of the hub, whether it is remote or in the same process.
type frontEndHub interface {
	RaiseVersion(ctx context.Context, to uint32) error
	SnapshotTimes(ctx context.Context, ns string) (map[string]fabric.Time, error)
	SnapshotRoots(ctx context.Context, ns string) ([]fsutil.KnownSnapshot, error)
	RecordKeyUses(ctx context.Context, report []byte) error
}

func (p *Process) frontEndHub() frontEndHub {
	if p.hub != nil {
		return p.hub
	}
	return p.remote
}

func (n *lockNode) enabled() bool {
	return n.raised.Load() || feature.Has(n.node.Announced().Level, feature.Protocols)
}

func (n *lockNode) EnableLocks(ctx context.Context, portal string) (err error) {
	if further := n.node.HubOf(portal); further != nil {
		if !feature.Has(further.Announced().Level, feature.Protocols) {
			err = feature.Require(ctx, further.RaiseVersion, feature.Protocols)
		}
	} else if !n.enabled() {
		if err = feature.Require(ctx, n.hub.RaiseVersion, feature.Protocols); err == nil {
			n.raised.Store(true)
		}
	}
	switch fabric.CodeOf(err) {
	case fabric.OK, fabric.Unavailable, fabric.Canceled, fabric.Unknown:
		return err
	}
	return &fabric.Error{Op: "enable NFS locks", Code: fabric.Unsupported, Err: err}
}

func (n *lockNode) LoadLockClients() ([]byte, error) {
	return disk.ReadFile(n.node.Dir(), lockClientsFile)
}

func (n *lockNode) SaveLockClients(p []byte) error {
	return disk.WriteFile(n.node.Dir(), lockClientsFile, p)
}

func (n *lockNode) KeepInheritedLocks() (kept map[uint64]bool) {
	for _, s := range n.lockable() {
		if kept == nil {
			kept = map[uint64]bool{}
		}
		kept[s.Info().ID] = s.KeepInheritedLocks()
	}
	return kept
}

// lockable returns the namespaces whose hubs know NFS locks.
func (n *lockNode) lockable() (all []*spoke.Spoke) {
	for name, s := range n.node.Namespaces() {
		if !strings.Contains(name, ".") && n.enabled() {
			all = append(all, s)
		}
	}
	for _, further := range n.node.FurtherHubs() {
		if feature.Has(further.Announced().Level, feature.Protocols) {
			all = slices.AppendSeq(all, maps.Values(further.Namespaces()))
		}
	}
	return all
}

func (n *lockNode) ReleaseInheritedLocks(ctx context.Context) error {
	if err := n.EnableLocks(ctx, ""); err != nil {
		return err
	}
	var errs []error
	for _, s := range n.lockable() {
		errs = append(errs, s.ReleaseInheritedLocks(ctx))
	}
	return errors.Join(errs...)
}

// releaseAbandoned frees the locks of NFS clients at a node that no longer serves NFS.
func (n *lockNode) releaseAbandoned(ctx context.Context) error {
	if list, err := n.LoadLockClients(); err == nil && len(list) == 0 {
		return nil
	}
	for n.ReleaseInheritedLocks(ctx) != nil || n.SaveLockClients(nil) != nil {
		if !retry.Sleep(ctx, refreshEvery) {
			return nil
		}
	}
	return nil
}
