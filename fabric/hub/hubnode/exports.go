package hubnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/exports"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/restore"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/standby"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

func (o *namespaceOpener) startExporter(s *serving.Namespace, dir disk.Dir) {
	s.Exporter = exports.New(&o.cfg, exports.Deps{
		Host: o.deps.Host, Info: s.Info, Engine: s.Engine, State: s.State, Scratch: dir, Directory: s.Directory,
		System: o.system, Jobs: o.jobs,
		Namespaces: func() []hub.State { return statesOf(o.namespaces) }, Rollbacks: o.bucket.Rollbacks,
	})
	if o.deps.OpenTarget != nil {
		s.Done.Go(func() {
			for o.rollback.LookAt(s.Ctx, s) != nil && retry.Sleep(s.Ctx, time.Second) { // the guard's own job reports a failure
			}
			s.Exporter.Run(s.Ctx)
		})
	}
}

func statesOf(set *serving.Set) (all []hub.State) {
	for _, s := range set.All() {
		all = append(all, s.State)
	}
	return all
}

// ExportBackup exports from a backup in the bucket, or from its newest state if name is "". It unpacks that into a temporary
// directory and only reads the bucket, so it needs no hub and is safe beside one. report gets the progress.
//
// It reads a standby's copy instead if name is "standby", or if name is "" at a standby or in a bucket without backups.
func ExportBackup(
	ctx context.Context, cfg config.Hub, name string, r admin.ExportRequest, h host.Host, report func(admin.Export),
) (admin.Export, error) {
	from := &savedHub{env: &env{cfg: cfg, deps: Deps{Host: h}, slog: h.Log}, backup: name}
	return exports.Offline(ctx, cfg, from, r, h, report)
}

// standbyCopy, in place of a backup's name, selects the copy that a hub keeps in its standby's bucket.
const standbyCopy = "standby"

// savedHub implements exports.Saved.
type savedHub struct {
	*env
	backup string
	bucket storage.Bucket // set by Unpack
}

// Unpack implements exports.Saved.
func (s *savedHub) Unpack(ctx context.Context, dir disk.Dir, ns string) (taken time.Time, err error) {
	quiet := s.deps.Host
	quiet.Log = slog.New(slog.DiscardHandler)
	if s.bucket, err = hubbucket.OpenDecrypted(ctx, s.cfg, s.deps.Host); err != nil {
		return taken, err
	}
	if s.backup == standbyCopy || s.backup == "" && IsStandby(s.cfg) {
		return s.unpackStandby(ctx, dir, ns, quiet)
	}
	taken, err = restore.Unpack(ctx, s.bucket, s.backup, dir, s.deps.Host)
	if s.backup == "" && errors.Is(err, fabric.NotExist) {
		if taken, err := s.unpackStandby(ctx, dir, ns, quiet); !errors.Is(err, standby.ErrNothingShipped) {
			return taken, err
		}
	}
	return taken, err
}

func (s *savedHub) unpackStandby(ctx context.Context, dir disk.Dir, ns string, h host.Host) (asOf time.Time, _ error) {
	groups, err := standby.Unpack(ctx, s.cfg, dir, standbyDeps(h))
	if ns == "" && len(groups) == 2 { // the hub's settings and the only namespace
		ns = groups[1].Namespace
	}
	i := slices.IndexFunc(groups, func(g StandbyGroup) bool { return g.Namespace == ns })
	switch {
	case err != nil || i < 0: // the caller names the namespaces that exist
		return asOf, err
	case groups[i].Missing != "":
		return asOf, fmt.Errorf("the standby's bucket lacks namespace %s: %s", ns, groups[i].Missing)
	case groups[i].Damage != "":
		s.slog.Warn("exporting an older state", "as_of", groups[i].AsOf, "why", groups[i].Damage)
	}
	return groups[i].AsOf, nil
}

// Engine implements exports.Saved.
func (s *savedHub) Engine(ctx context.Context, m *state.Machine, hasher *chunk.Hasher) *hub.Namespace {
	packs := pack.New(pack.Config{}, pack.Deps{Bucket: s.bucket, Index: hub.NewIndex(nil, m, s.deps.Now), Hasher: hasher})
	sources := s.newSources(ctx)
	return hub.New(hub.Config{}, hub.Deps{State: m, Packs: packs, Source: sources.Get, Hasher: hasher, Slog: s.slog})
}
