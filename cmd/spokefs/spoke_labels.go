package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

type spokeLabel struct {
	target
	output
	Spoke  string   `arg:"" help:"The spoke's name."`
	Labels []string `arg:"" sep:"none" help:"region=VALUE, country=VALUE or provider=VALUE. An empty value removes the label."`
	DryRun bool     `help:"Only show which namespaces the spoke would be barred from or admitted to."`
}

// Help is shown by --help.
func (spokeLabel) Help() string {
	return `  spokefs spoke label paris region=eu-west country=fr provider=acme

Labels that are not named stay. A country is a code of two letters. If a residency rule bars the new labels, the
spoke purges that namespace, as after 'spokefs residency set'.`
}

// Run implements the command.
func (c *spokeLabel) Run(ctx context.Context) error {
	node := c.node()
	all, err := node.Spokes(ctx)
	if err != nil {
		return err
	}
	var l system.Labels
	if i := slices.IndexFunc(all, func(s system.Spoke) bool { return s.Name == c.Spoke }); i >= 0 {
		l = all[i].Labels
	}
	fields := map[string]*string{"region": &l.Region, "country": &l.Country, "provider": &l.Provider}
	for _, arg := range c.Labels {
		name, value, ok := strings.Cut(strings.ToLower(arg), "=")
		if !ok || fields[name] == nil {
			return fmt.Errorf("a label must begin with region=, country= or provider=, got %q", arg)
		}
		*fields[name] = strings.TrimSpace(value)
	}
	e, err := node.SetLabels(ctx, admin.LabelSetting{Spoke: c.Spoke, Labels: l, DryRun: c.DryRun})
	if err != nil {
		return err
	}
	return c.show(e, func() { printEffect(e) })
}

type spokeNodes struct {
	target
	output
}

// Run implements the command.
func (c *spokeNodes) Run(ctx context.Context) error {
	all, err := c.node().SpokeNodes(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"NODE", "DISK", "KEYS ISSUED", "LAST KEY", "REVOKED"}}
	for _, n := range all {
		form := "clear"
		if n.Encrypted {
			form = "encrypted"
		}
		rows = append(rows, []string{
			n.Spoke + "/" + n.Node, form, strconv.Itoa(n.KeysIssued), timeOrDash(n.LastKey), timeOrDash(n.Revoked),
		})
	}
	return c.show(orEmpty(all), func() { table(rows) })
}
