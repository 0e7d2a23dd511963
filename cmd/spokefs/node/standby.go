package node

import (
	"context"
	"errors"
	"log/slog"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hubnode"
)

// Follow runs a hub's standby, and returns nil once it is promoted and ready for Start. Unless it was promoted earlier, it
// calls started. Its admin socket and health checks answer as those of a node that is starting: alive, but not ready.
func Follow(ctx context.Context, cfg config.Config, version string, log *slog.Logger, started func() error) (err error) {
	p := newProcess(cfg, version, log)
	standby, err := hubnode.OpenStandby(*cfg.Hub, Host(p.log))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close(ctx), standby.Close()) }()
	if standby.Promoted() {
		return nil
	}
	p.startup.enterFunc(func() string { return "it is a standby until 'spokefs hub promote': " + standby.State() })
	if err := errors.Join(p.startMonitor(ctx, cfg), p.openAdmin(cfg.Hub.Data)); err != nil {
		return err
	}
	if err := started(); err != nil {
		return err
	}
	return standby.Run(ctx)
}
