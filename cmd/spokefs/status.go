package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

type statusCmd struct {
	target
	JSON bool `help:"Print the full status as JSON."`
}

// Run implements the command.
func (c *statusCmd) Run(ctx context.Context) error {
	s, err := c.spokeNode().Status(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		e := json.NewEncoder(os.Stdout)
		e.SetIndent("", "  ")
		return e.Encode(s)
	}
	printf("%s %s, version %s, pid %d, up %v\n", s.Role, s.Node, s.Version, s.PID, s.Up.Round(time.Second))
	for _, e := range s.Endpoints {
		printf("  %-5s %s  %s\n", e.Protocol, e.Address, e.Note)
	}
	for _, problem := range s.Problems {
		printLine("PROBLEM:", problem)
	}
	if len(s.Members) > 0 {
		var nodes []string
		for _, m := range s.Members {
			nodes = append(nodes, m.Name+" "+m.State)
		}
		printLine("hub nodes:", strings.Join(nodes, ", "))
	}
	printVersions(&s)
	rows := [][]string{{"NAMESPACE", "STATE", "SESSIONS", "DIRTY", "PARKED", "BYTES", "FILES"}}
	for _, n := range s.Namespaces {
		state := n.State
		switch {
		case n.Leading:
			state = strings.TrimSpace("leading " + state)
		case n.Voters > 1 && n.Leader == "":
			state = strings.TrimSpace("no leader " + state)
		case n.Voters > 1:
			state = strings.TrimSpace("led by " + n.Leader + " " + state)
		}
		rows = append(rows, []string{
			n.Name, state, fmt.Sprint(len(n.Sessions)), fmt.Sprintf("%d (%s)", n.Dirty, size(n.Bytes)), fmt.Sprint(n.Parked),
			size(n.Usage.Bytes - n.Usage.FreeBytes), fmt.Sprint(n.Usage.Inodes - n.Usage.FreeInodes),
		})
	}
	table(rows)
	for _, n := range s.Namespaces {
		printWriteBack(&n)
		for _, spoke := range slices.Sorted(maps.Keys(n.Added)) {
			printf("%s: spoke %s has used %s of its grant\n", n.Name, spoke, size(n.Added[spoke]))
		}
		if n.Unconfirmed {
			printf("%s was restored or rolled back: check it with 'spokefs fsck', then run 'spokefs hub confirm'\n", n.Name)
		}
		if n.Lost > 0 {
			printf("%s: %d blobs are missing from the bucket; 'spokefs scrub --bad %[1]s' lists the affected files\n", n.Name, n.Lost)
		}
	}
	printf("cache %s of %s, %d hits, %d misses, %d corrupt\n", size(s.Cache.Bytes), size(s.Cache.Limit), s.Cache.Hits, s.Cache.Misses, s.Cache.Corrupt)
	if c := s.HubCache; c != nil {
		printf("hub cache %s of %s, %d hits, %d corrupt\n", size(c.Bytes), size(c.Limit), c.Hits, c.Corrupt)
	}
	for _, d := range s.CacheDisks {
		if d.Error != "" {
			printf("cache directory %q is out of use: %q\n", d.Dir, d.Error)
		}
	}
	if r := s.Bucket; r.All() > 0 {
		printf("bucket %d PUT, %d GET, %d other requests\n", r.Puts, r.Gets, r.All()-r.Puts-r.Gets)
	}
	if s.Bucket.Fault != "" {
		printLine("PROBLEM: bucket requests are failing:", s.Bucket.Fault)
	}
	printf("wan   %s received, %s sent; clients read %s\n", size(s.Wan.Received), size(s.Wan.Sent), size(s.Wan.Asked))
	return nil
}

// printVersions prints the cluster version and the state of the node's certificate.
func printVersions(s *admin.Status) {
	printf("cluster version %d; this node supports %v\n", s.Level, s.Speaks)
	what := "certificate authority"
	if s.Role == "spoke" {
		what = "certificate"
	}
	printf("%s valid until %s\n", what, s.Expires.Local().Format(time.DateTime))
	if s.Renewal != "" {
		printLine("PROBLEM: certificate renewal is failing:", s.Renewal)
	}
}
