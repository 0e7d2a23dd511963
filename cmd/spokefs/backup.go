package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/internal/plural"
)

type hubBackup struct {
	target
	output
}

// Run implements the command.
func (c *hubBackup) Run(ctx context.Context) error {
	bar := startBar("backing up")
	name, err := c.node().Backup(ctx)
	if bar.Stop(); err != nil {
		return err
	}
	return c.show(object{"backup": name}, func() { printLine(name) })
}

type hubRestore struct {
	logging
	output
	recoveryKeyFlag
	Config string `arg:"" type:"existingfile" help:"The hub's config file. Its data directory must be empty."`
	Backup string `help:"Go back to this backup. Default: the newest state in the bucket, which lacks only the last seconds." placeholder:"NAME"`
	List   bool   `help:"Only list the backups. Each name begins with its time in UTC."`
	Verify bool   `help:"Only test the restore, in a temporary directory. Safe while the hub runs."`
}

// Help is shown by --help.
func (hubRestore) Help() string {
	return `The restore is refused while a hub uses the bucket. Afterwards, the lost hub can no longer
start. To practice, use --verify, which writes nothing to the bucket.

Files return to the restored state. Writes that spokes have not published yet are applied to unchanged
files, and moved to .spokefs-parked otherwise. NFS clients must mount again.

Then start the hub, check the files, and run 'spokefs hub confirm'.`
}

// Run implements the command.
func (c *hubRestore) Run(ctx context.Context) error {
	cfg, err := loadHub(c.Config)
	if err != nil {
		return err
	}
	c.applyTo(cfg.Hub)
	if c.List {
		return c.list(ctx, *cfg.Hub)
	}
	if c.Verify {
		return c.verify(ctx, *cfg.Hub)
	}
	bar := startBar("restoring")
	r, err := hubnode.Restore(ctx, *cfg.Hub, c.Backup, node.Host(c.logger()))
	if bar.Stop(); err != nil {
		return err
	}
	return c.show(object{"taken": r.AsOf, "new_authority": r.NewAuthority}, func() {
		printf(`restored the hub as of %s
Revocations, removed S3 keys and changes to its grants and portals were repeated. All other changes since then are
lost. Start the hub, check 'spokefs spoke list', 'spokefs parked' and the files, then run 'spokefs hub confirm'.
`, r.AsOf.Local().Format(time.DateTime))
		if r.NewAuthority {
			printf(`
There was no recovery key in %s, so the hub has a new authority. All files are there, but
spokes must join again, and S3 keys and passwords must be set again. If you have the key, empty the data directory
and repeat this command with --recovery-key FILE.
`, cfg.Hub.RecoveryKeyFile)
		}
	})
}

// list prints only names to standard output, which scripts read.
func (c *hubRestore) list(ctx context.Context, cfg config.Hub) error {
	names, err := hubnode.Backups(ctx, cfg, node.Host(c.logger()))
	if err != nil {
		return err
	}
	misdated, err := hubnode.MisdatedBackups(ctx, cfg, names, node.Host(c.logger()))
	if err != nil {
		return err
	}
	for _, name := range names {
		if taken, found := misdated[name]; found {
			notef("%s was made at %s UTC; a clock was ahead before", name, taken.UTC().Format(time.DateTime))
		}
	}
	return c.show(names, func() {
		for _, name := range names {
			printLine(name)
		}
	})
}

func (c *hubRestore) verify(ctx context.Context, cfg config.Hub) error {
	bar := startBar("verifying")
	made, found, err := hubnode.VerifyBackup(ctx, cfg, c.Backup, node.Host(c.logger()))
	if bar.Stop(); err != nil {
		return err
	}
	taken := made.Local().Format(time.DateTime)
	err = c.show(object{"taken": made, "problems": orEmpty(found)}, func() {
		for _, p := range found {
			printf("%s: %q\n", p.Namespace, p.What)
		}
		if len(found) == 0 {
			printf("the backup of %s can be restored\n", taken)
		}
	})
	if len(found) > 0 {
		return fmt.Errorf("the backup of %s has %s", taken, plural.Count(len(found), "problem"))
	}
	return err
}

type hubConfirm struct {
	target
	output
}

// Run implements the command.
func (c *hubConfirm) Run(ctx context.Context) error {
	status, _ := c.node().Status(ctx) // only for the remark
	if slices.ContainsFunc(status.Namespaces, func(n admin.Namespace) bool { return n.Unconfirmed }) {
		notef("the hub will now delete the backups beyond hub.backup.keep, the content that only the lost hub knew, " +
			"and the later changes in a standby's copy")
	}
	return c.done(c.node().Confirm(ctx))
}
