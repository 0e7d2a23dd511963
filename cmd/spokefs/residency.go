package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/plural"
	"github.com/spokefs/spokefs/internal/retry"
)

type residencyCmd struct {
	Set      residencySet      `cmd:"" help:"Set a namespace's rule. Spokes that it bars lose their sessions and purge their caches."`
	Remove   residencyRemove   `cmd:"" help:"Remove a namespace's rule."`
	Show     residencyShow     `cmd:"" help:"Show the rule, the nodes that have had the namespace, and which have confirmed a purge."`
	Discard  residencyDiscard  `cmd:"" help:"Have a barred spoke delete its unpublished writes."`
	WriteOff residencyWriteOff `cmd:"" help:"Stop waiting for a node that is gone to confirm a purge."`
}

type residencySet struct {
	wholeNamespaceArg
	output
	Allow   []string `sep:"none" placeholder:"LABEL=VALUE,..." help:"The label must have one of these values. LABEL is region, country or provider. May be repeated."`
	Deny    []string `sep:"none" placeholder:"LABEL=VALUE,..." help:"The label must have none of these values. May be repeated."`
	HubOnly bool     `help:"Bar all spokes."`
	Replace bool     `help:"Drop the conditions of the present rule that are not given."`
	DryRun  bool     `help:"Only show which spokes the rule would bar or admit."`
}

// Help is shown by --help.
func (residencySet) Help() string {
	return `  spokefs residency set patients --allow country=de,fr --deny provider=acme --dry-run

Each list that you give replaces the rule's list for that label. The rest of the rule stays, unless you pass --replace.
A spoke that lacks a label which the rule names is barred; see 'spokefs spoke label'.

Connected nodes get 10 s to publish their writes first. A node that still has unpublished writes purges all but its
journal, and waits: admit it again and it publishes them, or give them up with 'spokefs residency discard'.`
}

// Run implements the command.
func (c *residencySet) Run(ctx context.Context) (err error) {
	rule := system.ResidencyRule{HubOnly: c.HubOnly}
	if rule.Allow, err = parseLabelValues("--allow", c.Allow); err != nil {
		return err
	}
	if rule.Deny, err = parseLabelValues("--deny", c.Deny); err != nil {
		return err
	}
	if rule.IsZero() {
		return errors.New("give --allow, --deny or --hub-only; 'spokefs residency remove' removes a rule")
	}
	if err := c.resolveNamespace(ctx); err != nil {
		return err
	}
	if !c.Replace && !c.HubOnly {
		old, err := c.node().Residency(ctx, c.Namespace)
		if err != nil {
			return err
		}
		if old.Rule.HubOnly {
			return fmt.Errorf("the rule of %s bars all spokes; pass --replace to admit some", c.Namespace)
		}
		rule.Allow, rule.Deny = keepLabels(rule.Allow, old.Rule.Allow), keepLabels(rule.Deny, old.Rule.Deny)
	}
	e, err := c.node().SetResidency(ctx, admin.ResidencySetting{Namespace: c.Namespace, Rule: rule, DryRun: c.DryRun})
	if err != nil {
		return err
	}
	return c.show(e, func() { printEffect(e) })
}

// keepLabels returns given, with the lists of old for the labels that it does not name.
func keepLabels(given, old system.LabelValues) system.LabelValues {
	keep := func(given, old []string) []string {
		if len(given) == 0 {
			return old
		}
		return given
	}
	return system.LabelValues{
		Region: keep(given.Region, old.Region), Country: keep(given.Country, old.Country), Provider: keep(given.Provider, old.Provider),
	}
}

// parseLabelValues parses arguments such as "country=de,fr".
func parseLabelValues(what string, args []string) (l system.LabelValues, err error) {
	lists := map[string]*[]string{"region": &l.Region, "country": &l.Country, "provider": &l.Provider}
	for _, arg := range args {
		name, values, ok := strings.Cut(strings.ToLower(arg), "=")
		list := lists[strings.TrimSpace(name)]
		if !ok || list == nil {
			return l, fmt.Errorf("%s must begin with region=, country= or provider=, got %q", what, arg)
		}
		for value := range strings.SplitSeq(values, ",") {
			*list = append(*list, strings.TrimSpace(value))
		}
	}
	return l, nil
}

func printEffect(e admin.ResidencyEffect) {
	bars, admits := "would bar", "would admit"
	if e.Applied {
		bars, admits = "barred", "admitted"
	}
	for _, b := range e.Barred {
		printf("%s %s from %s: %s\n", bars, b.Spoke, b.Namespace, b.Reason)
	}
	for _, a := range e.Admitted {
		printf("%s %s to %s\n", admits, a.Spoke, a.Namespace)
	}
	if len(e.Barred)+len(e.Admitted) == 0 {
		printLine("no spoke is newly barred or admitted")
	}
	for _, w := range e.Warnings {
		printf("warning: %s\n", w)
	}
	if e.Applied && len(e.Barred) > 0 {
		printLine("Their nodes purge now, or when they next connect. Unpublished writes are kept until you decide about them.")
		printf("Follow it with 'spokefs residency show %s --wait 1m'.\n", e.Barred[0].Namespace)
	}
}

type residencyRemove struct {
	wholeNamespaceArg
	output
	DryRun bool `help:"Only show which spokes it would admit."`
}

