package node

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/disk"
)

// lockClientsFile, in the data directory, lists the NFS clients that have locks.
const lockClientsFile = "nfs-lock-clients"

// lockNode implements nfs.LockNode.
type lockNode struct{ node *spokenode.Node }

// frontEndHub is what front ends ask of the hub, whether it is remote or in the same process.
type frontEndHub interface {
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

func (n *lockNode) LoadLockClients() ([]byte, error) {
	return disk.ReadFile(n.node.Dir(), lockClientsFile)
}

func (n *lockNode) SaveLockClients(p []byte) error {
	return disk.WriteFile(n.node.Dir(), lockClientsFile, p)
}

func (n *lockNode) KeepInheritedLocks() (kept map[uint64]bool) {
	for _, s := range n.node.Namespaces() {
		if kept == nil {
			kept = map[uint64]bool{}
		}
		kept[s.Info().ID] = s.KeepInheritedLocks()
	}
	return kept
}

func (n *lockNode) ReleaseInheritedLocks(ctx context.Context) error {
	var errs []error
	for _, s := range n.node.Namespaces() {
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
