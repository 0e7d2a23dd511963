package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"
	"golang.org/x/term"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/internal/plural"
)

type hubStandby struct {
	logging
	output
	Config  string `arg:"" type:"existingfile" help:"The config file of the hub that the standby will become."`
	Verify  bool   `help:"Only test the copy: promote it in a temporary directory and check it. Safe while the hub and the standby run."`
	NoStart bool   `help:"Only make the data directory a standby's. 'hub run' and the service spokefs-hub then run the standby."`
}

// Help is shown by --help.
func (hubStandby) Help() string {
	return `Tell every node of the hub where the standby is, and restart them one by one:

  [hub.standby]
  address = "10.1.0.1:7070"

  [hub.standby.bucket]
  kind = "s3"
  bucket = "spokefs-west"
  region = "us-west-2"

The standby's own file is that of an ordinary hub, with that bucket as its [hub.bucket], the hub's master key, and an
empty data directory. It talks to the hub only through the bucket. After 'spokefs hub promote', this command runs the hub.`
}

// Run implements the command.
func (c *hubStandby) Run(ctx context.Context) error {
	cfg, err := loadHub(c.Config)
	if err != nil {
		return err
	}
	if c.Verify {
		return c.verify(ctx, *cfg.Hub)
	}
	if err := hubnode.MakeStandby(*cfg.Hub, node.Host(c.logger())); err != nil || c.NoStart {
		return c.done(err)
	}
	return (&hubRun{logging: c.logging, output: c.output, Config: c.Config}).Run(ctx)
}

// follow runs a standby until it is promoted.
func (c *hubRun) follow(ctx context.Context, cfg config.Config) error {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // a reload must not end a standby
	return node.Follow(ctx, cfg, version(), c.loggerFor(cfg), func() error {
		if _, err := systemd.SdNotify(true, systemd.SdNotifyReady); err != nil {
			notef("cannot tell systemd that the standby runs: %v", err)
		}
		return c.show(object{"standby": true}, func() { printLine("standing by") })
	})
}

func (c *hubStandby) verify(ctx context.Context, cfg config.Hub) error {
	bar := startBar("verifying")
	groups, found, err := hubnode.VerifyStandby(ctx, cfg, node.Host(c.logger()))
	if bar.Stop(); err != nil {
		return err
	}
	err = c.show(object{"groups": groups, "problems": orEmpty(found)}, func() {
		printLosses("WOULD LOSE", groups)
		for _, p := range found {
			printf("%s: %q\n", p.Namespace, p.What)
		}
		if len(found) == 0 {
			printLine("the copy can be promoted")
		}
	})
	if len(found) > 0 {
		return fmt.Errorf("the copy has %s; the hub copies missing packs again once per hub.collect", plural.Count(len(found), "problem"))
	}
	return err
}

type hubPromote struct {
	logging
	output
	Config string `arg:"" type:"existingfile" help:"The standby's config file."`
	DryRun bool   `help:"Only say what would be lost."`
	Yes    bool   `help:"Do not ask before going on."`
	Force  bool   `help:"Take over without the hub's help even if it answers, or with a damaged copy. The hub's latest changes are lost."`
}

// Help is shown by --help.
func (hubPromote) Help() string {
	return `The command asks for the hub through the standby's bucket, for up to 12 seconds. A hub that answers hands over: it
ships its last changes and stops, nothing is lost, and clients only pause.

Otherwise the standby takes over with what it has. Writes that spokes have not published yet are applied to unchanged
files, and moved to .spokefs-parked otherwise. Programs must open their files again. Afterwards, check the files and run
'spokefs hub confirm'.

Either way, the old hub can never serve again, and spokes move by themselves.`
}

