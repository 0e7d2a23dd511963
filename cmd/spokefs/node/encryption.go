package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/crypt"
	"github.com/spokefs/spokefs/storage/pack"
)

// EncryptionConfig says where the master keys are: 64 hexadecimal digits each, the current one first.
// With neither field the bucket is not encrypted. That is chosen once, when the hub first starts.
type EncryptionConfig struct {
	// KeyFile is readable by its owner alone. It is read again at each use.
	KeyFile string `toml:"key_file"`
	// KeyEnv names a variable of the environment.
	KeyEnv string `toml:"key_env"`
}

func (c EncryptionConfig) validate() error {
	switch {
	case c.KeyFile != "" && c.KeyEnv != "":
		return errors.New("hub.encryption: give key_file or key_env, not both")
	case c.KeyFile != "":
		return checkSecret("hub.encryption.key_file", c.KeyFile)
	case c.KeyEnv != "" && os.Getenv(c.KeyEnv) == "":
		return errors.New("hub.encryption.key_env: the environment has no variable of that name")
	}
	return nil
}

func (c EncryptionConfig) masterKeys() (string, error) {
	if c.KeyEnv != "" {
		return os.Getenv(c.KeyEnv), nil
	}
	p, err := os.ReadFile(c.KeyFile)
	return string(p), err
}

// backupScope has the data keys of backups.
var backupScope = path.Clean(backup.Prefix)

// initialize makes a bucket that no hub has used an encrypted one, if c says so, by its first data key.
func (c EncryptionConfig) initialize(ctx context.Context, stored storage.Bucket) error {
	if c == (EncryptionConfig{}) {
		return nil
	}
	if _, err := stored.Size(ctx, pack.OwnerKey); !errors.Is(err, storage.ErrNotExist) {
		return err
	}
	if keys, err := crypt.Keys(ctx, stored); err != nil || len(keys) > 0 {
		return err
	}
	return crypt.New(stored, crypt.MasterKeys(c.masterKeys)).Rotate(ctx, backupScope)
}

// unlock gives the plain text of a bucket. It refuses one that c does not fit: nothing is ever written
// in clear because a line is missing from a file.
func (c EncryptionConfig) unlock(ctx context.Context, stored storage.Bucket) (storage.Bucket, error) {
	keys, err := crypt.Keys(ctx, stored)
	switch wanted := c != (EncryptionConfig{}); {
	case err != nil:
		return nil, err
	case !wanted && len(keys) == 0:
		return stored, nil
	case !wanted:
		return nil, fmt.Errorf("the bucket is encrypted: name the master key %s in [hub.encryption]: %w", keys[0].Master, storage.ErrDenied)
	case len(keys) == 0:
		return nil, fmt.Errorf("the bucket is not encrypted: leave [hub.encryption] out, or make a new hub on a new prefix: %w", storage.ErrInvalid)
	}
	b := crypt.New(stored, crypt.MasterKeys(c.masterKeys))
	return b, b.Unlock(ctx)
}

func (p *Process) encrypted(op string) (*crypt.Bucket, error) {
	if err := p.onlyHub(op); err != nil {
		return nil, err
	}
	b, ok := p.hub.bucket.(*crypt.Bucket)
	if !ok {
		return nil, &fabric.Error{Op: op, Code: fabric.Precondition, Err: errors.New("the bucket is not encrypted")}
	}
	return b, nil
}

// DataKeys implements admin.Node.
func (p *Process) DataKeys(ctx context.Context) (out []admin.DataKey, err error) {
	if _, err := p.encrypted("list data keys"); err != nil {
		return nil, err
	}
	keys, err := crypt.Keys(ctx, p.hub.stored)
	for _, k := range keys {
		out = append(out, admin.DataKey{Scope: k.Scope, Version: k.Version, Master: k.Master})
	}
	return out, err
}

// Rotate implements admin.Node.
func (p *Process) Rotate(ctx context.Context, r admin.Rotation) error {
	b, err := p.encrypted("rotate")
	if err != nil {
		return err
	}
	if r == (admin.Rotation{}) {
		return b.Rotate(ctx, backupScope)
	}
	s, err := p.led(ctx, "rotate", r.Namespace)
	if err != nil {
		return err
	}
	if err := b.Rotate(ctx, packsOf(s.info)); err != nil || !r.Rewrite {
		return err
	}
	return s.garbage.Rewrite(ctx)
}

// Rewrap implements admin.Node.
func (p *Process) Rewrap(ctx context.Context) error {
	b, err := p.encrypted("rewrap")
	if err != nil {
		return err
	}
	return b.Rewrap(ctx)
}
