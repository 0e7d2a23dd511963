package node

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/usage"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

// startUsageHistory records capacity and traffic at a hub node.
func (p *Process) startUsageHistory() {
	p.usage = usage.Open(usage.Deps{
		Dir: p.hub.Dir(), Namespaces: p.Namespaces, Fabric: p.Fabric, Now: time.Now, Log: p.log,
	})
	p.hub.OnLastTraffic(p.usage.AddLast)
	p.frontEnds.run("usage history", func(ctx context.Context) error {
		select {
		case <-p.startup.done:
			p.usage.Run(ctx)
		case <-ctx.Done():
		}
		return nil
	})
}

// UsageHistory implements ops.Node.
func (p *Process) UsageHistory(ctx context.Context) (admin.UsageHistory, error) {
	if p.usage == nil {
		return admin.UsageHistory{}, &fabric.Error{
			Op: "usage history", Code: fabric.Unsupported, Err: errors.New("only a hub node records it"),
		}
	}
	history, err := p.usage.Report(ctx)
	history.Node = p.hub.Name()
	return history, err
}
