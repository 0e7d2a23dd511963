package hubnode

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/fsck"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/restore"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/standby"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// Standby follows a hub through its own bucket, until it is promoted. Its config is that of the hub that it will become.
type Standby = standby.Standby

// Promotion is the operator's side of a standby's promotion. It needs only the standby's bucket.
type Promotion = standby.Promotion

// StandbyGroup says how much a standby has of the hub's settings or of one namespace.
type StandbyGroup = standby.Group

// OpenStandby locks a data directory that is empty, a standby's, or that of a hub that was one.
func OpenStandby(cfg config.Hub, h host.Host) (*Standby, error) {
	return standby.Open(cfg, standbyDeps(h))
}

// MakeStandby makes an empty data directory that of a standby. It does nothing to one that is or was a standby's.
func MakeStandby(cfg config.Hub, h host.Host) error {
	s, err := OpenStandby(cfg, h)
	if err != nil {
		return err
	}
	return s.Close()
}

// IsStandby reports whether a data directory needs OpenStandby in place of Open.
func IsStandby(cfg config.Hub) bool {
	_, err := os.Stat(filepath.Join(cfg.Data, datadir.StandbyFile))
	return err == nil
}

// PlanPromotion finds out what promoting the standby with that config would lose. It disturbs neither it nor the hub.
func PlanPromotion(ctx context.Context, cfg config.Hub, h host.Host) (*Promotion, error) {
	return standby.PlanPromotion(ctx, cfg, h)
}

// VerifyStandby is a drill. It promotes a copy of the replica in a temporary directory, and checks it as fsck does. It only
// reads the standby's bucket.
func VerifyStandby(ctx context.Context, cfg config.Hub, h host.Host) (groups []StandbyGroup, found []admin.Problem, err error) {
	if cfg.Data, err = os.MkdirTemp("", "spokefs-verify-"); err != nil {
		return nil, nil, err
	}
	defer os.RemoveAll(cfg.Data)
	dir, err := h.OpenDir(cfg.Data)
	if err != nil {
		return nil, nil, err
	}
	h.Log = slog.New(slog.DiscardHandler)
	if groups, err = standby.Unpack(ctx, cfg, dir, standbyDeps(h)); err != nil {
		return nil, nil, err
	}
	if err := standby.CheckDomain(dir, cfg.Domain); err != nil {
		return nil, nil, err
	}
	found, err = fsck.Stopped(ctx, cfg, "", h)
	for _, g := range groups {
		if g.Damage != "" {
			found = append(found, admin.Problem{Namespace: g.Namespace, What: g.Damage})
		}
	}
	return groups, found, err
}

func standbyDeps(h host.Host) standby.Deps {
	return standby.Deps{
		Host: h,
		AccessChangesSince: func(ctx context.Context, b storage.Bucket, since time.Time) (standby.AccessChanges, error) {
			return restore.ChangesSince(ctx, b, since)
		},
		CreateIdentity: func(dir disk.Dir, name string) error {
			_, err := loadIdentity(dir, name, h)
			return err
		},
	}
}
