package node

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// RestoreHub fills an empty data folder from a backup in the bucket, the newest if name is "". It refuses if a
// hub still uses the bucket, and locks out the hub that made the backup. Files come back as they were then;
// spokes begin new sessions.
func RestoreHub(ctx context.Context, cfg config.Hub, name string, log *slog.Logger) (m backup.Manifest, err error) {
	dir, unlock, err := claim(cfg.Data, log)
	if err != nil {
		return m, err
	}
	defer unlock()
	list, err := dir.List()
	if err != nil {
		return m, err
	}
	for _, e := range list {
		if e.Name != "LOCK" && path.Join(cfg.Data, e.Name) != path.Clean(cfg.Bucket.Path) {
			return m, fmt.Errorf("%s is not empty: it has %s", cfg.Data, e.Name)
		}
	}
	stored, err := openBucket(ctx, cfg.Bucket)
	if err != nil {
		return m, err
	}
	b, err := unlockBucket(ctx, cfg.Encryption, stored)
	if err != nil {
		return m, err
	}
	if m, err = findBackup(ctx, b, name); err != nil {
		return m, err
	}
	if err := pack.Own(ctx, stored, "", m.Cluster); err != nil {
		return m, err
	}
	log.Info("checking that no hub uses the bucket", "wait", answerTime)
	if err := checkAbandoned(ctx, stored); err != nil {
		return m, err
	}
	if err := unpack(ctx, b, m, dir, log); err != nil {
		return m, err
	}
	if err := beginGeneration(ctx, stored, dir); err != nil {
		return m, err
	}
	// Last: without it a hub that starts here has no right to the bucket.
	return m, writeFile(dir, "cluster", []byte(m.Cluster))
}

// VerifyBackup restores a backup into a temporary directory and checks it as fsck does. It only reads the bucket,
// and leaves the data folder alone, so it is safe beside a running hub.
func VerifyBackup(ctx context.Context, cfg config.Hub, name string, log *slog.Logger) (m backup.Manifest, found []admin.Problem, err error) {
	b, err := openPlain(ctx, cfg)
	if err != nil {
		return m, nil, err
	}
	if m, err = findBackup(ctx, b, name); err != nil {
		return m, nil, err
	}
	if cfg.Data, err = os.MkdirTemp("", "spokefs-verify-"); err != nil {
		return m, nil, err
	}
	defer os.RemoveAll(cfg.Data)
	dir, err := disk.OS(cfg.Data)
	if err != nil {
		return m, nil, err
	}
	if err := unpack(ctx, b, m, dir, slog.New(slog.DiscardHandler)); err != nil {
		return m, nil, err
	}
	found, err = checkStopped(ctx, cfg, "", log)
	return m, found, err
}

// findBackup reads the manifest of a backup, the newest if name is "".
func findBackup(ctx context.Context, b storage.Bucket, name string) (m backup.Manifest, err error) {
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
	return backup.Read(ctx, b, name)
}

// unpack turns a backup into the state of a new hub in dir.
func unpack(ctx context.Context, b storage.Bucket, m backup.Manifest, dir disk.Dir, log *slog.Logger) error {
	later, err := accessChangesSince(ctx, b, m.Taken)
	if err != nil {
		return err
	}
	if err := backup.Restore(ctx, b, m, dir); err != nil {
		return err
	}
	return restart(dir, later, log)
}
