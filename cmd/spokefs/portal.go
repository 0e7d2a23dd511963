package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

type portalCmd struct {
	Create portalCreate `cmd:"" help:"Create a portal. One that exists keeps the options that are not given."`
	Update portalUpdate `cmd:"" help:"Change some options of a portal, and keep the others."`
	List   portalList   `cmd:"" help:"List the portals."`
	Remove portalRemove `cmd:"" help:"Remove a portal; its files stay in the namespace."`
}

type portalCreate struct {
	target
	output
	Name      string `arg:"" help:"Also the name of its S3 bucket: 3 to 63 characters from a-z, 0-9 and -."`
	Namespace string `help:"The namespace to export. Default: that of --path, or else the only one."`
	portalOptions
}

// Run implements the command.
func (c *portalCreate) Run(ctx context.Context, line *kong.Context) error {
	old, err := portalNamed(ctx, c.node(), c.Name)
	switch {
	case err != nil:
		return err
	case old == nil:
		return c.done(c.create(ctx))
	case c.Namespace != "" && c.Namespace != old.Namespace:
		return fmt.Errorf("portal %s already exports namespace %s: remove it or choose another name", c.Name, old.Namespace)
	}
	if err := c.change(ctx, c.target, *old, line); err != nil {
		return err
	}
	notef("portal %s existed already, and keeps the options that were not given", c.Name)
	return c.done(nil)
}

func (c *portalCreate) create(ctx context.Context) error {
	if c.Namespace == "" {
		at, err := c.resolve(ctx, c.Path, inNamespace)
		if err != nil {
			return err
		}
		c.Namespace, c.Path = at.portal, at.path
	} else if err := c.resolvePath(ctx, c.target, c.Namespace); err != nil {
		return err
	}
	p := system.Portal{Name: c.Name, Namespace: c.Namespace}
	if err := c.apply(&p, nil); err != nil {
		return err
	}
	if err := c.node().SetPortal(ctx, p); err != nil {
		return err
	}
	noteUnusablePath(ctx, c.node(), &p)
	return nil
}

type portalUpdate struct {
	target
	output
	Name string `arg:"" help:"The portal's name."`
	portalOptions
}

// Help is shown by --help.
func (portalUpdate) Help() string {
	return `Only the options that you give change. Turn one off with =false, as in --read-only=false. A list is replaced as a whole,
and --clients "" empties it.`
}

// Run implements the command.
func (c *portalUpdate) Run(ctx context.Context, line *kong.Context) error {
	p, err := portalNamed(ctx, c.node(), c.Name)
	if p == nil {
		return cmp.Or(err, fmt.Errorf("no portal is called %q; 'spokefs portal create' makes one", c.Name))
	}
	return c.done(c.change(ctx, c.target, *p, line))
}

// change gives an existing portal the options that the command line has.
func (o *portalOptions) change(ctx context.Context, t target, old system.Portal, line *kong.Context) error {
	p := old
	if err := o.resolvePath(ctx, t, p.Namespace); err != nil {
		return err
	}
	if err := o.apply(&p, line); err != nil {
		return err
	}
	if err := t.node().SetPortal(ctx, p); err != nil {
		return err
	}
	if p.Snapshot != "" && old.ReadOnly && !p.ReadOnly {
		notef(`portal %s stays read-only while it shows a snapshot; update it with --snapshot "" for the live files`, p.Name)
	}
	if p.Path != old.Path {
		noteUnusablePath(ctx, t.node(), &p)
	}
	return nil
}

// pathCheckTime bounds noteUnusablePath, since the namespace may have no leader.
const pathCheckTime = 10 * time.Second

// noteUnusablePath warns if a portal's path is no directory. That is allowed, because the directory may come later.
func noteUnusablePath(ctx context.Context, n *admin.Client, p *system.Portal) {
	if p.Path == "/" || p.Snapshot != "" { // the hub checks a path in a snapshot
		return
	}
	ctx, cancel := context.WithTimeout(ctx, pathCheckTime)
	defer cancel()
	if _, err := n.ListPage(ctx, p.Name, "/", "", 1); errors.Is(err, fabric.NotExist) || errors.Is(err, fabric.NotDir) {
		notef("portal %s cannot be used until %s has the directory %q; see 'spokefs mkdir --help'", p.Name, p.Namespace, p.Path)
	}
}

// noteUnknownPortals warns of names that may be mistyped. They are allowed, because the portals may come later.
func noteUnknownPortals(ctx context.Context, n *admin.Client, names []string) {
	if len(names) == 0 {
		return
	}
	all, err := n.Portals(ctx)
	for _, name := range names {
		if err == nil && name != system.NoPortal && !slices.ContainsFunc(all, func(p system.Portal) bool { return p.Name == name }) {
			notef("no portal is called %q yet", name)
		}
	}
}

// portalNamed returns a portal, or nil if there is none of that name.
func portalNamed(ctx context.Context, n *admin.Client, name string) (*system.Portal, error) {
	all, err := n.Portals(ctx)
	for i := range all {
		if all[i].Name == name {
			return &all[i], nil
		}
	}
	return nil, err
}

type portalList struct {
	target
	output
}

// Run implements the command.
func (c *portalList) Run(ctx context.Context) error {
	ps, err := c.node().Portals(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"PORTAL", "NAMESPACE", "PATH", "MODE", "PROTOCOLS", "NFS CLIENTS"}}
	for _, p := range ps {
		mode, protocols := "rw", "all"
		if p.ReadOnly {
			mode = "ro"
		}
		mode = strings.Join(append([]string{mode}, portalModes(p)...), ",")
		if len(p.Protocols) > 0 {
			protocols = strings.Join(p.Protocols, ",")
		}
		clients := cmp.Or(strings.ReplaceAll(strings.Trim(fmt.Sprint(p.Clients), "[]"), " ", ","), "loopback")
		rows = append(rows, []string{p.Name, p.Namespace, p.Path, mode, protocols, clients})
	}
	return c.show(each(ps, portalJSON), func() { table(rows) })
}

type portalRemove struct {
	target
	output
	Name string `arg:"" help:"The portal's name."`
}

// Run implements the command.
func (c *portalRemove) Run(ctx context.Context) error {
	portals, err := c.node().Portals(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(portals, func(p system.Portal) bool { return p.Name == c.Name }) {
		return c.done(c.node().RemovePortal(ctx, c.Name))
	}
	return fmt.Errorf("no portal is named %q; 'spokefs portal list' shows the names: %w", c.Name, fabric.NotExist)
}
