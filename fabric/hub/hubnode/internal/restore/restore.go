// Package restore rebuilds a hub from a backup and the log in its bucket. Those may lack later changes, and the ones
// that took access away must not be lost. So a running hub writes them to its bucket through a Log, and a
// restore repeats them.
package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/recoverykey"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// Result says what a restore has made.
type Result struct {
	AsOf time.Time // of the state
	// NewAuthority means that there was no recovery key. Spokes must join again, and S3 secrets and passwords are lost.
	NewAuthority bool
}

// Run fills an empty data directory from a backup, and locks out the hub that made it. If name is "", it takes the newest
// state that the bucket has.
func Run(ctx context.Context, cfg config.Hub, name string, h host.Host) (r Result, _ error) {
	if name == "" && cfg.Standby.Enabled() {
		return r, errors.New("the standby probably has later changes than any backup, and a restore would discard them: " +
			"promote it; or, to restore anyway, name the backup with --backup or remove [hub.standby]")
	}
	keys, err := recoverykey.Read(cfg.RecoveryKeyFile)
	if err != nil {
		return r, err
	}
	data, err := h.Claim(cfg.Data)
	if err != nil {
		return r, err
	}
	defer data.Unlock()
	dir := data.Dir
	if err := datadir.CheckEmpty(dir, cfg); err != nil {
		return r, err
	}
	stored, err := h.OpenBucket(ctx, cfg.Bucket)
	if err != nil {
		return r, err
	}
	b, err := hubbucket.Unlock(ctx, cfg.Encryption, stored, h)
	if err != nil {
		return r, err
	}
	from, err := findSource(ctx, b, name, h.Log)
	if err != nil {
		return r, err
	}
	cluster := from.backup.Cluster
	if cluster == "" { // the hub was lost before its first backup
		if cluster, err = pack.OwnerOf(ctx, stored); err != nil {
			return r, err
		}
	}
	if err := pack.Own(ctx, stored, "", cluster); err != nil {
		return r, err
	}
	h.Log.Info("checking that no hub uses the bucket", "wait", hubbucket.AnswerTime)
	if err := hubbucket.CheckAbandoned(ctx, stored); err != nil {
		return r, err
	}
	if r.AsOf, err = from.unpack(ctx, dir, h); err != nil {
		return r, err
	}
	if r.NewAuthority, err = openAuthority(dir, keys); errors.Is(err, errWrongKey) {
		return r, refuseKey(dir, cfg.RecoveryKeyFile)
	} else if err != nil {
		return r, err
	}
	if err := hubbucket.BeginGeneration(ctx, stored, dir); err != nil {
		return r, err
	}
	rollbacks := hubbucket.Rollbacks{Bucket: stored}
	if rollbacks.Generation, err = datadir.ReadNumber(dir, datadir.GenerationFile); err != nil {
		return r, err
	}
	if err := rollbacks.Record(ctx, hubbucket.Restored); err != nil {
		return r, err
	}
	// This comes last: without the cluster ID, a hub started on a partial restore cannot open the bucket.
	return r, disk.WriteFile(dir, "cluster", []byte(cluster))
}

var errNoBackup = &fabric.Error{Op: "find a backup in the bucket", Code: fabric.NotExist}

// findBackup reads the manifest of a backup, the newest if name is "".
func findBackup(ctx context.Context, b storage.Bucket, name string) (m backup.Manifest, err error) {
	if name == "" {
		names, err := backup.List(ctx, b)
		if err != nil {
			return m, err
		}
		if len(names) == 0 {
			return m, errNoBackup
		}
		name = names[len(names)-1]
	}
	m, err = backup.Read(ctx, b, name)
	if errors.Is(err, storage.ErrNotExist) {
		err = fmt.Errorf("the bucket has no backup %q; 'spokefs hub restore --list' shows the names: %w", name, storage.ErrNotExist)
	}
	return m, err
}
