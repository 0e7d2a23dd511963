package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric/admin"
)

type hubKeys struct {
	target
	output
}

// Help is shown by --help.
func (hubKeys) Help() string {
	return `A hub encrypts its bucket if its config file names a master key at its first start:

  [hub.encryption]
  key_file = "/etc/spokefs/master"    # umask 077; openssl rand -hex 32 > /etc/spokefs/master

Each namespace has its own data keys, and so do the backups. They are stored in the bucket, wrapped with the
master key. Keep a copy of the master key elsewhere: without it, nothing can be read.`
}

// Run implements the command.
func (c *hubKeys) Run(ctx context.Context) error {
	keys, err := c.node().DataKeys(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"OBJECTS", "VERSION", "MASTER KEY"}}
	for _, k := range keys {
		objects := k.Scope + "/"
		if k.Tenant != "" && k.TenantKey == 0 {
			objects = "(the tenant's data keys)"
		}
		rows = append(rows, []string{objects, fmt.Sprint(k.Version), k.Master})
	}
	return c.show(keys, func() { table(withTenants(rows, keys, func(k admin.DataKey) string { return k.Tenant })) })
}

type hubRotate struct {
	target
	output
	Namespace string `arg:"" optional:"" help:"The namespace that gets a new data key, or its root on a mount. Default: the only one."`
	Rewrite   bool   `help:"Also re-encrypt all of its packs at the next garbage collection." xor:"what"`
	Backups   bool   `help:"Give the backups a new data key." xor:"what"`
	Master    bool   `help:"Rewrap all data keys with the first master key." xor:"what"`
}

// Help is shown by --help.
func (hubRotate) Help() string {
	return `A new data key encrypts future writes. Older keys are kept for reading.

To replace the master key, add the new one as the last line of the key file on every hub node. Then make it the
first line on every node, run 'spokefs hub rotate --master', and remove the old line. This needs no restart, and
rewrites no file content.`
}

// Run implements the command.
func (c *hubRotate) Run(ctx context.Context) (err error) {
	switch {
	case c.Namespace != "" && (c.Backups || c.Master):
		err = errors.New("rotate needs exactly one of a namespace, --backups and --master")
	case c.Backups && c.inTenant(ctx):
		err = errors.New("only an admin of the hub can rotate the key of the backups")
	case c.Master:
		err = c.node().Rewrap(ctx)
	default:
		if !c.Backups {
			c.Namespace, err = c.wholeNamespace(ctx, cmp.Or(c.Namespace, "/"))
		}
		if err == nil {
			err = c.node().Rotate(ctx, admin.Rotation{Namespace: c.Namespace, Rewrite: c.Rewrite})
		}
	}
	if err != nil {
		return err
	}
	return (&hubKeys{c.target, c.output}).Run(ctx)
}
