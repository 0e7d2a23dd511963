package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
)

// logging has the log flags of the commands that run a node.
type logging struct {
	LogLevel slog.Level `help:"Lowest level to log: debug, info, warn or error." default:"info"`
	LogJSON  bool       `help:"Log as JSON."`
}

// loggerFor is logger for a node whose config file may ask for JSON too.
func (l logging) loggerFor(cfg config.Config) *slog.Logger {
	if l.LogJSON = l.LogJSON || cfg.Log.JSON; l.LogJSON {
		slog.SetDefault(l.logger()) // for libraries that use package log
	}
	return l.logger()
}

func (l logging) logger() *slog.Logger {
	o := &slog.HandlerOptions{Level: l.LogLevel}
	if l.LogJSON {
		return slog.New(slog.NewJSONHandler(os.Stderr, o))
	}
	return slog.New(slog.NewTextHandler(os.Stderr, o))
}

type hubCmd struct {
	Start  hubRun    `cmd:"" name:"run" default:"withargs" help:"Run a hub node from a config file; 'run' may be left out."`
	Init   hubInit   `cmd:"" help:"Set up and start the first node of a new hub."`
	Join   hubJoin   `cmd:"" help:"Set up and start a further node of a hub, with a token from it."`
	Token  hubToken  `cmd:"" help:"Print a token with which one more node can join the hub."`
	Nodes  hubNodes  `cmd:"" help:"List the hub's nodes, their state and the groups that each leads."`
	Remove hubRemove `cmd:"" help:"Remove a node from the hub, whether or not it is running."`
	Raise  hubRaise  `cmd:"" aliases:"finalize-upgrade" help:"Finalize an upgrade by raising the cluster version. Cannot be undone."`

	Prepare hubPrepare `cmd:"" help:"Make a node part of its hub without an operator, before 'hub run' starts it."`

	Backup      hubBackup      `cmd:"" help:"Back up the metadata to the bucket now. A hub also does this every hour."`
	Export      hubExport      `cmd:"" help:"Export files from a hub's bucket and its backup, with no hub running."`
	Restore     hubRestore     `cmd:"" help:"Rebuild a hub from the metadata backups in its bucket."`
	RecoveryKey hubRecoveryKey `cmd:"" help:"Print the key with which a restore keeps the hub's secrets."`
	Confirm     hubConfirm     `cmd:"" help:"Confirm a restore or a rollback, and let the hub discard the later backups, packs and standby copy."`

	Standby hubStandby `cmd:"" help:"Run a standby that follows the hub from another region."`
	Promote hubPromote `cmd:"" help:"Make the standby the hub. It first says what would be lost."`

	Keys   hubKeys   `cmd:"" help:"List the keys that encrypt the bucket."`
	Rotate hubRotate `cmd:"" help:"Rotate a data key or the master key."`
}

type hubRun struct {
	logging
	output
	Config string `arg:"" type:"existingfile" help:"TOML file with a [hub] table. An optional [spoke] table configures the spoke in the hub's process."`
	Join   string `help:"Join the hub that issued this token. Ignored once the node has joined." placeholder:"TOKEN"`

	Provision string `type:"existingfile" placeholder:"FILE" help:"Create the namespaces and tokens that this TOML file lists, and renew the tokens."`
}

// Help is shown by --help.
func (hubRun) Help() string {
	return `'spokefs hub init' and 'spokefs hub join' write the config file. One for a hub on S3:

  [hub]
  data = "/var/lib/spokefs/hub"
  listen = "10.0.0.1:7070"

  [hub.bucket]
  kind = "s3"
  endpoint = "https://s3.example.org"
  bucket = "spokefs"
  credentials = "/etc/spokefs/s3"

Without [hub.bucket], content is stored inside the data directory. Unknown keys are refused.
Encryption must be chosen before the first start: see 'spokefs hub keys --help'.

To survive the loss of a node, a hub needs three or five. Each has its own file, with the same bucket and:

  name = "hub-2"
  cluster = "10.0.0.2:7071"     # where the other nodes reach this one

Start the first node. For each further node, run 'spokefs hub token' on the first and
'spokefs hub FILE --join TOKEN' on the new one.`
}

