package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/plural"
)

type statusCmd struct {
	target
	output
	Check bool `help:"Exit with status 1 if there is a problem."`
}

// Help is shown by --help.
func (statusCmd) Help() string {
	return `At a hub node this shows the whole fabric: the hub's nodes, every spoke with its round trip and lag, the
bucket and the last backup. At a spoke it shows that node. Each problem comes with what to do about it; with --json they
are in "findings".

  spokefs status --check > /dev/null || echo "spokefs needs attention"`
}

// fullStatus is a node's status with that of the fabric. Its findings are those of all nodes.
type fullStatus struct {
	admin.Status
	Fabric  *admin.Fabric `json:"fabric,omitempty"`
	Healthy bool          `json:"healthy"`
}

// Run implements the command.
func (c *statusCmd) Run(ctx context.Context) error {
	s, err := c.gather(ctx)
	if err != nil {
		return err
	}
	if err := c.show(s, s.print); err != nil || s.Healthy || !c.Check {
		return err
	}
	return fmt.Errorf("not healthy: %s", s.Findings[0].Summary)
}

func (c *statusCmd) gather(ctx context.Context) (s fullStatus, err error) {
	if s.Status, err = c.spokeNode().Status(ctx); err != nil {
		return s, err
	}
	addUsage(ctx, c.spokeNode(), &s.Status)
	hub := s.Status
	if s.Link != nil { // 'spokefs up' runs a hub beside the spoke
		if hub, err = c.node().Status(ctx); err != nil {
			return s, err
		}
	}
	if len(hub.Groups) > 0 {
		all, err := c.node().Fabric(ctx)
		if err != nil {
			return s, err
		}
		findings := slices.Clone(all.Findings)
		for _, own := range s.Findings { // the hub may not reach this spoke
			if s.Link != nil &&
				!slices.ContainsFunc(findings, func(f admin.Finding) bool { return f.Code == own.Code && f.Node == own.Node }) {
				findings = append(findings, own)
			}
		}
		s.Fabric, s.Findings = &all, findings
	}
	if s.Findings == nil {
		s.Findings = findingsOfOlderNode(&s.Status)
	}
	s.Healthy = len(s.Findings) == 0
	return s, nil
}

// findingsOfOlderNode returns the problems of a node from before findings existed, as during an upgrade.
func findingsOfOlderNode(s *admin.Status) []admin.Finding {
	problems := slices.Clone(s.Problems)
	if s.Bucket.Fault != "" {
		problems = append(problems, "the bucket is failing: "+s.Bucket.Fault)
	}
	if s.Renewal != "" {
		problems = append(problems, "certificate renewal is failing: "+s.Renewal)
	}
	return each(problems, func(p string) admin.Finding {
		return admin.Finding{Severity: admin.Warning, Node: s.Node, Summary: p, Action: "See the node's log."}
	})
}

// print puts the problems last, where they stay on the screen.
func (s fullStatus) print() {
	machine := ""
	if s.Machine != "" {
		machine = ", on " + s.Machine
	}
	printf("%s %s, version %s, pid %d, up %v%s\n", s.Role, s.Node, s.Version, s.PID, s.Up.Round(time.Second), machine)
	for _, e := range s.Endpoints {
		printf("  %-5s %s  %s\n", e.Protocol, e.Address, e.Note)
	}
	if len(s.Members) > 0 {
		printLine("hub nodes:", strings.Join(each(s.Members, func(m admin.Member) string { return m.Name + " " + memberState(m) }), ", "))
	}
	if s.Role == "standby" {
		printLine("copy of the hub:", describeCopy(s.Standby))
	} else {
		printVersions(&s.Status)
		printCaches(&s.Status)
		printLink(&s.Status)
		printLine()
		printNamespaces(s.Namespaces)
	}
	if s.Fabric != nil {
		printFabric(s.Fabric, s.Time)
	}
	printLine()
	if s.Healthy {
		printLine("no problems")
	}
	for _, f := range s.Findings {
		printLine("PROBLEM:", f.Summary)
		printLine("  where:", strings.TrimSpace(f.Node+" ("+strings.TrimSpace(f.Severity+" "+f.Code)+")"))
		printLine("  to do:", f.Action)
	}
}

// printVersions prints the cluster version and the state of the node's certificate.
func printVersions(s *admin.Status) {
	printf("cluster version %d; this node supports %v\n", s.Level, s.Speaks)
	if s.Raise != nil {
		printf("  %s\n", describeRaise(s.Raise))
	}
	what := "certificate authority"
	if s.Role == "spoke" {
		what = "certificate"
	}
	printf("%s valid until %s\n", what, s.Expires.Local().Format(time.DateTime))
}

func printCaches(s *admin.Status) {
	printf("cache %s of %s, %d hits, %d misses, %d corrupt\n",
		size(s.Cache.Bytes), size(s.Cache.Limit), s.Cache.Hits, s.Cache.Misses, s.Cache.Corrupt)
	printTenantShares(s.Tenants)
	if c := s.HubCache; c != nil {
		printf("hub cache %s of %s, %d hits, %d corrupt\n", size(c.Bytes), size(c.Limit), c.Hits, c.Corrupt)
	}
	if c := s.SiteCache; c != nil {
		printf("site cache %s on %s; %s received from them, %s sent\n",
			size(c.Bytes), plural.Count(c.Nodes, "node"), size(c.Received), size(c.Sent))
		for _, p := range c.Avoided {
			printf("  avoiding %s at %s: %s\n", p.Name, p.Address, p.Reason)
		}
		for _, j := range c.Journals {
			state := "keeping"
			if j.Orphaned {
				state = "about to publish or remove"
			}
			printf("  %s the journal of %s for %s\n", state, j.Node, j.Namespace)
		}
	}
	for _, h := range s.Hubs {
		printAttachedHub(h)
	}
}

