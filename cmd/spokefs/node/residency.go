package node

import (
	"context"
	"errors"
	"slices"

	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
)

// PublishWrites implements ops.Node.
func (p *Process) PublishWrites(ctx context.Context, namespace string) error {
	return p.spoke.PublishWrites(ctx, namespace)
}

// purge removes the mounts, pins and warm-ups of a namespace that a residency rule bars. Unmounting drops what the kernel
// has cached, and the copies for passthrough.
func (p *Process) purge(what spokenode.Purge) error {
	f := p.frontEnds
	f.mu.Lock()
	mounts := slices.Clone(f.mounts)
	f.mu.Unlock()
	var errs []error
	for _, m := range slices.Backward(mounts) {
		if what.Gone(m.Portal()) {
			p.log.Warn("unmounting a portal that is no longer served", "portal", m.Portal(), "dir", m.Dir())
			errs = append(errs, f.unmount(m.Dir()))
			go f.configured.awaitAgain(m.Portal(), m.Dir()) // an attempt to mount may be waiting for this refresh
		}
	}
	return errors.Join(append(errs, p.warmer.Forget(what.Gone))...)
}
