package hubnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/crypt"
	"github.com/spokefs/spokefs/storage/pack"
)

// backupScope is the scope of the data keys that encrypt backups.
var backupScope = path.Clean(backup.Prefix)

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

// initEncryption creates the first data key of an unused bucket if c asks for encryption. That marks the bucket as
// encrypted.
func initEncryption(ctx context.Context, c config.Encryption, stored storage.Bucket, h host.Host) error {
	if c == (config.Encryption{}) {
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
	return crypt.New(stored, master).Rotate(ctx, backupScope)
}

// unlockBucket returns the decrypted view of a bucket. It refuses a bucket that does not match c, so that a line
// missing from the config file never causes plaintext to be written.
func unlockBucket(ctx context.Context, c config.Encryption, stored storage.Bucket, h host.Host) (storage.Bucket, error) {
	keys, err := crypt.Keys(ctx, stored)
	switch wanted := c != (config.Encryption{}); {
	case err != nil:
		return nil, err
	case !wanted && len(keys) == 0:
		return stored, nil
	case !wanted:
		return nil, fmt.Errorf("the bucket is encrypted: configure the master key %s in [hub.encryption]: %w",
			keys[0].Master, storage.ErrDenied)
	case len(keys) == 0:
		return nil, fmt.Errorf("the bucket is not encrypted: remove [hub.encryption], or create a new hub on a new prefix: %w",
			storage.ErrInvalid)
	}
	master, err := masterKeys(ctx, c, h)
	if err != nil {
		return nil, err
	}
	b := crypt.New(stored, master)
	return b, b.Unlock(ctx)
}

// encryptionAdmin administers the bucket's keys. Its operations return Precondition if the bucket is not encrypted.
type encryptionAdmin struct {
	adminBase
	find   namespaceFinder
	bucket *hubBucket
}

func (a encryptionAdmin) encrypted(op string) (*crypt.Bucket, error) {
	if err := a.onlyHub(op); err != nil {
		return nil, err
	}
	b, ok := a.bucket.plain.(*crypt.Bucket)
	if !ok {
		return nil, &fabric.Error{Op: op, Code: fabric.Precondition, Err: errors.New("the bucket is not encrypted")}
	}
	return b, nil
}

// DataKeys implements ops.Node.
func (a encryptionAdmin) DataKeys(ctx context.Context) (out []admin.DataKey, err error) {
	if _, err := a.encrypted("list data keys"); err != nil {
		return nil, err
	}
	keys, err := crypt.Keys(ctx, a.bucket.stored)
	v, done := a.system.state.View()
	defer done()
	return describeKeys(ctx, v, keys), err
}

// Rotate implements ops.Node.
func (a encryptionAdmin) Rotate(ctx context.Context, r admin.Rotation) error {
	b, err := a.encrypted("rotate")
	if err != nil {
		return err
	}
	switch tenant := cmp.Or(r.Tenant, admin.TenantOf(ctx)); {
	case r.Tenant != "" && (r.Namespace != "" || r.Rewrite):
		return &fabric.Error{
			Op: "rotate", Code: fabric.Invalid, Err: errors.New("name either a tenant or a namespace; only a namespace can be rewritten"),
		}
	case tenant != "" && r.Namespace == "" && !r.Rewrite:
		return a.rotateTenant(ctx, b, tenant)
	case r == admin.Rotation{}:
		return b.Rotate(ctx, backupScope)
	}
	s, err := a.find.leading(ctx, "rotate", r.Namespace)
	if err == nil && s.tenant != "" {
		err = a.bucket.mayRotate(ctx, packPrefix(s.info))
	}
	if err != nil {
		return err
	}
	if err := b.Rotate(ctx, packPrefix(s.info)); err != nil || !r.Rewrite {
		return err
	}
	return s.collector.Rewrite(ctx)
}

// Rewrap implements ops.Node.
func (a encryptionAdmin) Rewrap(ctx context.Context) error {
	b, err := a.encrypted("rewrap")
	if err != nil {
		return err
	}
	return b.Rewrap(ctx)
}