func printLink(s *admin.Status) {
	printf("wan   %s received, %s sent; clients read %s\n", size(s.Wan.Received), size(s.Wan.Sent), size(s.Wan.Asked))
	l := s.Link
	if l == nil {
		return
	}
	printf("saved %s by the cache, %s by deduplication, %s by compression, %s by deltas\n",
		size(l.Down.SavedByCache+l.Up.SavedByCache), size(l.Down.SavedByDeduplication+l.Up.SavedByDeduplication),
		size(l.Down.SavedByCompression+l.Up.SavedByCompression), size(l.Down.SavedByDeltas+l.Up.SavedByDeltas))
	if l.Down.Rate > 0 || l.Up.Rate > 0 || l.EgressLimit > 0 {
		printf("limit %s down, %s up; egress today %s\n",
			rateLimit(l.Down.Rate), rateLimit(l.Up.Rate), egress(l.EgressToday, l.EgressLimit))
	}
	for _, command := range directHints(s) {
		printf("hint  this node is near its hub, so large files could skip the hub, which would then not check what the node stores.\n"+
			"      If you trust the node that far, run at the hub: %s\n", command)
	}
}

func rateLimit(bytesPerSecond int64) string {
	if bytesPerSecond == 0 {
		return "none"
	}
	return fmt.Sprintf("%g Mbit/s", float64(bytesPerSecond)*8/1e6)
}

func egress(used, limit int64) string {
	if limit == 0 {
		return size(used)
	}
	return size(used) + " of " + size(limit)
}

func printNamespaces(all []admin.Namespace) {
	rows := [][]string{{"NAMESPACE", "STATE", "SESSIONS", "DIRTY", "PARKED", "BYTES", "FILES"}}
	for _, n := range all {
		state := n.State
		switch {
		case n.Leading:
			state = strings.TrimSpace("leading " + state)
		case n.Voters > 1 && n.Leader == "":
			state = strings.TrimSpace("no leader " + state)
		case n.Voters > 1:
			state = strings.TrimSpace("led by " + n.Leader + " " + state)
		}
		row := []string{n.Name, state, fmt.Sprint(len(n.Sessions)), fmt.Sprintf("%d (%s)", n.Dirty, size(n.Bytes)), fmt.Sprint(n.Parked)}
		rows = append(rows, append(row, usageCells(n.Usage)...))
	}
	table(rows)
	for _, n := range all {
		printWriteBack(&n)
		if n.Spoke != nil && n.Spoke.WaitingJobs > 0 { // no finding, because a first epoch rightly does
			printf("%s: %s mostly waiting for data; 'spokefs jobs' says why\n", n.Name, plural.Count(n.Spoke.WaitingJobs, "job"))
		}
		for _, spoke := range slices.Sorted(maps.Keys(n.Added)) {
			printf("%s: spoke %s has used %s of its grant\n", n.Name, spoke, size(n.Added[spoke]))
		}
	}
	unprotected := slices.DeleteFunc(slices.Clone(all), func(n admin.Namespace) bool { return n.Hub == nil || !n.Hub.Unscheduled })
	if len(unprotected) > 0 {
		printf("no snapshots are scheduled in %s; to be able to undo a removal, run 'spokefs snapshot schedule NAMESPACE --keep 1h=24'\n",
			strings.Join(each(unprotected, func(n admin.Namespace) string { return n.Name }), ", "))
	}
}

func printFabric(f *admin.Fabric, now time.Time) {
	printLine()
	rows := [][]string{{"HUB NODE", "STATE", "VERSION", "UPTIME", "LEADS", "MACHINE"}}
	for _, n := range f.Hubs {
		rows = append(rows, nodeRow(n, strings.Join(n.Leads, ",")))
	}
	table(rows)
	if len(f.Spokes) > 0 {
		printLine()
		rows = [][]string{{"SPOKE NODE", "STATE", "VERSION", "UPTIME", "LEASE", "ROUND TRIP", "LAG", "UNSYNCED", "EGRESS TODAY", "MACHINE"}}
		for _, n := range f.Spokes {
			rows = append(rows, nodeRow(n, n.Lease, n.RoundTrip.Round(100*time.Microsecond).String(), n.Lag.Round(time.Second).String(),
				size(n.Unsynced), egress(n.EgressToday, n.EgressLimit)))
		}
		table(rows)
	}
	printBucketSpace(f.Space)
	printLine()
	state, r := "ok", f.Bucket
	if r.Fault != "" {
		state = "failing"
	}
	printf("bucket %d PUT, %d GET, %d other requests; %s\n", r.Puts, r.Gets, r.All()-r.Puts-r.Gets, state)
	if f.Standby != nil {
		printStandby(f.Standby)
	}
	if f.LastBackup.IsZero() {
		printLine("last backup not known yet; the hub checks a minute after it starts")
	} else {
		printf("last backup %s, %v ago\n", f.LastBackup.Local().Format(time.DateTime), max(0, now.Sub(f.LastBackup)).Round(time.Second))
	}
}

// nodeRow returns a node's row of a table, with dashes in place of the figures if it did not answer.
func nodeRow(n admin.FabricNode, figures ...string) []string {
	cells := append([]string{n.Version, n.Up.Round(time.Second).String()}, figures...)
	cells = append(cells, n.Machine)
	for i := range cells {
		if n.Error != "" || cells[i] == "" {
			cells[i] = "-"
		}
	}
	return append([]string{n.Name, n.State}, cells...)
}
