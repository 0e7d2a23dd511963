package node

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/cmd/spokefs/monitor/metrics"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
)

// Status implements ops.Node.
func (p *Process) Status(ctx context.Context) (admin.Status, error) {
	return p.status(ctx, (*hubnode.Hub).Describe), nil
}

// briefStatus is Status without the list of held files. It is cheap enough to ask for every second.
func (p *Process) briefStatus(ctx context.Context) admin.Status {
	return p.status(ctx, (*hubnode.Hub).DescribeBriefly)
}

func (p *Process) snapshot(ctx context.Context) *metrics.Snapshot {
	return &metrics.Snapshot{Status: p.briefStatus(ctx), Ops: p.monitor.meter.Counts()}
}

// Usage implements ops.Node.
func (p *Process) Usage(ctx context.Context, namespace string) (fabric.Usage, error) {
	sp := p.spoke.Namespaces()[namespace]
	if sp == nil {
		return fabric.Usage{}, fmt.Errorf("namespace %q: %w", namespace, fabric.NotExist)
	}
	return sp.Usage(ctx)
}

// prefetchTimeout bounds how long a status waits for the figures of busy prefetch engines.
const prefetchTimeout = time.Second

func (p *Process) status(ctx context.Context, describeHub func(*hubnode.Hub, *admin.Status)) admin.Status {
	s := admin.Status{
		Role: "spoke", Version: p.version, PID: os.Getpid(), Up: time.Since(p.started), Time: time.Now(),
		Endpoints: p.monitor.endpoints,
	}
	s.Machine = machineName()
	if p.standby != nil {
		p.standby.Describe(&s)
		s.Findings = health.Check(&s)
		return s
	}
	s.Endpoints = append(p.frontEnds.list(), s.Endpoints...)
	if p.remote != nil {
		p.remote.Describe(&s)
		s.Link = p.remote.Link()
		p.nfs.describeRelief(&s)
	} else {
		s.Role = "hub+spoke"
		p.spoke.Describe(&s)
		describeHub(p.hub, &s)
	}
	ctx, cancel := context.WithTimeout(ctx, prefetchTimeout)
	defer cancel()
	p.spoke.Measure(ctx, &s)
	if failure := p.refreshFailure.Load(); failure != nil && *failure != "" {
		s.RefreshError = *failure
		s.Problems = append(s.Problems, "cannot update namespaces, portals and keys: "+*failure)
	}
	if failure := p.reloadFailure.Load(); failure != nil {
		s.ReloadError = *failure
	}
	for _, w := range p.monitor.meter.Pending(time.Second) {
		what := fmt.Sprintf("this node to answer %q over %s", w.Name, w.Protocol)
		s.Waiting = append(s.Waiting, admin.Waiting{Protocol: w.Protocol, For: what, Count: w.Count, Longest: w.Longest})
	}
	s.RefusingMounts = p.nfs.staleMounts()
	p.frontEnds.addProblems(&s)
	s.Findings = health.Check(&s)
	return s
}
