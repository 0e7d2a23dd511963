package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/internal/plural"
)

// exportArgs are what 'export' and 'hub export' have in common.
type exportArgs struct {
	output
	From     string `arg:"" help:"A directory: NAMESPACE:/PATH, NAMESPACE, or a path on a mount."`
	To       string `arg:"" help:"s3://BUCKET, gs://BUCKET or az://CONTAINER, optionally with /PREFIX, or a directory."`
	Snapshot string `help:"Export this snapshot instead of the newest state." placeholder:"NAME"`
	Verify   bool   `help:"Also read every object back, and replace those that differ from their files."`
}

func (c *exportArgs) request(from portalPath) admin.ExportRequest {
	return admin.ExportRequest{
		Namespace: from.portal, Path: from.path, Target: c.To, Snapshot: c.Snapshot, Verify: c.Verify,
	}
}

// showResult prints a run, and fails unless it has exported every file.
func (c *exportArgs) showResult(job *admin.Export) error {
	err := c.show(job, func() {
		printLine(exportProgress(job))
		printExportNotes(job)
	})
	switch {
	case job.Error != "":
		return fmt.Errorf("%s; the hub will retry until the export is paused with --pause", job.Error)
	case job.State == admin.ExportPaused:
		return errors.New("the export was paused")
	case job.Skipped > 0:
		return fmt.Errorf("the export has left out %s, which the log names", plural.Count(job.Skipped, "path"))
	}
	return err
}

type exportCmd struct {
	target
	exportArgs
	Every  *time.Duration `help:"Run again this long after each run, such as 1h. 0 ends the schedule." xor:"pause,remove" placeholder:"DURATION"`
	Detach bool           `help:"Return once the export has started."`
	Pause  bool           `help:"Stop this export and its schedule until it is run again." xor:"pause,stop"`
	Remove bool           `help:"Stop and forget this export. What it has written stays." xor:"remove,stop"`
}

// Help is shown by --help.
func (*exportCmd) Help() string {
	return `Each file of a snapshot becomes an object under its own name, with its owner, mode and times as metadata.
The objects are not encrypted by spokefs, and any tool can read them.

Run the export again to send what has changed, and to delete the objects of removed files. It overwrites and deletes
only what it wrote itself.

The hub does the work, and resumes it after a restart. Ctrl-C leaves it running, and 'spokefs exports' shows it.
A directory is one on the hub, below a [[hub.export]] of its config file. Without a hub, use 'spokefs hub export'.`
}

// Run implements the command.
func (c *exportCmd) Run(ctx context.Context) error {
	from, err := c.resolve(ctx, c.From, inNamespace)
	if err != nil {
		return err
	}
	r, hub := c.request(from), c.node()
	switch {
	case c.Pause:
		return c.done(hub.PauseExport(ctx, r))
	case c.Remove:
		return c.done(hub.RemoveExport(ctx, r))
	}
	r.Every = c.Every
	job, err := hub.StartExport(ctx, r)
	if err != nil {
		return err
	}
	if c.Detach {
		return c.show(job, func() { printf("started; 'spokefs exports %s' shows the progress\n", r.Namespace) })
	}
	if err := watchExport(ctx, hub, r.Namespace, &job); err != nil {
		return err
	}
	return c.showResult(&job)
}

// watchExport shows and updates job until it ends or fails. It waits through an election.
func watchExport(ctx context.Context, hub *admin.Client, ns string, job *admin.Export) error {
	const poll, patience = 100 * time.Millisecond, 30 * time.Second
	bar := startBar("export")
	defer bar.Stop()
	for answered := time.Now(); job.State == admin.ExportRunning && job.Error == ""; {
		bar.Set(job.DoneBytes, job.Bytes, exportProgress(job))
		time.Sleep(poll)
		all, err := hub.Exports(ctx, ns)
		if errors.Is(err, fabric.Unavailable) && ctx.Err() == nil && time.Since(answered) < patience {
			continue
		} else if err != nil {
			return fmt.Errorf("%w; the hub continues the export; see 'spokefs exports %s'", err, ns)
		}
		at := slices.IndexFunc(all, func(e admin.Export) bool { return e.ID == job.ID })
		if at < 0 {
			return errors.New("the export was removed")
		}
		*job = all[at]
		answered = time.Now()
	}
	return nil
}

