package node

import (
	"context"
	"errors"
	"log/slog"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
)

// Follow runs the standby in a hub's data directory, and returns nil once it is promoted and ready for Start. It calls
// started once it answers for its status, which is all that it serves.
func Follow(ctx context.Context, cfg config.Config, version string, log *slog.Logger, started func() error) (err error) {
	p := newProcess(cfg, version, log)
	if p.standby, err = hubnode.OpenStandby(*cfg.Hub, Host(p.log)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close(ctx), p.standby.Close()) }()
	if err := p.startMonitor(ctx, cfg); err != nil {
		return err
	}
	close(p.startup.done)
	if err := p.serveAdmin(cfg.Hub.Data, admin.StandbyHandler(func() admin.Status { return p.briefStatus(ctx) })); err != nil {
		return err
	}
	if err := started(); err != nil {
		return err
	}
	return p.standby.Run(ctx)
}
