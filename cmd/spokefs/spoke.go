package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/system"
)

type spokeCmd struct {
	Start      spokeRun        `cmd:"" name:"run" help:"Run a spoke node from a config file."`
	Join       spokeJoin       `cmd:"" help:"Set up and start a spoke node, with a token from the hub."`
	KeepMounts spokeKeepMounts `cmd:"" help:"Keep a spoke node's FUSE mounts alive while it restarts."`
	Attach     spokeAttach     `cmd:"" help:"Serve the portals of a further hub at a running node."`
	Detach     spokeDetach     `cmd:"" help:"Stop serving an attached hub."`
	Drain      spokeDrain      `cmd:"" help:"Hand a node's share of the site's cache to the others, before it is removed."`
	Token      spokeToken      `cmd:"" help:"Register a spoke and print a join token for it (hub only)."`
	List       spokeList       `cmd:"" help:"List the spokes and their grants (hub only)."`
	Grant      spokeGrant      `cmd:"" help:"Set what a spoke may do in a namespace (hub only)."`
	Withdraw   spokeWithdraw   `cmd:"" help:"Remove a spoke's access to a namespace (hub only)."`
	Label      spokeLabel      `cmd:"" help:"Set a spoke's region, country and provider, for residency rules (hub only)."`
	Nodes      spokeNodes      `cmd:"" help:"List the nodes that have been given a disk key or were revoked (hub only)."`
	Revoke     spokeRevoke     `cmd:"" help:"Revoke a spoke or one node: end its sessions, and refuse it certificates and disk keys (hub only)."`
	Remove     spokeRemove     `cmd:"" help:"Forget a revoked spoke (hub only)."`
}

type spokeRun struct {
	logging
	output
	Config string `arg:"" type:"existingfile" help:"TOML file with a [spoke] table."`
}

// Help is shown by --help.
func (spokeRun) Help() string {
	return `'spokefs spoke join' writes the config file. One with all three protocols:

  [spoke]
  data = "/var/lib/spokefs/spoke"

  [spoke.nfs]
  listen = "127.0.0.1:2049"

  [spoke.s3]
  listen = "127.0.0.1:9000"

  [[spoke.fuse]]
  portal = "data"
  dir = "/mnt/data"

Only the front ends that the file names are started. Unknown keys are refused.

After a crash or kill -9, start the node again. It removes the dead mounts of the old process, even if that is
stuck on one of them, and publishes the writes in its journal.`
}

// Run implements the command.
func (c *spokeRun) Run(ctx context.Context) error {
	cfg, err := config.Load(c.Config)
	if err != nil {
		return err
	}
	if cfg.Spoke == nil || cfg.Hub != nil {
		return fmt.Errorf("%s needs a [spoke] table and no [hub]", c.Config)
	}
	return serve(ctx, cfg, c.Config, c.loggerFor(cfg), c.announce)
}

type spokeToken struct {
	target
	output
	Spoke     string        `arg:"" help:"The spoke's name."`
	Namespace []string      `help:"Namespaces to grant in addition to those it has; ro:NAME for read-only. An existing grant keeps its limits. A revoked spoke is readmitted with only these."`
	TTL       time.Duration `help:"How long the token is valid; at most an hour for a single use." default:"1h"`
	Uses      int           `help:"How many nodes may use it." default:"1"`
}

// Run implements the command.
func (c *spokeToken) Run(ctx context.Context) error {
	t, err := tokenFor(ctx, c.node(), c.Spoke, c.Namespace, c.TTL, c.Uses)
	if err != nil {
		return err
	}
	all, _ := c.node().Spokes(ctx) // only for the remark
	for _, name := range trimmed(c.Namespace) {
		if grantOf(all, c.Spoke, name).ReadOnly {
			notef("the grant for %s stays read-only; 'spokefs spoke grant %s %[1]s --read-write' changes that", name, c.Spoke)
		}
	}
	return c.show(object{"token": t}, func() { printLine(t) })
}

type spokeList struct {
	target
	output
}

// Run implements the command.
func (c *spokeList) Run(ctx context.Context) error {
	all, err := c.node().Spokes(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"SPOKE", "GRANTS", "STATE", "LABELS"}}
	for _, s := range all {
		var grants []string
		for _, g := range s.Grants {
			grants = append(grants, grantText(&g))
		}
		state := "admitted"
		if s.Revoked {
			state = "revoked"
		}
		rows = append(rows, []string{s.Name, strings.Join(grants, ","), state, s.Labels.String()})
	}
	return c.show(each(all, spokeJSON), func() { table(rows) })
}

type spokeRevoke struct {
	target
	output
	Spoke string `arg:"" help:"The spoke's name, or SPOKE/NODE for one node."`
}

// Help is shown by --help.
func (spokeRevoke) Help() string {
	return `A revoked spoke can be readmitted with a new token. A revoked node cannot, nor can an encrypted node of a revoked
spoke: its disk stays unreadable, including any unpublished writes. Run 'spokefs spoke drain' first.`
}

// Run implements the command.
func (c *spokeRevoke) Run(ctx context.Context) error {
	if strings.Contains(c.Spoke, "/") {
		return c.done(c.node().RevokeNode(ctx, c.Spoke))
	}
	all, _ := c.node().Spokes(ctx) // only for the remark
	if slices.ContainsFunc(all, func(s system.Spoke) bool { return s.Name == c.Spoke && s.Revoked }) {
		notef("spoke %s was revoked already", c.Spoke)
	}
	return c.done(c.node().Revoke(ctx, c.Spoke))
}

type spokeRemove struct {
	target
	output
	Spoke string `arg:"" help:"The spoke's name."`
}

// Run implements the command.
func (c *spokeRemove) Run(ctx context.Context) error {
	return c.done(c.node().RemoveSpoke(ctx, c.Spoke))
}

// tokenFor asks a hub for a join token that grants namespaces to a spoke. The prefix "ro:" makes a grant
// read-only.
func tokenFor(ctx context.Context, n *admin.Client, spoke string, namespaces []string, ttl time.Duration, uses int) (string, error) {
	j := admin.Join{Spoke: spoke, TTL: ttl, Uses: uses}
	for _, name := range trimmed(namespaces) {
		name, ro := strings.CutPrefix(name, "ro:")
		j.Grants = append(j.Grants, system.Grant{Namespace: name, ReadOnly: ro})
	}
	return n.Token(ctx, j)
}
