package main

import (
	"cmp"
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

type parkedCmd struct {
	namespaceArg
	output
	PutBack bool `help:"Move the parked files that belong at or below the path back there."`
}

// Help is shown by --help.
func (*parkedCmd) Help() string {
	return `A spoke parks its unpublished writes if the file has changed at the hub meanwhile: another site has written it, or a
restore or a promotion has taken it back to an older version. Compare each parked file with the file at its original
path. Then put it back or remove it. --put-back moves nothing if one of the files is incomplete, or its path is taken.

Do not move an incomplete file over the original: it has only the listed bytes, and zeros elsewhere.
A change that was skipped or taken back appears as an empty file. Repeat the change if you want it, and remove that file.
The command lists the oldest 10,000 files.`
}

// Run implements the command.
func (c *parkedCmd) Run(ctx context.Context) error {
	if c.PutBack {
		return c.putBack(ctx)
	}
	if err := c.resolveNamespace(ctx); err != nil {
		return err
	}
	all, err := c.node().ParkedFiles(ctx, c.Namespace)
	if err != nil {
		return err
	}
	return c.show(all, func() {
		if len(all) == 0 {
			printLine("nothing is parked")
			return
		}
		rows := [][]string{{"ORIGINAL PATH", "SIZE", "CONTENT", "PARKED", "NOW AT"}}
		for _, f := range all {
			content := "whole"
			if f.Skipped != "" {
				content = "none: skipped " + f.Skipped
			} else if f.Incomplete && f.Size == 0 {
				content = "incomplete"
			} else if f.Incomplete {
				content = "incomplete: only bytes " + f.ValidRanges
			}
			when := f.Parked.Local().Format(time.DateTime)
			rows = append(rows, []string{cmp.Or(f.OriginalPath, "-"), size(f.Size), content, when, f.Path})
		}
		table(rows)
	})
}

func (c *parkedCmd) putBack(ctx context.Context) error {
	p, err := c.resolve(ctx, c.Namespace, inNamespace)
	if err != nil {
		return err
	}
	moved, err := c.node().PutBack(ctx, admin.ParkedTree{Namespace: p.portal, Path: p.path})
	if err != nil {
		return err
	}
	return c.show(moved, func() {
		for _, f := range moved {
			printf("put back %s:%s\n", p.portal, f.OriginalPath)
		}
	})
}
