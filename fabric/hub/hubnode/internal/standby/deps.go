// Package standby follows a hub through the copy that package shipping keeps in a second bucket, and turns that copy into a
// hub's data directory when the operator promotes it.
package standby

import (
	"context"
	"log/slog"
	"time"

	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// Deps are the machine, and the steps that a promotion shares with a restore.
type Deps struct {
	host.Host
	// AccessChangesSince reads the changes of access that a bucket has recorded after some time.
	AccessChangesSince func(ctx context.Context, b storage.Bucket, since time.Time) (AccessChanges, error)
	// CreateIdentity makes a data directory that of a hub's first node. It can be repeated.
	CreateIdentity func(dir disk.Dir, name string) error
}

// AccessChanges are repeated on a state that is older than they are.
type AccessChanges interface {
	// Replay applies them to the system group.
	Replay(m *state.Machine, log *slog.Logger) error
	// ReplaySettings applies them to the namespace with that ID.
	ReplaySettings(m *state.Machine, id uint64, h host.Host) error
}
