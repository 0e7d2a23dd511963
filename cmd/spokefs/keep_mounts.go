package main

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/protocols/fuse/mountkeeper"
)

type spokeKeepMounts struct {
	logging
	output
	Socket string        `arg:"" type:"path" help:"The socket to listen on: the spoke's mount_keeper setting."`
	Hold   time.Duration `help:"How long to keep mounts while no spoke is connected. Their requests wait meanwhile, and fail afterwards." default:"10m"`
	Wait   time.Duration `help:"When told to stop, how long to wait for a spoke that is being replaced at the same time." default:"110s"`
}

// Help is shown by --help.
func (spokeKeepMounts) Help() string {
	return `Runs beside a spoke whose config file names the socket:

  [spoke]
  mount_keeper = "/run/spokefs/keeper.sock"

That spoke leaves its mounts in place when it stops or crashes, and takes them over when it starts. Programs keep
their open files. This process can be replaced too, while the spoke runs.`
}

// Run implements the command.
func (c *spokeKeepMounts) Run(ctx context.Context) error {
	if c.Hold <= 0 || c.Wait < 0 {
		return errors.New("--hold must be positive, and --wait must not be negative")
	}
	k, err := mountkeeper.Listen(c.Socket, c.logger())
	if err != nil {
		return err
	}
	if err := c.show(object{"ready": true}, func() { printLine("ready") }); err != nil {
		return err
	}
	return k.Serve(ctx, mountkeeper.Config{Hold: c.Hold, Wait: c.Wait})
}
