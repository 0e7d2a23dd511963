package node

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/spoke/hints/warmup"
	"github.com/spokefs/spokefs/fabric/spoke/site/sitecache"
	"github.com/spokefs/spokefs/storage/disk"
)

var _ admin.WarmerNode = (*Process)(nil)

// Warmer implements admin.WarmerNode.
func (p *Process) Warmer() admin.Warmer { return p.warmer }

// siteJobs implements warmup.Site.
type siteJobs struct{ *sitecache.Site }

func (s siteJobs) Exchange(ctx context.Context, node string, m warmup.Message) (warmup.Message, error) {
	return sitecache.Call[warmup.Message](ctx, s.Site, node, sitecache.ServiceJobs, m)
}

// startWarmer restores pins and warm-up jobs. They stop with the front ends, before the caches close.
func (p *Process) startWarmer() {
	var site warmup.Site
	if p.remote != nil && p.remote.Peers() != nil {
		site = siteJobs{p.remote.Peers()}
	}
	p.warmer = warmup.New(warmup.Deps{
		Site: site, Shared: func(portal string) bool { return p.spoke.HubOf(portal) == nil },
		Portal: func(name string) (warmup.Portal, error) {
			portal, s, err := p.spoke.Site.PortalAndSpoke(name)
			if err != nil {
				return warmup.Portal{}, err
			}
			return warmup.Portal{
				FS: portal.As(fabric.Root()), As: portal.As, Cache: s.Cache(), Evicted: s.Evicted,
				Blobs: s.FileRuns, Survey: s.Survey, Published: s.PeekedRuns,
			}, nil
		},
		Load: func() ([]byte, error) { return disk.ReadFile(p.spoke.Private(), warmup.StateFile) },
		Save: func(text []byte) error { return disk.WriteFile(p.spoke.Private(), warmup.StateFile, text) },
		Log:  p.log, Barred: p.spoke.BarredPortal,
	})
	p.spoke.OnPurge(p.purge)
	if site != nil {
		p.remote.Peers().Handle(sitecache.ServiceJobs,
			sitecache.Answer(func(_ context.Context, _ string, m warmup.Message) (warmup.Message, error) {
				return p.warmer.Exchange(m), nil
			}))
	}
	p.frontEnds.run("warm-up", func(ctx context.Context) error {
		<-ctx.Done()
		p.warmer.Close()
		return nil
	})
}
