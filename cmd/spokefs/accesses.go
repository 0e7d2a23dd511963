package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
)

type accessesCmd struct {
	target
	output
	Since     string `placeholder:"TIME" help:"Only entries from this time on: 2026-03-01, 2026-03-01T12:00:00Z, or a period before now such as 7d. Default: 24h, but all with --export."`
	Until     string `placeholder:"TIME" help:"Only entries before this time."`
	Namespace string `help:"Only this namespace's entries. An admin of one namespace must name it."`
	Site      string `help:"Only this spoke's entries."`
	User      string `help:"Only those of this user name, S3 access key or user ID."`
	Protocol  string `help:"Only those through this protocol."`
	Action    string `help:"Only read, write, list, create, delete, rename, link, setattr, lookup or connect."`
	Path      string `help:"Only those at or below this path, also in snapshots: /PATH, NAMESPACE:/PATH, or a path on a mount."`
	Refused   bool   `help:"Only refusals."`
	Limit     int    `short:"n" default:"100" help:"How many of the latest entries to show, at most 1000."`
	Export    bool   `help:"Print all entries as JSON lines."`
}

// Help is shown by --help.
func (accessesCmd) Help() string {
	return `It shows the entries of all sites, oldest first, for the portals that were created with --audit. A gap is a period in which
a node's entries may be missing. Gaps are shown whichever user, protocol, action or path is asked for.`
}

// Run implements the command.
func (c *accessesCmd) Run(ctx context.Context) error {
	q := admin.AccessQuery{
		Namespace: c.Namespace, Site: c.Site, User: c.User, Protocol: strings.ToLower(c.Protocol),
		Action: strings.ToLower(c.Action), Path: c.Path, Refused: c.Refused,
	}
	if _, mounted := findMount(physicalPath(c.Path, follow)); mounted && c.Path != "" && !strings.Contains(c.Path, ":/") {
		p, err := c.resolve(ctx, physicalPath(c.Path, follow), inNamespace)
		if err != nil {
			return err
		}
		q.Path = p.String()
	}
	var badSince, badUntil error
	q.Since, badSince = parseMoment("--since", c.Since, time.Now())
	q.Until, badUntil = parseMoment("--until", c.Until, time.Now())
	if err := errors.Join(badSince, badUntil); err != nil {
		return err
	}
	q, err := admin.ParseAccessQuery(q.Values()) // here too, so that a mistake needs no hub
	if err != nil {
		return err
	}
	if c.Export {
		return c.node().ExportAccesses(ctx, q, os.Stdout)
	}
	if q.Limit = c.Limit; c.Limit < 1 {
		return fmt.Errorf("--limit must be at least 1, got %d; --export prints all entries", c.Limit)
	}
	page, err := c.node().SearchAccesses(ctx, q)
	if err != nil {
		return err
	}
	if page.More {
		notef("there are older entries; --export prints all")
	}
	if len(page.Entries) == 0 {
		notef("no entry matches in that period (by default 24 hours); only portals with --audit record any")
	}
	slices.Reverse(page.Entries)
	rows := [][]string{{"TIME", "SITE", "PROTOCOL", "WHO", "ACTION", "PATH", "NOTE"}}
	return c.show(page.Entries, func() { table(append(rows, each(page.Entries, accessRow)...)) })
}

func accessRow(e admin.AccessEntry) []string {
	if e.Action == fabric.ActionGap {
		note := fmt.Sprintf("node %s, until %s: %s", e.Node, localTime(e.Until), e.Reason)
		if e.Node == "" {
			note = fmt.Sprintf("portal %s, until %s: %s", e.Portal, localTime(e.Until), e.Reason)
		}
		if e.Lost > 0 {
			note += fmt.Sprintf(" (%d entries)", e.Lost)
		}
		return []string{localTime(e.Time), cmp.Or(e.Site, "-"), "-", "-", "GAP", e.Namespace + ":", note}
	}
	who, note := e.User, ""
	if who == "" && e.UID != nil {
		who = fmt.Sprint("uid ", *e.UID)
	}
	if e.Client != "" {
		who += " at " + e.Client
	}
	if e.To != "" {
		note = "to " + e.To
	}
	if e.Refused != "" {
		note += " refused: " + e.Refused
	} else if e.Uncertain {
		note += " (outcome unknown)"
	}
	return []string{localTime(e.Time), e.Site, e.Protocol, cmp.Or(who, "-"), e.Action, e.Namespace + ":" + e.Path, strings.TrimSpace(note)}
}

// parseMoment reads a date or time, which is local unless it has a zone, or a period before now. Empty text gives the zero time.
func parseMoment(flag, text string, now time.Time) (time.Time, error) {
	if text = strings.TrimSpace(text); text == "" {
		return time.Time{}, nil
	}
	for _, layout := range []string{time.RFC3339, time.DateOnly, time.DateTime,
		"2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02T15:04"} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return t, nil
		}
	}
	var ago config.Duration
	if err := ago.UnmarshalText([]byte(text)); err != nil || ago.Duration <= 0 {
		return time.Time{}, fmt.Errorf("%s must be a time such as 2026-03-01T12:00:00Z, a date, or a period such as 7d; got %q", flag, text)
	}
	return now.Add(-ago.Duration), nil
}
