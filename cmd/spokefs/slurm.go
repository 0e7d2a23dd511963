package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/internal/slurm"
	"github.com/spokefs/spokefs/fabric/config"
)

type slurmCmd struct {
	Prolog slurmProlog `cmd:"" help:"Pin the paths that a job's comment names, and wait until they are cached."`
	Epilog slurmEpilog `cmd:"" help:"Release a job's pins, write a report into its working directory, and wait until its writes are at the hub."`
}

// slurmHook has the flags of both hooks. It takes no context: only this machine's spoke can serve the job.
type slurmHook struct {
	output
	Socket string `env:"SPOKEFS_SOCKET" placeholder:"PATH" help:"The spoke's admin socket, or its data directory. Default: the spoke that was set up on this machine."`
	State  string `env:"SPOKEFS_SLURM_STATE" type:"path" default:"/run/spokefs/slurm" placeholder:"DIR" help:"Where the prolog leaves a record for the epilog. A reboot must empty it."`
}

const slurmHelp = `A job asks with: sbatch --comment=spokefs=/mnt/data/train,/mnt/data/model

The command reads the job from the variables that slurmd sets. Slurm drains a node whose prolog or epilog fails, so
call it through the scripts in deploy/slurm, which log its errors and always succeed.`

func (c *slurmHook) open() (slurm.Hooks, slurm.Job, error) {
	job, err := slurm.JobFromEnv(os.Getenv)
	if err == nil && os.Geteuid() != 0 {
		err = errors.New("this command must run as root, to act as the job's user")
	}
	return slurm.Hooks{Spoke: target{Socket: c.Socket}.dialSocket("spoke", "hub"), StateDir: c.State}, job, err
}

type slurmProlog struct {
	slurmHook
	Wait   time.Duration `env:"SPOKEFS_SLURM_WAIT" default:"2m" help:"How long the job waits for its data. Fetching goes on after that."`
	Budget config.Size   `env:"SPOKEFS_SLURM_BUDGET" placeholder:"SIZE" help:"The most that one job may pin, shared evenly among its paths. Default: what is free of 80 % of the cache."`
}

// Help is shown by --help.
func (*slurmProlog) Help() string { return slurmHelp }

// Run implements the command.
func (c *slurmProlog) Run(ctx context.Context) error {
	if c.Wait < 0 {
		return fmt.Errorf("--wait must not be negative, got %v", c.Wait)
	}
	hooks, job, err := c.open()
	if err != nil {
		return err
	}
	if err := hooks.Prolog(ctx, job, slurm.PrologOptions{Wait: c.Wait, Budget: c.Budget.Bytes}); err != nil {
		return fmt.Errorf("job %d: %w", job.ID, err)
	}
	return c.done(nil)
}

type slurmEpilog struct {
	slurmHook
	Publish time.Duration `env:"SPOKEFS_SLURM_PUBLISH" default:"10m" help:"How long to wait for the node's writes to reach the hub. With 0 it does not wait."`
}

// Help is shown by --help.
func (*slurmEpilog) Help() string { return slurmHelp }

// Run implements the command.
func (c *slurmEpilog) Run(ctx context.Context) error {
	if c.Publish < 0 {
		return fmt.Errorf("--publish must not be negative, got %v", c.Publish)
	}
	hooks, job, err := c.open()
	if err != nil {
		return err
	}
	hooks.Publish = c.Publish
	report, err := hooks.Epilog(ctx, job)
	if err != nil {
		err = fmt.Errorf("job %d: %w", job.ID, err)
	}
	return errors.Join(err, c.show(object{"report": orEmpty(report)}, func() {
		for _, line := range report {
			printLine(line)
		}
	}))
}
