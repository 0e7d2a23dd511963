package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

// usageTimeout bounds the wait for the hub, because a status is needed most when that is away.
const usageTimeout = 2 * time.Second

// addUsage completes the status of a spoke, which does not know how much its namespaces hold.
func addUsage(ctx context.Context, node *admin.Client, s *admin.Status) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for i := range s.Namespaces {
		if n := &s.Namespaces[i]; n.Usage == (fabric.Usage{}) && n.State == "live" {
			asking.Go(func() { n.Usage, _ = node.Usage(ctx, n.Name) }) // after an error it stays unknown
		}
	}
	asking.Wait()
}

// usageCells returns the columns BYTES and FILES of a namespace.
func usageCells(u fabric.Usage) []string {
	if u == (fabric.Usage{}) {
		return []string{"-", "-"}
	}
	return []string{size(u.Bytes - u.FreeBytes), fmt.Sprint(u.Inodes - u.FreeInodes)}
}