// Run implements the command.
func (c *hubRun) Run(ctx context.Context) error {
	cfg, err := loadHub(c.Config)
	if err != nil {
		return err
	}
	if hubnode.IsStandby(*cfg.Hub) {
		err := c.follow(ctx, cfg)
		if ctx.Err() != nil { // a stop that was asked for is no failure
			return nil
		}
		if err != nil {
			return err
		}
	}
	if c.Join != "" {
		if err := hubnode.Join(ctx, *cfg.Hub, c.Join, node.Host(c.logger())); err != nil {
			return err
		}
	}
	if c.Provision != "" {
		return c.serveProvisioned(ctx, cfg, c.loggerFor(cfg))
	}
	return serve(ctx, cfg, c.Config, c.loggerFor(cfg), c.announce)
}

// loadHub reads a config file that must be a hub's.
func loadHub(path string) (config.Config, error) {
	cfg, err := config.Load(path)
	if err == nil && cfg.Hub == nil {
		err = fmt.Errorf("%s has no [hub] table", path)
	}
	return cfg, err
}

type hubToken struct {
	target
	output
	TTL time.Duration `help:"How long the token is valid; at most an hour." default:"1h"`
}

// Run implements the command.
func (c *hubToken) Run(ctx context.Context) error {
	t, err := c.node().HubToken(ctx, c.TTL)
	if err != nil {
		return err
	}
	return c.show(object{"token": t}, func() { printLine(t) })
}

type hubNodes struct {
	target
	output
}

// Run implements the command.
func (c *hubNodes) Run(ctx context.Context) error {
	all, err := c.node().Members(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"NODE", "STATE", "ADDRESS", "CLUSTER ADDRESS", "LEADS"}}
	for _, m := range all {
		rows = append(rows, []string{m.Name, memberState(m), m.Addr, m.Cluster, strings.Join(m.Leads, ",")})
	}
	return c.show(all, func() { table(rows) })
}

// memberState adds a join's progress to a hub node's state.
func memberState(m admin.Member) string {
	switch j := m.Join; {
	case j == nil || m.State != admin.MemberJoining:
		return m.State
	case j.Copied < j.Size:
		return fmt.Sprintf("%s (copied %s of %s)", m.State, size(j.Copied), size(j.Size))
	default:
		return fmt.Sprintf("%s (%d log entries behind)", m.State, j.Behind)
	}
}

type hubRemove struct {
	target
	output
	Name string `arg:"" help:"The node's name, as 'spokefs hub nodes' lists it."`
}

// Help is shown by --help.
func (hubRemove) Help() string {
	return `The node is removed once a majority has agreed, and stops if it is running. To replace a dead node, remove it and
join one with an empty data directory. The new node may have the same name.`
}

// Run implements the command.
func (c *hubRemove) Run(ctx context.Context) error { return c.done(c.node().RemoveMember(ctx, c.Name)) }

type hubRaise struct {
	Hold bool `help:"Do not raise it, and keep the hub from doing so by itself."`
	target
	output
}

// Help is shown by --help.
func (hubRaise) Help() string {
	return `The hub raises the version by itself once all its nodes, its connected spokes and its standby have run the new release for a
day. Until then, each can go back to the last release. 'spokefs status' says when that ends.`
}

// Run implements the command.
func (c *hubRaise) Run(ctx context.Context) error {
	node := c.node()
	change, outcome := node.Raise, "the cluster version is %d"
	if c.Hold {
		change, outcome = node.HoldVersion, "the cluster version stays %d until you run 'spokefs hub raise'"
	}
	if err := change(ctx); err != nil {
		return err
	}
	if s, err := node.Status(ctx); err == nil && !c.JSON {
		notef(outcome, s.Level)
	}
	return c.done(nil)
}
