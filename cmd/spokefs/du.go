package main

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric/admin"
)

type duCmd struct {
	target
	output
	Path    string `arg:"" optional:"" default:"/" help:"NAMESPACE:/PATH, NAMESPACE, or a path on a mount."`
	ByOwner bool   `help:"List owners instead of subdirectories."`
}

// Help is shown by --help.
func (*duCmd) Help() string {
	return `The hub adds up the sizes of the published files, before deduplication and compression. A file with several names
counts once for each. 'spokefs status' shows what the bucket holds, with snapshots and garbage.`
}

// Run implements the command.
func (c *duCmd) Run(ctx context.Context) error {
	at, err := c.resolve(ctx, c.Path, inNamespace|follow)
	if err != nil {
		return err
	}
	bar := startBar("du")
	bar.Set(0, 0, "counting at the hub")
	u, err := c.node().DiskUsage(ctx, admin.DiskUsageRequest{Namespace: at.portal, Path: at.path})
	if bar.Stop(); err != nil {
		return err
	}
	return c.show(u, func() {
		title, shares := "DIRECTORY", u.Directories
		if c.ByOwner {
			title, shares, u.Total.Name = "UID", u.Owners, "all"
		}
		rows := [][]string{{"BYTES", "FILES", title}}
		for _, s := range append(shares, u.Total) {
			rows = append(rows, []string{size(s.Bytes), fmt.Sprint(s.Files), s.Name})
		}
		table(rows)
		if u.Truncated && len(shares) == max(len(u.Directories), len(u.Owners)) {
			notef("only the largest %d are listed", len(shares))
		}
	})
}

// printBucketSpace is a part of 'spokefs status'.
func printBucketSpace(all []admin.BucketSpace) {
	if len(all) == 0 {
		return
	}
	const minutes = "2006-01-02 15:04"
	rows := [][]string{{"IN THE BUCKET", "LIVE", "SNAPSHOTS", "FRAGMENTS", "BACKUPS", "GARBAGE", "FREED BY", "MEASURED"}}
	for _, s := range all {
		freed := "-"
		if !s.FreedBy.IsZero() {
			freed = s.FreedBy.Local().Format(minutes)
		}
		rows = append(rows, []string{
			s.Namespace, size(s.Live), size(s.Snapshots), size(s.Fragments), size(s.Backups), size(s.Garbage),
			freed, s.Measured.Local().Format(minutes),
		})
	}
	printLine()
	table(rows)
}
