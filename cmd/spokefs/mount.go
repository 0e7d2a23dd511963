package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/cmd/spokefs/setup"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
)

type mountCmd struct {
	logging
	output
	Portal      string      `arg:"" help:"Portal to mount."`
	Dir         string      `arg:"" help:"The mount point. It is created if necessary." type:"path"`
	Data        string      `help:"Data directory of a node that has joined a hub. Default: the one that 'spokefs spoke join' uses, or else that of a running 'spokefs up'." type:"path"`
	ReadOnly    bool        `help:"Let the kernel refuse all changes, and plan files. A snapshot of small files then gets faster by itself."`
	NoOpen      bool        `help:"For small files on a read-only portal: open them without asking the node. A file that is removed or replaced stops being readable at once."`
	Passthrough config.Size `help:"For large files on a read-only portal: use this much disk for copies that the kernel reads directly. Open files see changes only after the next open." placeholder:"SIZE"`
	Stream      bool        `help:"For large files that are read in order: bypass the mount's page cache. Small reads, maps and repeated reads of them get slower."`
	Wan         string      `help:"If this command starts the node: simulate a slow link to the hub, such as 40ms,200mbit."`
}

// Help is shown by --help.
func (mountCmd) Help() string {
	return `Asks the node with that data directory to mount the portal, and returns. If the node is not running, this command
runs it in the foreground with that one mount, until it is interrupted.`
}

// defaultSpokeData returns the directory of this machine's spoke, or that of a running `up` if there is no such spoke.
func defaultSpokeData() string {
	joined, up := setup.DefaultLayout(setup.Spoke).Data, (&upCmd{Data: defaultData()}).spokeData()
	if _, err := os.Stat(joined); errors.Is(err, os.ErrNotExist) {
		if _, err := os.Stat(socketOf(up)); err == nil {
			return up
		}
	}
	return joined
}

// Run implements the command.
func (c *mountCmd) Run(ctx context.Context) error {
	c.Data = cmp.Or(c.Data, defaultSpokeData())
	if _, err := os.Stat(c.Data); errors.Is(err, os.ErrNotExist) { // a start would create it, and it would then pass for a spoke's
		return fmt.Errorf("%s has not joined a hub: run 'spokefs spoke join', or pass a node's directory in --data", c.Data)
	}
	socket := socketOf(c.Data)
	if _, err := os.Stat(socket); err == nil {
		n := admin.Dial(socket)
		if _, err := n.Status(ctx); err == nil {
			m := admin.Mount{
				Portal: c.Portal, Dir: c.Dir, ReadOnly: c.ReadOnly, NoOpen: c.NoOpen, Passthrough: c.Passthrough.Bytes, Stream: c.Stream,
			}
			return c.done(mountAt(ctx, n, m))
		}
	} else if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	m := config.FUSEMount{
		Portal: c.Portal, Dir: c.Dir, ReadOnly: c.ReadOnly, NoOpen: c.NoOpen, Passthrough: c.Passthrough, Stream: c.Stream,
	}
	s := &config.Spoke{Data: c.Data, Wan: c.Wan, FUSE: []config.FUSEMount{m}}
	return serve(ctx, config.Config{Spoke: s.WithDefaults()}, "", c.logger(), func(p *node.Process) error {
		if err := p.MountError(); err != nil {
			return err
		}
		return c.announce(p)
	})
}

// mountAt has a running node make a mount, and warns if that hides files. The node's own warning reaches only its log.
func mountAt(ctx context.Context, n *admin.Client, m admin.Mount) error {
	var hidden []os.DirEntry
	if !isMounted(m.Dir) { // another mount there might not answer
		hidden, _ = os.ReadDir(m.Dir)
	}
	if err := n.Mount(ctx, m); err != nil {
		return err
	}
	if len(hidden) > 0 {
		notef("the mount hides the files in %s, such as %q, until it is unmounted", m.Dir, hidden[0].Name())
	}
	return nil
}