// Run implements the command.
func (c *hubPromote) Run(ctx context.Context) error {
	cfg, err := loadHub(c.Config)
	if err != nil {
		return err
	}
	bar := startBar("asking for the hub")
	p, err := hubnode.PlanPromotion(ctx, *cfg.Hub, node.Host(c.logger()))
	if bar.Stop(); err != nil {
		return err
	}
	handover := p.HubAnswers && !c.Force
	if err := p.CheckHandover(); handover && err != nil {
		return fmt.Errorf("the hub runs, but cannot hand over: %w; --force takes over anyway", err)
	}
	if c.DryRun {
		return c.show(p, func() { printPromotion(p, handover) })
	}
	if !c.JSON {
		printPromotion(p, handover)
	}
	if !c.Force && slices.ContainsFunc(p.Groups, func(g hubnode.StandbyGroup) bool { return g.Damage != "" }) {
		return errors.New("nothing was changed, because the standby's copy is damaged: --force promotes what is whole")
	}
	if err := c.confirm(ctx); err != nil {
		return err
	}
	if err := withBar("promoting", func() error { return p.Run(ctx, handover) }); err != nil {
		return err
	}
	err = c.show(p, func() {
		printLine("The standby is promoted, and starts as the hub. Spokes move to it by themselves.")
		if slices.ContainsFunc(p.Groups, func(g hubnode.StandbyGroup) bool { return !g.Complete }) {
			printLosses("HAS LOST", p.Groups)
			printLine("If you have withdrawn any access since then, check that it is still withdrawn.")
			printLine("Run 'spokefs fsck' and 'spokefs parked', check the files, and run 'spokefs hub confirm'.")
		}
	})
	return errors.Join(err, withBar("waiting for the new hub", func() error { return p.AwaitHub(ctx) }))
}

func (c *hubPromote) confirm(ctx context.Context) error {
	if c.Yes {
		return nil
	}
	if c.JSON || !term.IsTerminal(int(os.Stdin.Fd())) {
		return errors.New("nothing was changed: pass --yes to go on")
	}
	yes, err := askYes(ctx, "The old hub can never serve again. Promote the standby?")
	if err == nil && !yes {
		err = errors.New("nothing was changed")
	}
	return err
}

func printPromotion(p *hubnode.Promotion, handover bool) {
	for _, w := range p.Warnings {
		printf("warning: %s\n", w)
	}
	switch {
	case handover:
		printLine("The hub answers, and would hand over. Nothing would be lost.")
		return
	case p.HubAnswers:
		printLine("The hub answers, but would not be asked to hand over.")
	default:
		printLine("The hub does not answer.")
	}
	printLosses("WOULD LOSE", p.Groups)
}

func printLosses(heading string, groups []hubnode.StandbyGroup) {
	rows := [][]string{{"NAMESPACE", heading}}
	for _, g := range groups {
		age := max(0, time.Since(g.AsOf)).Round(time.Second)
		loss := fmt.Sprintf("any change after %s (%v ago)", g.AsOf.Local().Format(time.DateTime), age)
		if g.Missing != "" {
			loss = "everything: " + g.Missing
		} else if g.Complete {
			loss = "nothing"
		}
		rows = append(rows, []string{cmp.Or(g.Namespace, "(the hub's settings)"), loss})
	}
	table(rows)
	for _, g := range groups {
		if len(g.Sources) > 0 {
			printf("Imported files of %s are not copied, and need %s.\n", g.Namespace, strings.Join(g.Sources, ", "))
		}
	}
}

// describeCopy says how far the copy for a standby has got.
func describeCopy(s *admin.StandbyStatus) string {
	state := fmt.Sprintf("lag %v", s.Lag.Round(100*time.Millisecond))
	if len(s.Copying) > 0 {
		state = "waiting for the first copy of " + strings.Join(s.Copying, ", ")
	} else if s.Incomplete {
		state = "lag not known yet"
	}
	if len(s.LeftOut) > 0 {
		state += "; residency rules leave out " + strings.Join(s.LeftOut, ", ")
	}
	return state
}

// printStandby prints the standby's line in the status of a hub.
func printStandby(s *admin.StandbyStatus) {
	report := "it has not reported yet"
	if !s.LastReport.IsZero() {
		report = fmt.Sprintf("it reported %v ago", s.Silent.Round(time.Second))
	}
	printf("standby %s: %s; %s copied; %s\n", s.Address, describeCopy(s), size(s.Copied), report)
}
