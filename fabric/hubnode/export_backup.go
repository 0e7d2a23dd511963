package hubnode

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path"
	"path/filepath"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/state"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/export"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// ExportBackup exports from a backup in the bucket, the newest if name is "". It unpacks the backup into a temporary
// directory and only reads the bucket, so it needs no hub and is safe beside one. report gets the progress.
func ExportBackup(
	ctx context.Context, cfg config.Hub, name string, r admin.ExportRequest, h host.Host, report func(admin.Export),
) (admin.Export, error) {
	job, err := parseExport(r.ExportSpec)
	if err != nil {
		return admin.Export{}, err
	}
	b := &backupExport{env: &env{cfg: cfg, deps: Deps{Host: h}, slog: h.Log}, job: job, report: report}
	b.target = findExportTarget(&cfg, job.Target)
	if b.target.isDirectory() && b.target.entry.To == "" { // the caller writes with its own permissions
		b.target.entry.To = filepath.Dir(job.Target)
	}
	temporary, err := os.MkdirTemp("", "spokefs-export-")
	if err != nil {
		return admin.Export{}, err
	}
	defer os.RemoveAll(temporary)
	if b.unpacked, err = h.OpenDir(temporary); err != nil {
		return admin.Export{}, err
	}
	n, err := b.unpack(ctx, name, r.Namespace)
	if err != nil {
		return admin.Export{}, err
	}
	err = editState(b.unpacked, path.Join("namespaces", n.LocalName()), state.Config{}, func(m *state.Machine) error {
		return b.copy(ctx, n.Info, m)
	})
	return describeExport(&b.job), err
}

// backupExport is one call of ExportBackup.
type backupExport struct {
	*env
	job      namespace.Export
	target   exportTarget
	report   func(admin.Export)
	unpacked disk.Dir
	bucket   storage.Bucket
}

// unpack unpacks the backup, and returns a namespace that may be exported to the target.
func (b *backupExport) unpack(ctx context.Context, backup, ns string) (n system.Namespace, err error) {
	if b.bucket, err = openDecrypted(ctx, b.cfg, b.deps.Host); err != nil {
		return n, err
	}
	manifest, err := findBackup(ctx, b.bucket, backup)
	if err != nil {
		return n, err
	}
	b.job.Taken = fabric.Time(manifest.Taken.UnixNano())
	quiet := b.deps.Host
	quiet.Log = slog.New(slog.DiscardHandler)
	if err := unpack(ctx, b.bucket, manifest, b.unpacked, quiet); err != nil {
		return n, err
	}
	err = editState(b.unpacked, "system", state.Config{}, func(m *state.Machine) error {
		v, done := m.View()
		defer done()
		var ok bool
		if n, ok = system.GetNamespace(v, ns); ok {
			return b.target.checkResidency(v, ns)
		}
		var names []string
		for other := range system.Namespaces(v) {
			names = append(names, other.Info.Name)
		}
		return &fabric.Error{Op: "namespace " + ns, Code: fabric.NotExist, Err: fmt.Errorf("the backup has %q", names)}
	})
	return n, err
}

func (b *backupExport) copy(ctx context.Context, info namespace.Info, m *state.Machine) error {
	tree, err := export.FindTree(m.View, b.job.Snapshot, b.job.Path)
	v, done := m.View()
	err = cmp.Or(err, b.target.checkImports(v, b.job.Path))
	if done(); err != nil {
		return err
	}
	target, err := b.target.open(ctx, &b.cfg, b.deps.Host, export.NewOwner(info.ID, b.job.Path, true))
	if err != nil {
		return err
	}
	defer target.Close()
	scratch, err := state.OpenScratch(b.unpacked, "export")
	if err != nil {
		return err
	}
	defer scratch.Close()
	hasher := chunk.New(info.DigestKey)
	packs := pack.New(pack.Config{}, pack.Deps{Bucket: b.bucket, Index: hub.NewIndex(nil, m, b.deps.Now), Hasher: hasher})
	sources := &importSources{env: b.env, life: &lifetime{ctx: ctx}}
	engine := hub.New(hub.Config{}, hub.Deps{State: m, Packs: packStore{packs}, Source: sources.get, Hasher: hasher, Slog: b.slog})
	run := &export.Run{
		Tree: tree, Fetch: engine.FetchOnce, Hasher: hasher, Target: target, Scratch: scratch, Verify: b.job.Verify, Log: b.slog,
	}
	b.job.State = namespace.ExportRunning
	b.job.Taken = cmp.Or(tree.Snapshot.Taken, b.job.Taken)
	b.job.ExportProgress, err = run.Do(ctx, exportTick, func(p namespace.ExportProgress) error {
		b.job.ExportProgress = p
		b.report(describeExport(&b.job))
		return nil
	})
	if err == nil {
		b.job.State = namespace.ExportDone
		b.job.Finished = b.now()
	}
	return err
}