// Run implements the command.
func (c *residencyRemove) Run(ctx context.Context) error {
	if err := c.resolveNamespace(ctx); err != nil {
		return err
	}
	if r, err := c.node().Residency(ctx, c.Namespace); err == nil && r.Rule.IsZero() {
		notef("namespace %s has no rule to remove", c.Namespace)
	}
	e, err := c.node().SetResidency(ctx, admin.ResidencySetting{Namespace: c.Namespace, DryRun: c.DryRun})
	if err != nil {
		return err
	}
	return c.show(e, func() { printEffect(e) })
}

type residencyShow struct {
	namespaceArg
	output
	Wait time.Duration `help:"Wait this long for all purges to be confirmed, and fail if they are not."`
}

// Run implements the command.
func (c *residencyShow) Run(ctx context.Context) error {
	if err := c.resolveNamespace(ctx); err != nil {
		return err
	}
	node := c.node()
	for end := time.Now().Add(c.Wait); ; {
		r, err := node.Residency(ctx, c.Namespace)
		if err != nil {
			return err
		}
		open := slices.ContainsFunc(r.Sites, func(s admin.ResidencySite) bool {
			return s.State == admin.ResidencyPurging || s.State == admin.ResidencyUnpublished
		})
		if !open || !time.Now().Before(end) {
			if err := c.show(r, func() { printResidency(r) }); err != nil || !open || c.Wait <= 0 {
				return err
			}
			return fmt.Errorf("not all nodes have confirmed the purge after %v", c.Wait)
		}
		if !retry.Sleep(ctx, 250*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// timeOrDash formats a time of the records.
func timeOrDash(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}

func printResidency(r admin.Residency) {
	printf("rule: %s\n", r.Rule.String())
	if r.RecordedSince.IsZero() {
		printLine("no records yet: they begin with the first label or rule")
	} else {
		printf("recorded since %s\n", timeOrDash(r.RecordedSince))
	}
	rows := [][]string{{"SPOKE/NODE", "STATE", "FIRST", "PURGED", "NOTE"}}
	var advice []string
	for _, s := range r.Sites {
		rows = append(rows, []string{s.Spoke, s.State, timeOrDash(s.First), timeOrDash(s.Purged), siteNote(s)})
		for _, n := range s.Nodes {
			rows = append(rows, []string{s.Spoke + "/" + n.Node, n.State, timeOrDash(n.First), timeOrDash(n.Purged), nodeNote(n)})
		}
		if s.State == admin.ResidencyUnpublished && !s.Discard {
			advice = append(advice, fmt.Sprintf("%s keeps unpublished writes. "+
				"Admit it again to publish them, or run 'spokefs residency discard %s %[1]s --accept-loss'.", s.Spoke, r.Namespace))
		}
	}
	table(rows)
	for _, line := range advice {
		printLine(line)
	}
}

func siteNote(s admin.ResidencySite) string {
	notes := []string{cmp.Or(s.Labels.String(), "no labels"), s.Reason}
	if !s.Granted {
		notes = append(notes, "no grant")
	}
	if s.BeforeRecords {
		notes = append(notes, "granted before the records began")
	}
	return joinNotes(notes)
}

func nodeNote(n admin.ResidencyNode) string {
	notes := []string{n.Problem}
	if n.UnpublishedFiles > 0 {
		files := plural.Count(n.UnpublishedFiles, "file")
		notes = append(notes, fmt.Sprintf("unpublished writes to %s (%s)", files, size(n.UnpublishedBytes)))
	}
	if n.DiscardedFiles > 0 {
		notes = append(notes, "discarded the writes to "+plural.Count(n.DiscardedFiles, "file"))
	}
	if n.Encrypted {
		notes = append(notes, "encrypted")
	}
	return joinNotes(notes)
}

func joinNotes(notes []string) string {
	return strings.Join(slices.DeleteFunc(notes, func(s string) bool { return s == "" }), "; ")
}

type residencyDiscard struct {
	target
	output
	Namespace  string `arg:"" help:"The namespace, or its root on a mount. It may be left out if there is only one."`
	Spoke      string `arg:"" optional:"" help:"The barred spoke."`
	AcceptLoss bool   `required:"" help:"Confirm that its unpublished writes are lost, including those that fsync has acknowledged under --durable=spoke."`
}

// Run implements the command.
func (c *residencyDiscard) Run(ctx context.Context) error {
	p, err := c.namespaceBefore(ctx, c.Namespace, &c.Spoke, "the spoke")
	if err == nil {
		err = p.checkWhole()
	}
	if err != nil {
		return err
	}
	return c.done(c.node().DiscardWrites(ctx, admin.PurgeTarget{Namespace: p.portal, Spoke: c.Spoke}))
}

type residencyWriteOff struct {
	target
	output
	Namespace string `arg:"" help:"The namespace, or its root on a mount. It may be left out if there is only one."`
	Name      string `arg:"" optional:"" help:"SPOKE/NODE, or SPOKE for all of its nodes that have not confirmed."`
}

// Help is shown by --help.
func (residencyWriteOff) Help() string {
	return `The records then say written-off, not purged. Files that are held for the node's unpublished writes are released
without them. If the node comes back, it still purges and confirms.`
}

// Run implements the command.
func (c *residencyWriteOff) Run(ctx context.Context) error {
	p, err := c.namespaceBefore(ctx, c.Namespace, &c.Name, "the spoke or node")
	if err == nil {
		err = p.checkWhole()
	}
	if err != nil {
		return err
	}
	spoke, node, _ := strings.Cut(c.Name, "/")
	return c.done(c.node().WriteOff(ctx, admin.PurgeTarget{Namespace: p.portal, Spoke: spoke, Node: node}))
}
