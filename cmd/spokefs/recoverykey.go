package main

import (
	"fmt"
	"log/slog"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
)

type hubRecoveryKey struct {
	output
	Config string `arg:"" type:"existingfile" help:"The config file of a hub node on this machine."`
}

// Help is shown by --help.
func (hubRecoveryKey) Help() string {
	return `The hub's secrets are sealed in the bucket, and this key opens them. Keep a copy away from the hub's machines.
A restore without it gets all published files back. But spokes must then join again, those with encrypted disks as new nodes,
and S3 keys and passwords must be set again.

The command also saves the key beside the config file, where 'spokefs hub restore' looks for it.`
}

// Run implements the command.
func (c *hubRecoveryKey) Run() error {
	cfg, err := loadHub(c.Config)
	if err != nil {
		return err
	}
	key, err := hubnode.RecoveryKey(*cfg.Hub, node.Host(slog.Default()))
	if err != nil {
		return err
	}
	if err := hubnode.KeepRecoveryKey(*cfg.Hub, key); err != nil {
		notef("cannot save the key: %v", err)
	}
	return c.show(object{"recovery_key": key.Text()}, func() { printLine(key.Text()) })
}

// recoveryKeyFlag is for the commands that may restore a hub.
type recoveryKeyFlag struct {
	RecoveryKey string `type:"existingfile" placeholder:"FILE" help:"The file with the hub's recovery key. Default: hub.recovery-key beside hub.toml."`
}

func (f recoveryKeyFlag) applyTo(cfg *config.Hub) {
	if f.RecoveryKey != "" {
		cfg.RecoveryKeyFile = f.RecoveryKey
	}
}

// handOverRecoveryKey follows the first start of a hub node, whose service may not write beside its config file.
func handOverRecoveryKey(cfg *config.Hub) error {
	if cfg == nil || cfg.Encryption.Enabled() {
		return nil
	}
	key, err := hubnode.RecoveryKey(*cfg, node.Host(slog.Default()))
	if err == nil {
		err = hubnode.KeepRecoveryKey(*cfg, key)
	}
	if err != nil {
		return fmt.Errorf("the node runs, but its recovery key is not saved: %w", err)
	}
	notef("keep a copy of %s away from this machine: a restore needs it to keep the hub's secrets", cfg.RecoveryKeyFile)
	return nil
}
