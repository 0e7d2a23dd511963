package node

import (
	"context"
	"errors"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hubnode"
	"github.com/spokefs/spokefs/internal/monitor/health"
)

const (
	// askTimeout is how long all nodes together may take to report their status.
	askTimeout = 5 * time.Second
	// maxAsking bounds the spoke nodes that are asked at once, and maxSpokeStatus the bytes of each answer.
	maxAsking, maxSpokeStatus = 128, 2 << 20
)

// Fabric implements ops.Node. It needs no leader, since it is wanted most when there is none.
func (p *Process) Fabric(ctx context.Context) (admin.Fabric, error) {
	if p.hub == nil {
		return admin.Fabric{}, &fabric.Error{
			Op: "fabric status", Code: fabric.Unsupported, Err: errors.New("only a hub node knows the other nodes"),
		}
	}
	return p.askFabric(ctx), nil
}

// askFabric asks every node for its status.
func (p *Process) askFabric(ctx context.Context) admin.Fabric {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var asking errgroup.Group
	asking.SetLimit(maxAsking)
	ask := func(links []hubnode.Link) []health.Answer {
		answers := make([]health.Answer, len(links))
		for i, link := range links {
			asking.Go(func() error {
				answers[i] = askStatus(ctx, link)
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
	return view
}

func askStatus(ctx context.Context, link hubnode.Link) health.Answer {
	if link.Spoke != "" {
		link.Transport = boundedAnswers{link.Transport}
	}
	s, err := link.Client().Status(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("no answer within " + askTimeout.String())
	}
	return health.Answer{Name: link.Name, Status: s, Err: err}
}

// boundedAnswers fails a response that is larger than maxSpokeStatus.
type boundedAnswers struct{ http.RoundTripper }

func (b boundedAnswers) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.RoundTripper.RoundTrip(r)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxSpokeStatus)
	}
	return resp, err
}