func exportProgress(e *admin.Export) string {
	line := fmt.Sprintf("%s: %s, %s, %d sent (%s)", e.State, plural.Count(e.Files, "file"), size(e.Bytes), e.Sent, size(e.SentBytes))
	if e.Removed > 0 {
		line += fmt.Sprintf(", %d removed", e.Removed)
	}
	if e.Skipped > 0 {
		line += fmt.Sprintf(", %d skipped", e.Skipped)
	}
	if e.Special > 0 {
		line += fmt.Sprintf(", %d special files left out", e.Special)
	}
	if e.State == admin.ExportRunning {
		line += fmt.Sprintf(", %s to go", size(e.Bytes-e.DoneBytes))
	}
	return line
}

func printExportNotes(e *admin.Export) {
	for _, note := range e.Notes {
		printLine("skipped", note)
	}
}

type exportsCmd struct {
	namespaceArg
	output
}

// Run implements the command.
func (c *exportsCmd) Run(ctx context.Context) error {
	if err := c.resolveNamespace(ctx); err != nil {
		return err
	}
	all, err := c.node().Exports(ctx, c.Namespace)
	if err != nil {
		return err
	}
	rows := [][]string{{"PATH", "TARGET", "EVERY", "SNAPSHOT OF", "LAST RUN", "ERROR"}}
	for _, e := range all {
		every, taken := "-", "-"
		if e.Every != nil {
			every = e.Every.String()
		}
		if !e.Taken.IsZero() {
			taken = e.Taken.Local().Format(time.DateTime)
		}
		rows = append(rows, []string{e.Path, e.Target, every, taken, exportProgress(&e), e.Error})
	}
	return c.show(orEmpty(all), func() {
		table(rows)
		for _, e := range all {
			if len(e.Notes) > 0 {
				printf("\n%s to %s:\n", e.Path, e.Target)
				printExportNotes(&e)
			}
		}
	})
}

type hubExport struct {
	logging
	Config string `arg:"" type:"existingfile" help:"The hub's config file. Its node need not run, unless the directory is given as a path on a mount."`
	exportArgs
	Backup string `help:"The backup to use, or 'standby' for the copy in a standby's bucket. Default: that copy at a standby, else the newest state in the bucket." placeholder:"NAME"`
}

// Help is shown by --help.
func (*hubExport) Help() string {
	return `This is 'spokefs export' from the hub's bucket alone. It unpacks a metadata backup below $TMPDIR, and does the
work in this process. It writes nothing to the hub's bucket, and is safe while the hub runs.

If it is interrupted, run it again: files that have arrived are not sent again.`
}

// Run implements the command.
func (c *hubExport) Run(ctx context.Context) error {
	cfg, err := loadHub(c.Config)
	if err != nil {
		return err
	}
	if !strings.Contains(c.To, ":") && c.To != "" { // a mistyped URL must not become a directory
		if c.To, err = filepath.Abs(c.To); err != nil {
			return err
		}
	}
	from, err := target{Socket: cfg.Hub.Data}.resolve(ctx, c.From, inNamespace|offline)
	if err != nil {
		return err
	}
	bar := startBar("export")
	job, err := hubnode.ExportBackup(ctx, *cfg.Hub, c.Backup, c.request(from), node.Host(c.logger()), func(e admin.Export) {
		bar.Set(e.DoneBytes, e.Bytes, exportProgress(&e))
	})
	if bar.Stop(); err != nil {
		return err
	}
	if !c.JSON {
		printf("the files are as of %s\n", job.Taken.Local().Format(time.DateTime))
	}
	return c.showResult(&job)
}
