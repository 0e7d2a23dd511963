package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric/admin"
)

type hubKeys struct{ target }

// Help is shown by --help.
func (hubKeys) Help() string {
	return `A hub encrypts its bucket if its config file names a master key when it first starts:

  [hub.encryption]
  key_file = "/etc/spokefs/master"    # umask 077; openssl rand -hex 32 > /etc/spokefs/master

Each namespace has data keys of its own, and so have the backups. They are in the bucket, wrapped by
the master key. Keep a copy of that elsewhere: without it nothing can be read.`
}

// Run implements the command.
func (c *hubKeys) Run(ctx context.Context) error {
	keys, err := c.node().DataKeys(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"OBJECTS", "VERSION", "MASTER KEY"}}
	for _, k := range keys {
		rows = append(rows, []string{k.Scope + "/", fmt.Sprint(k.Version), k.Master})
	}
	table(rows)
	return nil
}

type hubRotate struct {
	target
	Namespace string `arg:"" optional:"" help:"Namespace that gets a new data key."`
	Rewrite   bool   `help:"Let the next collection copy all of its packs under the new key." xor:"what"`
	Backups   bool   `help:"Give the backups a new data key." xor:"what"`
	Master    bool   `help:"Wrap all data keys by the first master key." xor:"what"`
}

// Help is shown by --help.
func (hubRotate) Help() string {
	return `A new data key is for what is written from now on; the older ones stay for reading.

To replace the master key: add the new one as the last line of the key file at every hub node; then
make it the first line at every node; run 'spokefs hub rotate --master'; remove the old line. No node
needs a restart, and no content is read or written.`
}

// Run implements the command.
func (c *hubRotate) Run(ctx context.Context) (err error) {
	switch {
	case (c.Namespace != "") == (c.Backups || c.Master):
		err = errors.New("rotate: give a namespace, --backups or --master")
	case c.Master:
		err = c.node().Rewrap(ctx)
	default:
		err = c.node().Rotate(ctx, admin.Rotation{Namespace: c.Namespace, Rewrite: c.Rewrite})
	}
	if err != nil {
		return err
	}
	return (&hubKeys{c.target}).Run(ctx)
}
