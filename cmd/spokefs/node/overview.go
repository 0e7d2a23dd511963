package node

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
)

const (
	// askTimeout is how long all nodes together may take to report their status.
	askTimeout = 5 * time.Second
	// maxAsking bounds the spoke nodes that are asked at once.
	maxAsking = 128
)

// Fabric implements ops.Node. It needs no leader, since it is wanted most when there is none.
func (p *Process) Fabric(ctx context.Context) (admin.Fabric, error) {
	return p.askFabric(ctx, p.statusCalls.ask)
}

// QuickFabric implements ops.Node.
func (p *Process) QuickFabric(ctx context.Context) (admin.Fabric, error) {
	return p.askFabric(ctx, p.statusCalls.askQuickly)
}

// askFabric asks every node for its status.
func (p *Process) askFabric(ctx context.Context, askNode func(context.Context, hubnode.Link) health.Answer) (admin.Fabric, error) {
	if p.hub == nil {
		return admin.Fabric{}, &fabric.Error{
			Op: "fabric status", Code: fabric.Unsupported, Err: errors.New("only a hub node knows the other nodes"),
		}
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var asking errgroup.Group
	asking.SetLimit(maxAsking)
	ask := func(links []hubnode.Link) []health.Answer {
		answers := make([]health.Answer, len(links))
		for i, link := range links {
			asking.Go(func() error {
				answers[i] = askNode(ctx, link)
				return nil
			})
		}
		return answers
	}
	own := p.briefStatus(ctx)
	peers, spokes := ask(p.hub.PeerLinks()), ask(p.hub.SpokeLinks())
	asking.Wait()
	view := health.Combine(append([]health.Answer{{Name: own.Node, Status: own}}, peers...), spokes, p.hub.AdmittedSpokes())
	p.machines.update(&view)
	return view, nil
}
