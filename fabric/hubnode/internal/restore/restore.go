// Package restore rebuilds a hub from a backup. A backup lacks later changes, and those that took access away must not be
// lost. So a running hub writes them to its bucket through a Log, and a restore repeats them.
package restore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/backups"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/fsck"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/state"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// Run fills an empty data directory from a backup, the newest if name is "", and locks out the hub that made it.
func Run(ctx context.Context, cfg config.Hub, name string, h host.Host) (m backup.Manifest, err error) {
	if name == "" && cfg.Standby.Enabled() {
		return m, errors.New("the standby probably has later changes than any backup, and a restore would discard them: " +
			"promote it; or, to restore anyway, name the backup with --backup or remove [hub.standby]")
	}
	data, err := h.Claim(cfg.Data)
	if err != nil {
		return m, err
	}
	defer data.Unlock()
	dir := data.Dir
	if err := datadir.CheckEmpty(dir, cfg); err != nil {
		return m, err
	}
	stored, err := h.OpenBucket(ctx, cfg.Bucket)
	if err != nil {
		return m, err
	}
	b, err := hubbucket.Unlock(ctx, cfg.Encryption, stored, h)
	if err != nil {
		return m, err
	}
	if m, err = FindBackup(ctx, b, name); err != nil {
		return m, err
	}
	if err := pack.Own(ctx, stored, "", m.Cluster); err != nil {
		return m, err
	}
	h.Log.Info("checking that no hub uses the bucket", "wait", hubbucket.AnswerTime)
	if err := hubbucket.CheckAbandoned(ctx, stored); err != nil {
		return m, err
	}
	if err := Unpack(ctx, b, m, dir, h); err != nil {
		return m, err
	}
	if err := hubbucket.BeginGeneration(ctx, stored, dir); err != nil {
		return m, err
	}
	rollbacks := hubbucket.Rollbacks{Bucket: stored}
	if rollbacks.Generation, err = datadir.ReadNumber(dir, datadir.GenerationFile); err != nil {
		return m, err
	}
	if err := rollbacks.Record(ctx, hubbucket.Restored); err != nil {
		return m, err
	}
	// This comes last: without the cluster ID, a hub started on a partial restore cannot open the bucket.
	return m, disk.WriteFile(dir, "cluster", []byte(m.Cluster))
}

// Verify unpacks a backup into a temporary directory, and checks it there.
func Verify(ctx context.Context, cfg config.Hub, name string, h host.Host) (m backup.Manifest, found []admin.Problem, err error) {
	b, err := hubbucket.OpenDecrypted(ctx, cfg, h)
	if err != nil {
		return m, nil, err
	}
	if m, err = FindBackup(ctx, b, name); err != nil {
		return m, nil, err
	}
	if cfg.Data, err = os.MkdirTemp("", "spokefs-verify-"); err != nil {
		return m, nil, err
	}
	defer os.RemoveAll(cfg.Data)
	dir, err := h.OpenDir(cfg.Data)
	if err != nil {
		return m, nil, err
	}
	quiet := h
	quiet.Log = slog.New(slog.DiscardHandler)
	if err := Unpack(ctx, b, m, dir, quiet); err != nil {
		return m, nil, err
	}
	found, err = fsck.Stopped(ctx, cfg, "", h)
	return m, found, err
}

// FindBackup reads the manifest of a backup, the newest if name is "".
func FindBackup(ctx context.Context, b storage.Bucket, name string) (m backup.Manifest, err error) {
	if name == "" {
		names, err := backup.List(ctx, b)
		if err != nil {
			return m, err
		}
		if len(names) == 0 {
			return m, &fabric.Error{Op: "find a backup in the bucket", Code: fabric.NotExist}
		}
		name = names[len(names)-1]
	}
	m, err = backup.Read(ctx, b, name)
	if errors.Is(err, storage.ErrNotExist) {
		err = fmt.Errorf("the bucket has no backup %q; 'spokefs hub restore --list' shows the names: %w", name, storage.ErrNotExist)
	}
	return m, err
}

// Unpack turns a backup into the state of a new hub in dir.
func Unpack(ctx context.Context, b storage.Bucket, m backup.Manifest, dir disk.Dir, h host.Host) error {
	later, err := ChangesSince(ctx, b, m.RecordsFrom())
	if err != nil {
		return err
	}
	m.Files = slices.DeleteFunc(slices.Clone(m.Files), backups.IsPositions)
	if err := backup.Restore(ctx, b, m, dir); err != nil {
		return err
	}
	return beginNewHistory(dir, later, h)
}

// beginNewHistory starts a new history in each restored namespace and forgets the lost hub's nodes. It also repeats the
// access changes that came after the backup.
func beginNewHistory(dir disk.Dir, later Changes, h host.Host) error {
	now := fabric.Time(h.Now().UnixNano())
	all, err := dir.Dir("namespaces")
	if err != nil {
		return err
	}
	list, err := all.List()
	if err != nil {
		return err
	}
	ids := map[string]uint64{}
	err = datadir.EditState(dir, "system", state.Config{Apply: system.Apply}, func(m *state.Machine) error {
		v, done := m.View()
		for n := range system.Namespaces(v) {
			ids[n.Info.Name] = n.Info.ID
		}
		done()
		if err := datadir.ApplyOffline(m, system.Command{Reborn: true}); err != nil {
			return err
		}
		return later.Replay(m, h.Log)
	})
	if err != nil {
		return err
	}
	for _, e := range list {
		err := datadir.EditState(all, e.Name, state.Config{Apply: datadir.ApplyNamespace}, func(m *state.Machine) error {
			next := &namespace.Reborn{History: datadir.RandomID(h, "history")}
			if _, err := datadir.ApplyOpOffline(m, now, namespace.Origin{}, next); err != nil {
				return err
			}
			return later.ReplaySettings(m, ids[e.Name], h)
		})
		if err != nil {
			return fmt.Errorf("namespace %s: %w", e.Name, err)
		}
	}
	return nil
}
