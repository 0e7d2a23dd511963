package hubnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/recoverykey"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
)

// RecoveryKey returns the key that a restore needs to keep the hub's secrets. It only reads the data directory, whose node may run.
func RecoveryKey(cfg config.Hub, h host.Host) (key identity.RecoveryKey, _ error) {
	if cfg.Encryption.Enabled() {
		return key, errors.New("the bucket is encrypted, so a restore needs only the master key")
	}
	if _, err := os.Stat(filepath.Join(cfg.Data, datadir.AuthorityDir, identity.KeyFile)); err != nil {
		return key, fmt.Errorf("cannot read the hub's authority in %s: start the hub once, and run this as its user or as root", cfg.Data)
	}
	dir, err := h.OpenDir(filepath.Join(cfg.Data, datadir.AuthorityDir))
	if err != nil {
		return key, err
	}
	ca, err := identity.ReadCA(dir)
	if err != nil {
		return key, err
	}
	return ca.RecoveryKey(), nil
}

// KeepRecoveryKey adds the key to cfg.RecoveryKeyFile, unless that has it.
func KeepRecoveryKey(cfg config.Hub, key identity.RecoveryKey) error {
	_, err := recoverykey.Keep(cfg.RecoveryKeyFile, cfg.Data, key)
	return err
}

// recoveryKeyFile puts the recovery key where it outlasts the data directory. It is safe for concurrent use.
type recoveryKeyFile struct {
	*env

	mu   sync.Mutex // guards kept
	kept bool
}

// keep returns why the key is not in its file. Once it has been, the operator may move it elsewhere until the next start.
func (f *recoveryKeyFile) keep(ca *identity.CA) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.kept || f.cfg.RecoveryKeyFile == "" || f.cfg.Encryption.Enabled() {
		return nil
	}
	added, err := recoverykey.Keep(f.cfg.RecoveryKeyFile, f.cfg.Data, ca.RecoveryKey())
	if f.kept = err == nil; added {
		f.slog.Info("wrote the recovery key; keep a copy away from this machine", "file", f.cfg.RecoveryKeyFile)
	}
	return err
}

// secretProblems describes a recovery key that nobody may have, and the S3 keys that a restore without one has broken.
func (h *Hub) secretProblems() (all []string) {
	if err := h.recoveryKey.keep(h.ca); err != nil {
		all = append(all, fmt.Sprintf("the recovery key is not saved: %v", err))
	}
	v, done := h.system.Local()
	defer done()
	if lost := system.KeysWithoutSecret(v); len(lost) > 0 {
		all = append(all, fmt.Sprintf("these S3 keys have lost their secrets in a restore: %.200s", strings.Join(lost, ", ")))
	}
	return all
}
