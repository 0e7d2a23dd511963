package hubbucket

import (
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/crypt"
	"github.com/spokefs/spokefs/storage/pack"
)

// BackupScope is the scope of the data keys that encrypt backups.
var BackupScope = path.Clean(backup.Prefix)

// masterKeys returns what wraps the data keys.
func masterKeys(ctx context.Context, c config.Encryption, h host.Host) (keys crypt.KMS, err error) {
	if c.KeyFile != "" || c.KeyEnv != "" {
		keys = crypt.MasterKeys(c.MasterKeys)
	}
	switch {
	case c.KMSKey == "":
		return keys, nil
	case h.OpenKMS == nil:
		return nil, fmt.Errorf("hub.encryption.kms_key: this host has no KMS: %w", storage.ErrInvalid)
	}
	return h.OpenKMS(ctx, c.KMSKeys(), keys)
}

// InitEncryption creates the first data key of an unused bucket if c asks for encryption. That marks the bucket as
// encrypted.
func InitEncryption(ctx context.Context, c config.Encryption, stored storage.Bucket, h host.Host) error {
	if !c.Enabled() {
		return nil
	}
	if _, err := stored.Size(ctx, pack.OwnerKey); !errors.Is(err, storage.ErrNotExist) {
		return err
	}
	if keys, err := crypt.Keys(ctx, stored); err != nil || len(keys) > 0 {
		return err
	}
	master, err := masterKeys(ctx, c, h)
	if err != nil {
		return err
	}
	return crypt.New(stored, master).Rotate(ctx, BackupScope)
}

// Unlock returns the decrypted view of a bucket. It refuses a bucket that does not match c, so that a line
// missing from the config file never causes plaintext to be written.
func Unlock(ctx context.Context, c config.Encryption, stored storage.Bucket, h host.Host) (storage.Bucket, error) {
	keys, err := crypt.Keys(ctx, stored)
	switch wanted := c.Enabled(); {
	case err != nil:
		return nil, err
	case !wanted && len(keys) == 0:
		return stored, nil
	case !wanted:
		return nil, fmt.Errorf("the bucket is encrypted: configure the master key %s in [hub.encryption]: %w",
			keys[0].Master, storage.ErrDenied)
	case len(keys) == 0:
		return nil, fmt.Errorf("the bucket is not encrypted, or has lost its keys: "+
			"if it was encrypted, bring back the objects under keys/; "+
			"otherwise remove [hub.encryption], or create a new hub on a new prefix: %w", storage.ErrInvalid)
	}
	master, err := masterKeys(ctx, c, h)
	if err != nil {
		return nil, err
	}
	b := crypt.New(stored, master)
	return b, b.Unlock(ctx)
}

// OpenDecrypted opens the bucket of a stopped hub, decrypting it if necessary. It writes nothing.
func OpenDecrypted(ctx context.Context, c config.Hub, host host.Host) (storage.Bucket, error) {
	stored, err := host.OpenBucket(ctx, c.Bucket)
	if err != nil {
		return nil, err
	}
	return Unlock(ctx, c.Encryption, stored, host)
}
