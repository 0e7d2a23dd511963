package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/metrics"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/observe"
)

// Activity implements ops.Node.
func (p *Process) Activity(ctx context.Context, interval time.Duration) (admin.Activity, error) {
	if interval < admin.MinActivity || interval > admin.MaxActivity {
		return admin.Activity{}, &fabric.Error{Op: "activity", Code: fabric.Invalid,
			Err: fmt.Errorf("the interval must be between %v and %v, got %v", admin.MinActivity, admin.MaxActivity, interval)}
	}
	before := p.snapshot(ctx)
	hot, err := p.hotPaths(ctx, interval)
	if err != nil {
		return admin.Activity{}, err
	}
	a := activityBetween(before, p.snapshot(ctx))
	a.Hot = hot
	a.Jobs, err = p.Jobs(ctx)
	return a, err
}

// hotPaths watches all namespaces for an interval.
func (p *Process) hotPaths(ctx context.Context, interval time.Duration) ([]admin.HotPath, error) {
	watching, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	var watchers errgroup.Group
	var mu sync.Mutex // guards hot
	hot := []admin.HotPath{}
	for name, sp := range p.spoke.Namespaces() {
		watchers.Go(func() error {
			files, err := sp.HotFiles(watching, admin.MaxHotPaths)
			if err != nil && watching.Err() == nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			for _, f := range files {
				hot = append(hot, admin.HotPath{Namespace: name, Path: f.Path, Bytes: f.Bytes, Waited: f.Waited})
			}
			return nil
		})
	}
	err := watchers.Wait()
	<-watching.Done() // there may be no namespace
	slices.SortStableFunc(hot, func(a, b admin.HotPath) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return hot[:min(len(hot), admin.MaxHotPaths)], cmp.Or(ctx.Err(), err)
}

// activityBetween returns the difference of two snapshots, without jobs and hot paths.
func activityBetween(before, after *metrics.Snapshot) admin.Activity {
	a := admin.Activity{
		Node: after.Node, Interval: after.Time.Sub(before.Time), Cache: after.Cache, Link: after.Link, Findings: after.Findings,
		Received: after.Wan.Received - before.Wan.Received, Sent: after.Wan.Sent - before.Wan.Sent, Protocols: []admin.ProtocolActivity{},
	}
	for _, n := range after.Namespaces {
		a.Unsynced += n.Bytes
		i := slices.IndexFunc(before.Namespaces, func(old admin.Namespace) bool { return old.ID == n.ID && old.Spoke != nil })
		if now := n.Spoke; i >= 0 && now != nil {
			old := before.Namespaces[i].Spoke
			a.Read += now.Read - old.Read
			a.Written += now.Written - old.Written
			a.Hits += now.Hits - old.Hits
			a.Misses += now.Misses + now.Late - old.Misses - old.Late
			a.Waited += now.Waited - old.Waited
		}
	}
	earlier := map[[2]string]observe.Counts{}
	for _, c := range before.Ops {
		earlier[[2]string{c.Protocol, c.Name}] = c
	}
	for _, c := range after.Ops { // sorted by protocol
		if n := len(a.Protocols); n == 0 || a.Protocols[n-1].Protocol != c.Protocol {
			a.Protocols = append(a.Protocols, admin.ProtocolActivity{Protocol: c.Protocol})
		}
		sum, old := &a.Protocols[len(a.Protocols)-1], earlier[[2]string{c.Protocol, c.Name}]
		sum.Requests += c.Calls - old.Calls
		sum.Failed += c.Failed - old.Failed
		sum.Time += c.Time - old.Time
		if c.Writes() {
			sum.Written += c.Bytes - old.Bytes
		} else {
			sum.Read += c.Bytes - old.Bytes
		}
	}
	return a
}
