package hubnode

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/collect"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/state"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
)

// packPrefix returns the key prefix of a namespace's packs.
func packPrefix(info namespace.Info) string { return fmt.Sprintf("%s-%016x", info.Name, info.ID) }

// startCollector starts a namespace's garbage collector, with its scratch space in dir.
func (o *namespaceOpener) startCollector(s *served, dir disk.Dir) error {
	marks, err := o.openScratch(dir)
	if err != nil {
		return err
	}
	cfg := maintenance.Config{Every: o.cfg.Collect.Duration, Orphan: o.cfg.Orphan.Duration, DrainAfter: o.cfg.Drain.Duration,
		ScrubEvery: o.cfg.Scrub.Duration, ScrubBytes: o.cfg.ScrubBudget.Bytes}
	s.collector = maintenance.New(cfg, maintenance.Deps{
		Log: s.group.log, State: s.group.state, Packs: packStore{s.packs}, Bucket: o.bucket.plain, Prefix: packPrefix(s.info),
		Hasher: chunk.New(s.info.DigestKey), Marks: marks, Renewed: s.engine.Heard, Boot: o.deps.Boot, Wall: o.deps.Now,
		Recover: s.engine.Recover, Slog: o.slog.With("namespace", s.info.Name),
	})
	s.done.Go(func() {
		s.collector.Run(s.ctx)
		s.collector.Close()
		if err := marks.Close(); err != nil {
			o.slog.Warn("cannot close the garbage collector's scratch space", "err", err)
		}
	})
	return nil
}

func (o *namespaceOpener) openScratch(dir disk.Dir) (Scratch, error) {
	if o.deps.OpenScratch != nil {
		return o.deps.OpenScratch(), nil
	}
	return state.ReopenScratch(dir, "marks")
}

// maintenanceAdmin collects garbage, scrubs and repairs on demand.
type maintenanceAdmin struct {
	adminBase
	find       namespaceFinder
	namespaces *servedSet
	nodeLinks  *nodeLinks
}

// Garbage implements ops.Node.
func (a maintenanceAdmin) Garbage(ctx context.Context, name string) (out admin.Garbage, err error) {
	s, err := a.find.synced(ctx, "gc", name)
	if err != nil {
		return out, err
	}
	r, err := s.collector.Report(ctx)
	if err != nil {
		return out, &fabric.Error{Op: "gc", Code: fabric.Unavailable, Err: err}
	}
	for fate, t := range r.Packs {
		out.Kinds = append(out.Kinds, admin.GarbageKind{
			Kind: collect.Fate(fate).String(), Objects: t.Objects, Bytes: t.Bytes, Live: t.Live,
		})
	}
	out.Kinds = append(out.Kinds, admin.GarbageKind{Kind: "unknown", Objects: r.Unknown.Objects, Bytes: r.Unknown.Bytes})
	out.Unknown, out.Missing, out.MissingPacks = r.Keys, r.Missing, r.MissingPacks
	return out, nil
}

// Collect implements ops.Node. That the last collection still waits is no error.
func (a maintenanceAdmin) Collect(ctx context.Context, name string) error {
	s, err := a.find.leading(ctx, "gc", name)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx) // canceled at shutdown too, which must not wait for this call
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	if err := s.collector.Reap(ctx); err != nil {
		return err
	}
	if err := s.collector.Collect(ctx); err != nil && !errors.Is(err, fabric.Precondition) {
		return err
	}
	return nil
}

// Undelete implements ops.Node.
func (a maintenanceAdmin) Undelete(ctx context.Context, u admin.Undelete) (int, error) {
	s, err := a.find.leading(ctx, "undelete", u.Namespace)
	if err != nil {
		return 0, err
	}
	return s.collector.Undelete(ctx, u.Packs)
}

// Verify implements ops.Node.
func (a maintenanceAdmin) Verify(ctx context.Context, step admin.ScrubStep) (admin.Verified, error) {
	s, err := a.find.leading(ctx, "scrub", step.Namespace)
	if err != nil {
		return admin.Verified{}, err
	}
	v, err := s.collector.Verify(ctx, step.After, step.OnlyBad)
	return admin.Verified(v), err
}

// Heal implements ops.Node.
func (a maintenanceAdmin) Heal(ctx context.Context, name string) (admin.Damage, error) {
	s, err := a.find.leading(ctx, "scrub", name)
	if err != nil {
		return admin.Damage{}, err
	}
	d, err := s.collector.Heal(ctx)
	return admin.Damage(d), err
}
