package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
)

type hubBackup struct{ target }

// Run implements the command.
func (c *hubBackup) Run(ctx context.Context) error {
	name, err := c.node().Backup(ctx)
	if err == nil {
		fmt.Println(name)
	}
	return err
}

type hubRestore struct {
	logging
	Config string `arg:"" type:"existingfile" help:"The hub's config file: its bucket, and a data folder that is empty."`
	Backup string `help:"Which backup. Default: the newest." placeholder:"NAME"`
	List   bool   `help:"Only list the backups; a name begins with its time in UTC."`
}

// Help is shown by --help.
func (hubRestore) Help() string {
	return `The hub that made the backup must be gone for good: two hubs on one bucket destroy each other's files.

Files come back as they were at the backup. What spokes have written since and not published is
published where nothing changed, and is in .spokefs-parked otherwise. NFS clients mount again.

Then start the hub, look whether all is there, and run 'spokefs hub confirm'.`
}

// Run implements the command.
func (c *hubRestore) Run(ctx context.Context) error {
	cfg, err := loadHub(c.Config)
	if err != nil {
		return err
	}
	if c.List {
		names, err := node.Backups(ctx, *cfg.Hub)
		for _, name := range names {
			fmt.Println(name)
		}
		return err
	}
	m, err := node.RestoreHub(ctx, *cfg.Hub, c.Backup, c.logger())
	if err != nil {
		return err
	}
	fmt.Printf("restored %d files as of %s\n", len(m.Files), m.Taken.Local().Format(time.DateTime))
	return nil
}

type hubConfirm struct{ target }

// Run implements the command.
func (c *hubConfirm) Run(ctx context.Context) error { return c.node().Confirm(ctx) }
