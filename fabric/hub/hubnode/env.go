package hubnode

import (
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/diskspace"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/imports"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// env is the configuration and the machine that the parts of a hub node share. Only cfg.Listen changes, once, in Listen.
type env struct {
	cfg  config.Hub
	deps Deps
	dir  disk.Dir // the data directory
	slog *slog.Logger
	jobs *jobs.Runner

	space  diskspace.Watcher // of dir
	lockID string            // as host.DataDir.LockID

	// All namespaces use these together.
	shares     budget.Shares
	packMemory *pack.Memory
	stateCache *state.SharedCache
}

// clusterID returns the ID under which this hub owns its bucket. The ID is created at the first start.
func (e *env) clusterID() (string, error) {
	p, err := disk.ReadFile(e.dir, "cluster")
	if err != nil || len(p) > 0 {
		return string(p), err
	}
	p = []byte(hex.EncodeToString(e.deps.RandomBytes("cluster", 16)))
	return string(p), disk.WriteFile(e.dir, "cluster", p)
}

// fatal ends the process after a failed write of the log or the state. Carrying on could lose committed changes.
func (e *env) fatal(err error) {
	e.slog.Error("fatal storage error; stopping the hub node", "err", err)
	panic(err)
}

// newSources returns sources of imports that last as long as ctx.
func (e *env) newSources(ctx context.Context) *imports.Sources {
	return &imports.Sources{Config: &e.cfg, Open: func(c config.Source) (storage.Source, error) { return e.deps.OpenSource(ctx, c) }}
}

func (e *env) now() fabric.Time { return fabric.Time(e.deps.Now().UnixNano()) }

// lifetime owns the node's background goroutines. All have ended before Close closes anything that they use.
type lifetime struct {
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	done   sync.WaitGroup
	failed chan error // why the node must stop; has room for one
}

// run runs a part of the node in the background until Close, and reports its error through Failed.
func (l *lifetime) run(what string, part func(ctx context.Context) error) {
	l.done.Go(func() {
		if err := part(l.ctx); err != nil && l.ctx.Err() == nil {
			l.fail(fmt.Errorf("cannot %s: %w", what, err))
		}
	})
}

// fail reports why the node must stop, unless an earlier reason is waiting.
func (l *lifetime) fail(err error) {
	select {
	case l.failed <- err:
	default:
	}
}
