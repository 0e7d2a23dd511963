package hubnode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/fsck"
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
