package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/ops"
	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
)

const (
	// mirrorEvery is how often a hub node copies the audit logs of the others, and mirrorTimeout bounds one round.
	mirrorEvery, mirrorTimeout = 2 * time.Second, 5 * time.Second
	// summarizeEvery is how often the number of refusals that got no entry is recorded.
	summarizeEvery = 10 * time.Second
)

// startGateway opens the audit log, and serves admin calls that come over the network.
func (p *Process) startGateway(cfg config.Config) error {
	if p.hub != nil {
		p.audit = audit.New(p.hub.Dir(), p.hub.Name(), time.Now)
	} else {
		p.audit = audit.New(p.spoke.Private(), p.remote.Name(), time.Now)
	}
	p.gateway = gateway.New(gateway.Deps{
		Rules: ops.Rules(), Local: admin.Handler(p), Hub: p.hub, Audit: p.audit,
		PortalNamespace: p.spoke.NamespaceOf, Refresh: p.refresh, Machines: p.machinesByNode, Now: time.Now, Log: p.log,
	})
	p.frontEnds.run("audit log", p.keepAuditLog)
	if p.hub != nil {
		p.startUsageHistory()
		return p.startAPI(cfg.Hub.API)
	}
	p.remote.ReportTrafficAtClose(p.started)
	p.frontEnds.run("admin calls from the hub", func(ctx context.Context) error { return p.remote.ServeHub(ctx, p.gateway.Fabric()) })
	return nil
}

// keepAuditLog does the log's periodic work until ctx ends.
func (p *Process) keepAuditLog(ctx context.Context) error {
	mirror, summarize := time.NewTicker(mirrorEvery), time.NewTicker(summarizeEvery)
	defer mirror.Stop()
	defer summarize.Stop()
	for {
		select {
		case <-mirror.C:
			p.mirrorAuditLogs(ctx) // nodes that are down are reported elsewhere
		case <-summarize.C:
			if err := p.audit.Summarize(); err != nil {
				p.log.Error("cannot record refusals", "err", err)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// mirrorAuditLogs copies the audit logs of the hub's other nodes, and returns the nodes for which that failed.
func (p *Process) mirrorAuditLogs(ctx context.Context) (failed []string) {
	if p.hub == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, mirrorTimeout)
	defer cancel()
	links := p.hub.PeerLinks()
	failed = make([]string, len(links))
	var copies sync.WaitGroup
	for i, l := range links {
		copies.Go(func() {
			if err := p.audit.Mirror(ctx, l.Transport); err != nil {
				p.log.Debug("cannot copy an audit log", "node", l.Name, "err", err)
				failed[i] = l.Name
			}
		})
	}
	copies.Wait()
	return slices.DeleteFunc(failed, func(name string) bool { return name == "" })
}

// Audit implements ops.Node.
func (p *Process) Audit(ctx context.Context, q admin.AuditQuery) (admin.AuditPage, error) {
	p.audit.Summarize() // if that fails, the periodic call reports it
	unreachable := p.mirrorAuditLogs(ctx)
	page, err := p.audit.Query(q)
	page.Unreachable = unreachable
	return page, err
}
