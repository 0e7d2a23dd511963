package maintenance

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Usage divides the namespace's packs by what keeps them, at about the cost of a collection's marking. retention is how
// long a backup is kept. It must not run beside itself or Close.
func (c *Collector) Usage(ctx context.Context, retention time.Duration) (u collect.Usage, err error) {
	if !c.hasPacks() {
		return u, nil
	}
	collect.ForUsage.Clear(c.marks) // a process that was killed may have left some
	defer collect.ForUsage.Clear(c.marks)
	v, done := c.deps.State.View()
	defer done()
	if err := c.mark(ctx, collect.ForUsage, namespace.LiveRoots(v), abortMarking); err != nil {
		return u, err
	}
	live := c.countUses(usesOfLiveFiles, collect.ForUsage.Marker(c.marks), v)
	defer live.clear()
	if err := c.mark(ctx, collect.ForUsage, namespace.Roots(v), abortMarking); err != nil {
		return u, err
	}
	all := c.countUses(usesOfAllFiles, collect.ForUsage.Marker(c.marks), v)
	defer all.clear()

	outlook := collect.Outlook{Rules: c.rules(v), Now: c.now(), Retention: retention}
	if last := namespace.GetCollection(v); last.Stage == namespace.Sweeping {
		outlook.NextCollection = last.Since + fabric.Time(max(c.cfg.Every, c.cfg.Orphan))
	}
	for p := range namespace.Packs(v) {
		u.Add(&outlook, &p, live.get(p.Number), all.get(p.Number))
	}
	if namespace.Restored(v) != 0 { // nothing is deleted until an operator confirms
		u.FreedBy = 0
	}
	return u, nil
}
