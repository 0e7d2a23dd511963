package node

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/warmup"
	"github.com/spokefs/spokefs/storage/disk"
)

var _ admin.WarmerNode = (*Process)(nil)

// Warmer implements admin.WarmerNode.
func (p *Process) Warmer() admin.Warmer { return p.warmer }

// startWarmer restores pins and warm-up jobs. They stop with the front ends, before the caches close.
func (p *Process) startWarmer() {
	p.warmer = warmup.New(warmup.Deps{
		Portal: func(name string) (warmup.Portal, error) {
			portal, s, err := p.spoke.Site.PortalAndSpoke(name)
			if err != nil {
				return warmup.Portal{}, err
			}
			return warmup.Portal{FS: portal.As(fabric.Root()), As: portal.As, Cache: s.Cache(), Blobs: s.FileRuns}, nil
		},
		Load: func() ([]byte, error) { return disk.ReadFile(p.spoke.Dir(), warmup.StateFile) },
		Save: func(text []byte) error { return disk.WriteFile(p.spoke.Dir(), warmup.StateFile, text) },
		Log:  p.log,
	})
	p.frontEnds.run("warm-up", func(ctx context.Context) error {
		<-ctx.Done()
		p.warmer.Close()
		return nil
	})
}
