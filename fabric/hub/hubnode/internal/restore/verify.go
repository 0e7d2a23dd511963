package restore

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/fsck"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/recoverykey"
)

// Verify checks a backup, and returns its time. If name is "", it checks the newest one, and then the later state that a restore
// would take from the log.
func Verify(ctx context.Context, cfg config.Hub, name string, h host.Host) (taken time.Time, found []admin.Problem, _ error) {
	b, err := hubbucket.OpenDecrypted(ctx, cfg, h)
	if err != nil {
		return taken, nil, err
	}
	from, err := findSource(ctx, b, name, h.Log)
	if err != nil {
		return taken, nil, err
	}
	if taken = from.backup.Taken; !taken.IsZero() {
		_, found, err = source{bucket: b, backup: from.backup}.check(ctx, cfg, h)
	}
	if err != nil || len(found) > 0 || len(from.logs) == 0 {
		return taken, found, err
	}
	asOf, found, err := from.check(ctx, cfg, h)
	if taken.IsZero() {
		taken = asOf
	}
	return taken, found, err
}

// check unpacks a source into a temporary directory, and checks it there as fsck does.
func (s source) check(ctx context.Context, cfg config.Hub, h host.Host) (asOf time.Time, found []admin.Problem, err error) {
	if cfg.Data, err = os.MkdirTemp("", "spokefs-verify-"); err != nil {
		return asOf, nil, err
	}
	defer os.RemoveAll(cfg.Data)
	dir, err := h.OpenDir(cfg.Data)
	if err != nil {
		return asOf, nil, err
	}
	s.onDamage = func(of string, damage error) {
		found = append(found, admin.Problem{What: fmt.Sprintf("the log of %s is damaged: %v", of, damage)})
	}
	quiet := h
	quiet.Log = slog.New(slog.DiscardHandler)
	if asOf, err = s.unpack(ctx, dir, quiet); err != nil {
		return asOf, nil, err
	}
	keys, err := recoverykey.Read(cfg.RecoveryKeyFile)
	if err != nil {
		return asOf, nil, err
	}
	switch replaced, err := openAuthority(dir, keys); {
	case err != nil:
		found = append(found, admin.Problem{What: err.Error()})
	case replaced:
		h.Log.Warn("there is no recovery key to test; a restore without it would make all spokes join again", "file", cfg.RecoveryKeyFile)
	}
	inState, err := fsck.Stopped(ctx, cfg, "", h)
	return asOf, append(found, inState...), err
}
