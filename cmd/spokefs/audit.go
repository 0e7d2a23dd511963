package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

type auditCmd struct {
	target
	output
	Since     time.Duration `help:"Only entries of this last period, such as 24h."`
	User      string        `help:"Only this user's entries. A user of the admin socket is local:NAME."`
	Namespace string        `help:"Only this namespace's entries. An admin of one namespace must name it."`
	Refused   bool          `help:"Only refusals."`
	Limit     int           `short:"n" default:"100" help:"How many of the latest entries to show; 0 for all."`
}

// Help is shown by --help.
func (auditCmd) Help() string {
	return `Any hub node shows the entries of all hub nodes, oldest first. A spoke has its own log, of the changes that were
made on its admin socket.`
}

// Run implements the command.
func (c *auditCmd) Run(ctx context.Context) error {
	if c.Limit < 0 || c.Since < 0 {
		return fmt.Errorf("--limit and --since must not be negative, got %d and %v", c.Limit, c.Since)
	}
	all, err := c.read(ctx)
	if err != nil {
		return err
	}
	slices.Reverse(all)
	rows := [][]string{{"TIME", "USER", "FROM", "NODE", "ACTION", "OUTCOME", "DETAILS"}}
	for _, e := range all {
		details := []string{string(e.Details), e.Error}
		if e.Target != "" {
			details = append(details, "at "+e.Target)
		}
		rows = append(rows, []string{
			localTime(e.Time), cmp.Or(e.User, "-"), cmp.Or(e.From, "-"), e.Node, e.Action, e.Outcome, strings.Join(nonEmpty(details), " "),
		})
	}
	return c.show(all, func() { table(rows) })
}

func (c *auditCmd) read(ctx context.Context) (all []admin.AuditEntry, err error) {
	const pageSize = 1000
	n := c.node()
	q := admin.AuditQuery{User: c.User, Namespace: c.Namespace, Refused: c.Refused, Limit: pageSize}
	if c.Since > 0 {
		q.Since = time.Now().Add(-c.Since)
	}
	for {
		if c.Limit > 0 {
			q.Limit = min(c.Limit-len(all), pageSize)
		}
		page, err := n.Audit(ctx, q)
		if err != nil {
			return nil, err
		}
		if len(page.Unreachable) > 0 && q.Before == "" {
			notef("the latest entries of %s may be missing: no answer from there", strings.Join(page.Unreachable, ", "))
		}
		if all, q.Before = append(all, page.Items...), page.Next; page.Next == "" || len(all) == c.Limit {
			return all, nil
		}
	}
}
