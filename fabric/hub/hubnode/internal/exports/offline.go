package exports

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/export"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
)

// Saved is a hub's metadata in a bucket, from which an export needs no running hub.
type Saved interface {
	// Unpack lays the metadata out in dir like a hub's data directory, and returns the time that a namespace is of.
	Unpack(ctx context.Context, dir disk.Dir, ns string) (time.Time, error)
	// Engine returns an engine that can only read the content of an unpacked namespace.
	Engine(ctx context.Context, m *state.Machine, hasher *chunk.Hasher) *hub.Namespace
}

// Offline exports from saved metadata, which it unpacks into a temporary directory. report gets the progress.
func Offline(
	ctx context.Context, cfg config.Hub, from Saved, r admin.ExportRequest, h host.Host, report func(admin.Export),
) (admin.Export, error) {
	job, err := parseExport(r.ExportSpec)
	if err != nil {
		return admin.Export{}, err
	}
	b := &offlineExport{cfg: cfg, host: h, from: from, job: job, report: report}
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
	n, err := b.unpack(ctx, r.Namespace)
	if err != nil {
		return admin.Export{}, err
	}
	err = datadir.EditState(b.unpacked, path.Join("namespaces", n.LocalName()), state.Config{}, func(m *state.Machine) error {
		return b.copy(ctx, n.Info, m)
	})
	return describeExport(&b.job), err
}

// offlineExport is one call of Offline.
type offlineExport struct {
	cfg      config.Hub
	host     host.Host
	from     Saved
	job      namespace.Export
	target   exportTarget
	report   func(admin.Export)
	unpacked disk.Dir
}

// unpack unpacks the backup, and returns a namespace that may be exported to the target. The name "" means the only one.
func (b *offlineExport) unpack(ctx context.Context, ns string) (n system.Namespace, err error) {
	taken, err := b.from.Unpack(ctx, b.unpacked, ns)
	if err != nil {
		return n, err
	}
	b.job.Taken = fabric.Time(taken.UnixNano())
	err = datadir.EditState(b.unpacked, "system", state.Config{}, func(m *state.Machine) error {
		v, done := m.View()
		defer done()
		var names []string
		for other := range system.Namespaces(v) {
			names = append(names, other.Info.Name)
		}
		if ns == "" && len(names) != 1 {
			return fmt.Errorf("the backup has the namespaces %q, so write the path as NAMESPACE:/PATH: %w", names, fabric.Invalid)
		} else if ns == "" {
			ns = names[0]
		}
		var ok bool
		if n, ok = system.GetNamespace(v, ns); ok {
			return b.target.checkResidency(v, ns)
		}
		return &fabric.Error{Op: "namespace " + ns, Code: fabric.NotExist, Err: fmt.Errorf("the backup has %q", names)}
	})
	return n, err
}

func (b *offlineExport) copy(ctx context.Context, info namespace.Info, m *state.Machine) error {
	tree, err := export.FindTree(m.View, b.job.Snapshot, b.job.Path)
	v, done := m.View()
	err = cmp.Or(err, b.target.checkImports(v, b.job.Path))
	if done(); err != nil {
		return err
	}
	target, err := b.target.open(ctx, &b.cfg, b.host, export.NewOwner(info.ID, b.job.Path, true))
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
	engine := b.from.Engine(ctx, m, hasher)
	imported, err := findImported(ctx, b.target, func() []hub.State { return []hub.State{m} })
	if err != nil {
		return err
	}
	run := &export.Run{
		Tree: tree, Fetch: engine.FetchOnce, Hasher: hasher, Target: target, Scratch: scratch, Verify: b.job.Verify, Log: b.host.Log,
		Imported: imported.has,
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
		b.job.Finished = fabric.Time(b.host.Now().UnixNano())
	}
	return err
}
