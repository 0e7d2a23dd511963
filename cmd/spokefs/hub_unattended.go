package main

import (
	"context"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/internal/kube"
	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/cmd/spokefs/setup"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/identity"
)

type hubPrepare struct {
	logging
	output
	recoveryKeyFlag
	Config    string `arg:"" type:"existingfile" help:"The node's config file."`
	API       string `name:"api" required:"" placeholder:"URL" help:"The admin API of the hub's running nodes."`
	TokenFile string `required:"" type:"path" placeholder:"FILE" help:"A file with the API token of an admin of the whole hub. It may appear later."`
	CAFile    string `name:"ca-file" required:"" type:"path" placeholder:"FILE" help:"A file with the authority of the API's certificate. It may appear later."`
	First     string `placeholder:"NAME" help:"The name of the node that founds a hub if the bucket has none. The others wait for it."`
	Standby   bool   `xor:"source" help:"Make the first node's empty data directory that of a standby. The others join once it is promoted."`
	Restore   bool   `xor:"source" help:"Let the first node restore the bucket's hub into an empty data directory, instead of joining it. Refused while the hub runs."`
}

// Help is shown by --help.
func (hubPrepare) Help() string {
	return `Run it before each 'spokefs hub run', for example in an init container. It does nothing if the data directory
holds a node. Otherwise it waits until it has joined the hub that owns the bucket. If the hub has a node of the same
name that is down, that node is removed first, so a node that has lost its disk replaces itself.`
}

// Run implements the command.
func (c *hubPrepare) Run(ctx context.Context) error {
	cfg, err := loadHub(c.Config)
	if err != nil {
		return err
	}
	c.applyTo(cfg.Hub)
	first := c.First == cfg.Hub.Name
	entry := setup.HubEntry{
		First: first, Restore: first && c.Restore, Standby: first && c.Standby, API: c.API, TokenFile: c.TokenFile, CAFile: c.CAFile,
	}
	return c.done(setup.PrepareHub(ctx, *cfg.Hub, entry, node.Host(c.loggerFor(cfg))))
}

// serveProvisioned is serve for a hub node that carries out a provisioning file while it runs.
func (c *hubRun) serveProvisioned(ctx context.Context, cfg config.Config, log *slog.Logger) error {
	plan, err := setup.LoadPlan(c.Provision)
	if err != nil {
		if plan.Kubernetes == filepath.IsAbs(plan.Directory) { // only this choice is not read again
			return err
		}
		// The file changes under all running nodes at once, so a mistake must not keep them from restarting.
		log.Error("invalid provisioning file; nothing is provisioned until it is corrected", "err", err)
	}
	p := setup.Provisioner{File: c.Provision, Hub: admin.Dial(socketOf(cfg.Hub.Data)),
		Store: setup.SecretDir(plan.Directory), Log: log, Now: time.Now}
	if plan.Kubernetes {
		if p.Store, err = kube.InCluster(); err != nil {
			return err
		}
	}
	if plan.RecoveryKeySecret != "" { // in place of the file
		cfg.Hub.RecoveryKeyFile = ""
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return serve(ctx, cfg, c.Config, log, func(started *node.Process) error {
		dir, err := node.Host(log).OpenDir(filepath.Join(cfg.Hub.Data, "ca"))
		if err != nil {
			return err
		}
		ca, err := identity.ReadCA(dir)
		if err != nil {
			return err
		}
		if p.Authority = ca.Cert(); !cfg.Hub.Encryption.Enabled() {
			p.RecoveryKey = ca.RecoveryKey().Text()
		}
		go p.Run(ctx)
		return c.announce(started)
	})
}
